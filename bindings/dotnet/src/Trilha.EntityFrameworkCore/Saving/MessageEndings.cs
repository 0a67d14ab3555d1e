using Microsoft.Extensions.Logging;

namespace Trilha;

/// <summary>Gives messages their last state, and logs each one that was not simply stored.</summary>
internal sealed class MessageEndings(Producer producer)
{
    private ILogger Logger => producer.Host.Logger;

    public void Saved(SaveBatch batch)
    {
        foreach (var group in batch.Actions.GroupBy(each => each.Value, each => each.Key))
        {
            switch (group.Key)
            {
                case SaveAction.Store:
                    End(group, MessageState.Stored);
                    break;
                case SaveAction.StoreAndWarn:
                    End(group, MessageState.Stored, Logger.MessagesInDoubt);
                    break;
                case SaveAction.Drop:
                    End(group, MessageState.Dropped, Logger.MessagesDiscarded);
                    break;
                case SaveAction.DropAndWarn:
                    End(group, MessageState.Dropped, Logger.MessagesDropped);
                    break;
                case SaveAction.ReportCleared:
                    End(group, MessageState.Reported, Logger.EventsCleared);
                    break;
            }
        }
    }

    /// <summary>Ends messages that no save took. One whose work has failed needs no warning: its caller got the exception.</summary>
    public void Unsaved(IEnumerable<PendingMessage> messages, Func<PendingMessage, bool> isExpected)
    {
        List<PendingMessage> dropped = [];
        List<PendingMessage> collected = [];
        List<PendingMessage> enqueued = [];
        foreach (var message in messages)
        {
            if (message.HasFailed || isExpected(message))
                dropped.Add(message);
            else if (message.Origin != MessageOrigin.Collected)
                enqueued.Add(message);
            else if (message.State is MessageState.Waiting or MessageState.Doubted)
                collected.Add(message);
            else
                dropped.Add(message);
        }
        End(dropped, MessageState.Dropped, Logger.MessagesDiscarded);
        End(collected, MessageState.Reported, Logger.EventsNotSaved);
        End(enqueued, MessageState.Reported, Logger.MessagesNotSaved);
    }

    public void WarnOfDoubt(IEnumerable<PendingMessage> messages) => Log(messages, Logger.MessagesInDoubt);

    public void WarnOfDrop(IEnumerable<PendingMessage> messages) => Log(messages, Logger.MessagesDropped);

    private void End(IEnumerable<PendingMessage> messages, MessageState state, Action<IEnumerable<string>>? log = null)
    {
        foreach (var message in messages.Where(message => !message.HasEnded))
            message.MoveTo(state);
        if (log is not null)
            Log(messages, log);
    }

    private void Log(IEnumerable<PendingMessage> messages, Action<IEnumerable<string>> log)
    {
        var types = messages.Select(message => message.Value.GetType()).Distinct().Where(IsTaken).ToList();
        if (types.Count > 0)
            log(types.ConvertAll(type => type.Name));
    }

    // The application may dispatch its other events by itself.
    private bool IsTaken(Type type) =>
        type == typeof(AuditEntry)
        || producer.Module.Messages.Keys.Any(type.IsAssignableTo)
        || producer.Module.Mappers.Exists(mapper => type.IsAssignableTo(mapper.Event))
        || producer.Module.Listeners.Exists(listener => type.IsAssignableTo(listener.Event));
}
