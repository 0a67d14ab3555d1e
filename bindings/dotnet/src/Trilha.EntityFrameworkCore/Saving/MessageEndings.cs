using Microsoft.Extensions.Logging;

namespace Trilha;

/// <summary>Ends messages, and logs each one that was not simply stored.</summary>
internal sealed class MessageEndings(Producer producer)
{
    private ILogger Logger => producer.Host.Logger;

    public void Saved(SaveBatch batch)
    {
        if (batch.Actions.Count == 0)
            return;
        foreach (var messages in batch.Actions.GroupBy(each => each.Value, each => each.Key))
        {
            End(
                messages,
                messages.Key switch
                {
                    SaveAction.ReportUnsaved => Logger.EventsNotSaved,
                    SaveAction.Drop => Logger.MessagesDiscarded,
                    SaveAction.DropAndWarn => Logger.MessagesDropped,
                    SaveAction.ReportCleared => Logger.EventsCleared,
                    _ => null,
                }
            );
        }
    }

    /// <summary>Ends messages that no save took. One whose work failed or was undone needs no warning: its caller knows.</summary>
    public void Unsaved(IEnumerable<PendingMessage> messages, Func<PendingMessage, bool> isExpected)
    {
        var byWarning = messages.ToLookup(message => !message.IsGivenUp && !isExpected(message));
        if (byWarning.Count == 0)
            return;
        End(byWarning[false], Logger.MessagesDiscarded);
        End(byWarning[true].Where(message => message.Origin == MessageOrigin.Collected), Logger.EventsNotSaved);
        End(byWarning[true].Where(message => message.Origin != MessageOrigin.Collected), Logger.MessagesNotSaved);
    }

    public void Log(IEnumerable<PendingMessage> messages, Action<IEnumerable<string>> log)
    {
        if (messages is List<PendingMessage> { Count: 0 })
            return;
        var types = messages.Select(message => message.Value.GetType()).Distinct().Where(IsTaken).ToList();
        if (types.Count > 0)
            log(types.ConvertAll(type => type.Name));
    }

    private void End(IEnumerable<PendingMessage> messages, Action<IEnumerable<string>>? log)
    {
        foreach (var message in messages.Where(message => !message.HasEnded))
            message.MoveTo(MessageState.Ended);
        if (log is not null)
            Log(messages, log);
    }

    // The application may dispatch its other events by itself.
    private bool IsTaken(Type type) =>
        type == typeof(AuditEntry)
        || producer.Module.Messages.Keys.Any(type.IsAssignableTo)
        || producer.Module.Mappers.Exists(mapper => type.IsAssignableTo(mapper.Event))
        || producer.Module.Listeners.Exists(listener => type.IsAssignableTo(listener.Event));
}
