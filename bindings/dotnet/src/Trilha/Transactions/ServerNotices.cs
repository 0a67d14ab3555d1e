using System.Data.Common;
using System.Reflection;

namespace Trilha;

/// <summary>Listens to PostgreSQL's notices on a connection. It uses reflection, so that the package needs no driver.</summary>
internal sealed class ServerNotices : IDisposable
{
    private static readonly MethodInfo OnNoticeMethod = typeof(ServerNotices).GetMethod(
        nameof(OnNotice),
        BindingFlags.Instance | BindingFlags.NonPublic
    )!;

    private readonly DbConnection connection;
    private readonly EventInfo? notices;
    private readonly Delegate? listener;

    public ServerNotices(DbConnection connection)
    {
        this.connection = connection;
        notices = connection.GetType().GetEvent("Notice");
        if (notices is null)
            return;
        listener = OnNoticeMethod.CreateDelegate(notices.EventHandlerType!, this);
        notices.AddEventHandler(connection, listener);
    }

    public TransactionReport? Report { get; private set; }

    /// <summary>Whether a commit stopped waiting for the synchronous standby.</summary>
    public bool StandbyWaitWasCancelled { get; private set; }

    public void Dispose() => notices?.RemoveEventHandler(connection, listener);

    private static object? Get(object? owner, string property) =>
        owner?.GetType().GetProperty(property)?.GetValue(owner);

    private void OnNotice(object sender, EventArgs arguments)
    {
        var notice = Get(arguments, "Notice");
        if (Get(notice, "SqlState") is TransactionReport.SqlState)
            Report = TransactionReport.Parse((string)Get(notice, "MessageText")!);
        else if (Get(notice, "Routine") is "SyncRepWaitForLSN")
            StandbyWaitWasCancelled = true;
    }
}
