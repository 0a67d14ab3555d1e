using System.Data;
using System.Data.Common;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;

namespace Trilha;

/// <summary>Asks for a <see cref="TransactionReport"/> together with a save's rows, so that its messages can be sent with COMMIT.</summary>
internal sealed class ReportRequest(DbConnection connection, string schema) : IDisposable
{
    private readonly ServerNotices notices = new(connection);
    private bool isSent;

    /// <summary>Null if no batch could carry the request, or if the connection passes on no notices.</summary>
    public TransactionReport? Report => notices.Report;

    /// <summary>Returns null where the messages need a round trip of their own.</summary>
    public static ReportRequest? TryCreate(DbContext context, Producer producer, DbConnection connection)
    {
        if (!SaveRoutines.Of(connection, producer.Module.Schema).OffersReport)
            return null;
        // The tests' recorder must get each message under its aggregate's lock, and before a relay can deliver it.
        if (producer.Host.Recorder is not null)
            return null;
        var interceptors = context.GetService<IInterceptors>();
        // Such an interceptor may read the messages before the commit, or commit by itself.
        if (interceptors.Aggregate<IDbTransactionInterceptor>() is not null)
            return null;
        // One of the application's may check or rewrite the batch, and expects only EF Core's statements there.
        if (interceptors.Aggregate<IDbCommandInterceptor>() is not CommandInterceptor)
            return null;
        return new(connection, producer.Module.Schema);
    }

    public bool WasRefusedWith(Exception error) =>
        isSent && Report is null && TransactionReport.IsRefusal(error, schema);

    public void Dispose() => notices.Dispose();

    public void AddTo(DbCommand batch)
    {
        if (isSent)
            return;
        // Npgsql refuses output parameters in a command of several statements.
        if (batch.Parameters.Cast<DbParameter>().Any(parameter => parameter.Direction != ParameterDirection.Input))
            return;
        // The call has no result set and comes last, so the provider reads its own results as usual.
        batch.CommandText += $"{TransactionReport.CallSql(schema)};{Environment.NewLine}";
        isSent = true;
    }
}
