using System.Data.Common;
using System.Reflection;

namespace Trilha;

/// <summary>Listens for PostgreSQL's warning that a commit stopped waiting for the synchronous standby. It uses reflection, so that the package needs no driver.</summary>
internal sealed class StandbyWatch : IDisposable
{
    private static readonly MethodInfo OnNoticeMethod = typeof(StandbyWatch).GetMethod(
        nameof(OnNotice),
        BindingFlags.Instance | BindingFlags.NonPublic
    )!;

    private readonly DbConnection connection;
    private readonly EventInfo? notices;
    private readonly Delegate? listener;

    public StandbyWatch(DbConnection connection)
    {
        this.connection = connection;
        notices = connection.GetType().GetEvent("Notice");
        if (notices is null)
            return;
        listener = OnNoticeMethod.CreateDelegate(notices.EventHandlerType!, this);
        notices.AddEventHandler(connection, listener);
    }

    public bool WaitWasCancelled { get; private set; }

    public void Dispose() => notices?.RemoveEventHandler(connection, listener);

    private static object? Get(object? owner, string property) =>
        owner?.GetType().GetProperty(property)?.GetValue(owner);

    private void OnNotice(object sender, EventArgs arguments) =>
        WaitWasCancelled |= Get(Get(arguments, "Notice"), "Routine") is "SyncRepWaitForLSN";
}
