using System.Data;
using System.Data.Common;

namespace Trilha;

/// <summary>A write that is sent together with COMMIT. If one of its statements fails, the server skips the rest.</summary>
/// <remarks>
/// An enqueue may wait for its aggregate's lock, so the caller must be able to cancel it. But cancelling the wait for
/// a synchronous standby would make the outcome unknown. So the server is asked to cancel only after a grace period,
/// and only if the write has not reported its end. Its answer is read in any case, and decides the outcome.
/// </remarks>
internal sealed class FinalWrite(
    PostgresWrite write,
    ModuleDefinition module,
    TransactionReport report,
    CancellationToken cancellationToken
)
{
    private static readonly TimeSpan CancelGrace = TimeSpan.FromMilliseconds(250);

    private RouteState[] routeStates = [];

    public TransactionReport Report => report;

    public SaveLeases? Leases { get; init; }

    public required Action<RouteState[]> RoutesChecked { get; init; }

    /// <summary>Passes on the result of the routes' check, which is empty if the answer was lost.</summary>
    public void Committed()
    {
        if (routeStates.Length > 0)
            RoutesChecked(routeStates);
    }

    public async Task SendAsync(Session session, string check, ServerNotices? notices)
    {
        cancellationToken.ThrowIfCancellationRequested();
        Leases?.Reserve(session.Connection, write);
        List<string> statements = [.. write.Statements];
        if (report.State.MayHaveStandby && cancellationToken.CanBeCanceled)
            statements.Add(TransactionReport.CallSql(module.Schema));
        // Any statement fails in an aborted transaction, so without a standby the write's own are enough.
        statements.Add(report.State.MayHaveStandby || statements.Count == 0 ? $"{check};\nCOMMIT" : "COMMIT");

        using var command = session.CreateCommand(string.Join(";\n", statements), write.Parameters);
        // A prepared statement is used only with the types of its first parameters, and a null has none.
        foreach (DbParameter parameter in command.Parameters)
        {
            if (parameter.Value is DBNull)
                parameter.DbType = DbType.String;
        }
        using CancellationTokenSource grace = new();
        using var graceEnd = grace.Token.Register(CancelUnlessCommitting);
        using var graceStart = cancellationToken.Register(() => grace.CancelAfter(CancelGrace));
        try
        {
            var rows = await session.QueryAsync(command).ConfigureAwait(false);
            routeStates = write.RouteStatesIn(rows);
            Leases?.Read(write, rows);
        }
        catch (OperationCanceledException error) when (cancellationToken.IsCancellationRequested)
        {
            // The driver has not seen the caller's token.
            throw new OperationCanceledException(error.Message, error.InnerException, cancellationToken);
        }
        catch (TrilhaException error) when (DatabaseErrors.WithRouteAdvice(error, module) is { } advised)
        {
            throw advised;
        }

        void CancelUnlessCommitting()
        {
            try
            {
                if (notices?.Report is null)
                    command.Cancel();
            }
            catch (InvalidOperationException)
            {
                // The connection has just broken, which ends the command too. On a timer's thread, this would end the process.
            }
        }
    }
}
