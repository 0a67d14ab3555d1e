using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>The errors of saves that could part rows from their messages.</summary>
internal static class SaveRefusals
{
    private const string StartAgain =
        "Call ChangeTracker.Clear() after the failure, load or create the entities again, and repeat the change together with its message.";

    public static Exception For(PendingMessage message, SaveAction action)
    {
        var name = message.Value.GetType().Name;
        return action switch
        {
            SaveAction.RefuseCleared => new InvalidOperationException(
                $"The event {name} was cleared after the ChangeTracker listed its entity or an interceptor got the save, so the change would be stored without it. "
                    + "Replace that dispatcher with AfterCommit; or remove CollectFrom, and call Enqueue from the dispatcher's handlers. "
                    + "To drop an event on purpose, clear it before both. To give up a failed save, call ChangeTracker.Clear()."
            ),
            SaveAction.RefuseRepeated => NotRepeatable(
                $"{name} was raised again after its work failed or was reset, and this save may hold that work once or twice. {StartAgain}"
            ),
            SaveAction.RefuseStale => NotRepeatable(
                $"The change of {name} was saved and rolled back, so the context takes it for stored and would write only the message. {StartAgain}"
            ),
            _ => NotRepeatable(
                $"{name} belongs to work that failed, rolled back or was reset, and this save may hold only a part of that work. {StartAgain} "
                    + "If your own SQL stores the change, call EnqueueNowAsync in its transaction."
            ),
        };
    }

    public static TrilhaException RetryWithout(PendingMessage message) =>
        NotRepeatable(
            $"This save repeats a change without its {message.Value.GetType().Name}, which was dropped with the earlier attempt. "
                + $"Call {(message.Origin == MessageOrigin.Audit ? "Audit" : "Enqueue")} inside the retry loop, beside the change."
        );

    public static TrilhaException SavedAgainWithout(IUpdateEntry row, Type message) =>
        NotRepeatable(
            $"This {row.EntityType.ClrType.Name} is saved again without its {message.Name}, which rolled back or was dropped with an earlier save. {StartAgain}"
        );

    public static InvalidOperationException OtherOwner(PendingMessage message, string word) =>
        new(
            $"The {message.Value.GetType().Name} of a {message.Source!.Entry.EntityType.ClrType.Name} may belong to another {word} than the context's, which it would get. "
                + $"Set the {word} before you load and change its rows, and call SaveChanges before you switch to the next. "
                + $"If a query filter hides the row on purpose, or to save for several, enqueue each message with EnqueueOptions.{(word == OwnerWatch.Tenant ? "TenantId" : "CompanyId")}."
        );

    public static InvalidOperationException UnloadedOwner(IProperty column, string word) =>
        new(
            $"Queries leave out {column.DeclaringType.DisplayName()}.{column.Name}, so a save cannot tell which {word} an event belongs to. "
                + "Remove IsAutoLoaded = false from that property."
        );

    public static InvalidOperationException UnseenCommit(PostCommitEvent raised) =>
        new(
            $"AfterCommit could miss {raised.Event.GetType().Name}, because Trilha cannot see the commit of a TransactionScope, or of a transaction that other code began. "
                + "Call BeginTransaction or ExecuteInTransactionAsync on this context instead, or take the event only with Message."
        );

    private static TrilhaException NotRepeatable(string text) => new("TRANSACTION_NOT_REPEATABLE", text);
}
