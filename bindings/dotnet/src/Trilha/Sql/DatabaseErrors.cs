using System.Data.Common;
using System.Text.Json;
using System.Text.RegularExpressions;

namespace Trilha;

/// <summary>Gives the errors of Trilha's SQL their codes, by the rules of sql/errors.json.</summary>
internal static partial class DatabaseErrors
{
    public const string Migrate =
        "Run `dotnet ef migrations add NAME` and apply it; without migrations, call TrilhaOutbox.InstallAsync().";

    private static readonly JsonElement Catalogue = Load();
    private static readonly string[] LoginKeys = ["Username", "User Name", "User Id", "UserId", "UID"];

    /// <summary>Returns null for an error that should keep its driver's type, as an execution strategy needs for transient ones.</summary>
    public static TrilhaException? Translate(DbException error, DbCommand? command = null)
    {
        var text = error.SqlState is null
            ? SqliteText().Match(error.Message).Groups[1].Value
            : error.Message.Split('\n')[0];
        if (error.SqlState == "TL072" || (error.SqlState is null or "42P01" && MissingTrail().IsMatch(text)))
        {
            return new TrilhaException(
                "STORE_NOT_INITIALIZED",
                $"The database has no audit trail of this release. Call WithAudit() in one of its modules. {Migrate}",
                error
            );
        }
        if (
            Regex.IsMatch(
                error.SqlState ?? text,
                Catalogue
                    .GetProperty(error.SqlState is null ? "sqlite" : "postgres")
                    .GetProperty("not_installed")
                    .GetString()!
            )
        )
        {
            return new TrilhaException(
                "OUTBOX_NOT_INSTALLED",
                $"The database has no outbox of this release ({text}). {Migrate}",
                error
            );
        }
        foreach (var rule in Catalogue.GetProperty("rules").EnumerateArray())
        {
            var code = rule.GetProperty("code").GetString()!;
            var matches = error.SqlState is null
                ? text.StartsWith(code + ":", StringComparison.Ordinal)
                : error.SqlState.StartsWith(rule.GetProperty("sqlstate").GetString()!, StringComparison.Ordinal)
                    && (
                        !rule.TryGetProperty("contains", out var part)
                        || text.Contains(part.GetString()!, StringComparison.Ordinal)
                    );
            if (!matches)
                continue;
            return code switch
            {
                "DATABASE_ERROR" when error.SqlState == "42501" => new(
                    code,
                    $"The login lacks a right ({text}). As the owner, run {ToolCommand.Of(GrantFor(command))}.",
                    error
                ),
                "DATABASE_ERROR" or "STORE_CONTENTION" => null,
                // The check of a module's routes raises the route that is missing.
                "NO_ROUTE" when UnroutedType().Match(text) is { Success: true, Groups: var type } => RoutesRemoved(
                    type[1].Success ? type[1].Value : null,
                    OutboxCall().Match(command?.CommandText ?? "") is { Success: true, Groups: var call }
                        ? call[1].Value
                        : null,
                    error
                ),
                "NO_ROUTE" => NoRoute(text, error),
                "TRANSACTION_ABORTED" => new(
                    code,
                    "An earlier statement of the transaction failed and its error was caught, so nothing is committed. "
                        + "Let that error propagate, or roll back to a savepoint.",
                    error
                ),
                _ => new(code, text, error),
            };
        }
        return null;
    }

    public static TrilhaException NoRoute(string detail, Exception? cause = null) =>
        new("NO_ROUTE", $"The database has no route for a message ({detail}). {Migrate}", cause);

    /// <summary>Adds the <c>to:</c> line to the error of a missing route that was derived. Null for any other error.</summary>
    public static TrilhaException? WithRouteAdvice(TrilhaException error, ModuleDefinition module) =>
        error.Code == "NO_ROUTE"
        && module.Routes.FirstOrDefault(route => Regex.IsMatch(error.Message, $@"[( ]{Regex.Escape($"{route}")}\)"))
            is { } missing
            ? new(error.Code, error.Message + module.Routing.AdviceFor(missing), error.InnerException)
            : null;

    /// <summary>The outbox has refused an enqueue itself, so the type had routes, and has lost them all.</summary>
    public static TrilhaException RoutesRemoved(string? type, string? schema, Exception? cause) =>
        new(
            "NO_ROUTE",
            $"No route takes {type ?? "this message"}, because its routes were removed. If the code should still send it, add one again with "
                + $"{ToolCommand.Of($"outbox route {type ?? "TYPE"} DESTINATION --schema {schema ?? "SCHEMA"}")}.",
            cause
        );

    /// <summary>Finds the refusal of a statement in an aborted transaction among an exception's causes.</summary>
    public static TrilhaException? FindAborted(Exception? error) =>
        error is null ? null
        : error is DbException { SqlState: "25P02" } refused ? Translate(refused)
        : FindAborted(error.InnerException);

    /// <summary>Whether the database could not be reached or used, whatever the message.</summary>
    public static bool IsUnavailable(Exception? error) =>
        error is not null
        && (
            error
                is DbException { IsTransient: true, SqlState: not ['4', '0', ..] }
                    or DbException { SqlState: ['2', '8', ..] }
                    or TimeoutException
                    or TrilhaException { Code: "OUTBOX_NOT_INSTALLED" }
            || IsUnavailable(error.InnerException)
        );

    /// <summary>Finds the cause that may be a lost race: a concurrency exception, a serialization failure or a deadlock.</summary>
    public static Exception? FindConflict(Exception? error) =>
        error switch
        {
            // With these, the handler has decided what follows.
            null or MessageRejectedException or DestinationUnavailableException => null,
            DbException { SqlState: "40001" or "40P01" } or System.Data.DBConcurrencyException => error,
            // Npgsql's provider wraps the server's errors in a concurrency exception.
            _ => FindConflict(error.InnerException) ?? (IsConcurrencyException(error.GetType()) ? error : null),
        };

    /// <summary>Whether the server saw the other transaction of a conflict. A routine's RAISE can have the same code without one.</summary>
    public static bool IsProvenRace(Exception conflict) =>
        conflict is DbException && conflict.Data["Routine"] is not "exec_stmt_raise";

    // By name, because this package does not depend on EF Core.
    private static bool IsConcurrencyException(Type? type) =>
        type is not null
        && (
            type.FullName == "Microsoft.EntityFrameworkCore.DbUpdateConcurrencyException"
            || IsConcurrencyException(type.BaseType)
        );

    private static string GrantFor(DbCommand? refused)
    {
        DbConnectionStringBuilder settings = new() { ConnectionString = refused?.Connection?.ConnectionString };
        var login = LoginKeys.FirstOrDefault(settings.ContainsKey) is { } key
            ? ToolCommand.Quote($"{settings[key]}")
            : "LOGIN";
        return OutboxCall().Match(refused?.CommandText ?? "") is { Success: true, Groups: var call }
            ? $"outbox grant {login} --schema {call[1]} --duty {(call[2].Value == "inbox" ? "consumer" : "producer")}"
            : $"grant {login} --duty operator";
    }

    private static JsonElement Load()
    {
        using var stream = typeof(DatabaseErrors).Assembly.GetManifestResourceStream("errors.json")!;
        using var document = JsonDocument.Parse(stream);
        return document.RootElement.Clone();
    }

    [GeneratedRegex(@"^SQLite Error \d+: '(.*)'", RegexOptions.Singleline)]
    private static partial Regex SqliteText();

    [GeneratedRegex(@"(\w+)""?\.(outbox|inbox)_")]
    private static partial Regex OutboxCall();

    [GeneratedRegex(@"no route takes (?:the type (\S+):)?")]
    private static partial Regex UnroutedType();

    [GeneratedRegex(@"no such table: core_\w*audit|core\.audit_")]
    private static partial Regex MissingTrail();
}
