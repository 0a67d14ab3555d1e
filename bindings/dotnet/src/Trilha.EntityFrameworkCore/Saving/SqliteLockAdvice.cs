using System.Data.Common;
using System.Runtime.ExceptionServices;
using Microsoft.EntityFrameworkCore;

namespace Trilha;

/// <summary>Explains "database is locked" to an application that was its file's only writer before it had a relay.</summary>
internal static class SqliteLockAdvice
{
    private const int Busy = 5;
    private const string Advice =
        " If this save runs in a loop over a query, call ToList() on that query: "
        + "a connection that is still reading cannot write once another one, such as the relay's, has written.";

    /// <summary>Returns a copy with the advice, or null for another error. Types and codes stay, for code that catches them.</summary>
    public static Exception? AddTo(Exception error)
    {
        var advised = error switch
        {
            DbUpdateException { InnerException: { } cause } update
                when error.GetType() == typeof(DbUpdateException) && IsBusy(cause) => new DbUpdateException(
                error.Message + Advice,
                cause,
                update.Entries
            ),
            _ when IsBusy(error) => (Exception?)
                Activator.CreateInstance(
                    error.GetType(),
                    error.Message + Advice,
                    Busy,
                    Read(error, "SqliteExtendedErrorCode")
                ),
            _ => null,
        };
        return advised is null ? null : ExceptionDispatchInfo.SetRemoteStackTrace(advised, error.StackTrace ?? "");
    }

    private static bool IsBusy(Exception error) =>
        error is DbException
        && error.GetType().FullName == "Microsoft.Data.Sqlite.SqliteException"
        && Read(error, "SqliteErrorCode") is Busy;

    // The packages depend on no driver.
    private static object? Read(Exception error, string property) =>
        error.GetType().GetProperty(property)?.GetValue(error);
}
