using System.Collections.Concurrent;
using System.IO.Compression;
using System.Text.RegularExpressions;

namespace Trilha;

/// <summary>What shows that a database has a schema whole. An upgrade skips an index if its table is large.</summary>
internal sealed record SchemaContents(string LastMigration, string[] SkippableIndexes);

/// <summary>The SQL with which each release installs an outbox or the log, exactly as that release's program exports it.</summary>
/// <remarks>A release that did not change a schema has no file for it.</remarks>
internal static partial class OutboxSchema
{
    /// <summary>The schema of the event log, which has the audit trail. No outbox can have this name.</summary>
    public const string Log = "core";

    private const string Placeholder = "schema_placeholder";

    public static readonly string CurrentRelease = typeof(OutboxSchema).Assembly.GetName().Version!.ToString(3);

    private static readonly string[] Files = typeof(OutboxSchema).Assembly.GetManifestResourceNames();
    private static readonly ConcurrentDictionary<(Dialect Dialect, string Schema), SchemaContents> Contents = new();

    /// <summary>The last release up to the given one that changed this schema, on either store.</summary>
    public static string LastChange(string schema, string release)
    {
        var suffix = FileSuffix(Dialect.Sqlite, schema);
        var changes = Files
            .Where(name => name.EndsWith(suffix, StringComparison.Ordinal))
            .Select(name => Version.Parse(name[..^suffix.Length]));
        return
            Version.TryParse(release, out var wanted)
            && wanted <= Version.Parse(CurrentRelease)
            && changes.Where(change => change <= wanted).Max() is { } last
            ? last.ToString()
            : throw new InvalidOperationException(
                $"Trilha {CurrentRelease} does not have the schema of release {release}, which a migration installs. Update the Trilha packages."
            );
    }

    public static SchemaContents ContentsOf(Dialect dialect, string schema) => Contents.GetOrAdd((dialect, schema), _ =>
        {
            var sql = Read(dialect, schema, CurrentRelease);
            return new(
                NameOf(Parts().Split(sql)[^1]),
                [.. SkippableIndex().Matches(sql).Select(index => index.Groups[1].Value)]
            );
        });

    public static string MigrationTable(Dialect dialect, string schema) =>
        $"{dialect.Prefix(schema)}{(schema == Log ? "trilha" : "outbox")}_migration";

    /// <summary>A script for a database that has <paramref name="fromRelease"/>, or no outbox. PostgreSQL's finds out by itself what is missing.</summary>
    public static string Script(Dialect dialect, string schema, string release, string? fromRelease)
    {
        var sql = Read(dialect, schema, release);
        // One statement is atomic even where the tool that runs it begins no transaction.
        if (dialect == Dialect.Postgres)
            return $"DO $trilha_install$ BEGIN\n{sql}END $trilha_install$;";
        return fromRelease is null
            ? sql
            : Without(sql, [.. Parts().Split(Read(dialect, schema, fromRelease)).Select(NameOf)]);
    }

    /// <summary>Applies what the database lacks of a release. It has no time limit, because an upgrade waits for the application's transactions.</summary>
    public static async Task InstallAsync(Session session, string schema, string release)
    {
        var sql = Script(session.Dialect, schema, release, null);
        if (session.Dialect == Dialect.Sqlite)
        {
            var createTable = Parts().Split(sql)[0];
            var applied = await session
                .QueryAsync($"{createTable}SELECT name FROM {MigrationTable(session.Dialect, schema)}")
                .ConfigureAwait(false);
            sql = Without(sql, [.. applied.Select(row => (string)row[0])]);
        }
        await (session with { TimeoutSeconds = 0 }).QueryAsync(sql).ConfigureAwait(false);
    }

    /// <summary>The log's tables as SQL literals. An application may have tables of its own in a schema of that name.</summary>
    public static string LogTables(Dialect dialect) =>
        string.Join(
            ", ",
            CreatedTable().Matches(Read(dialect, Log, CurrentRelease)).Select(table => $"'{table.Groups[1].Value}'")
        );

    private static string Without(string sql, HashSet<string> applied) =>
        string.Concat(Parts().Split(sql).Where((part, index) => index == 0 || !applied.Contains(NameOf(part))));

    private static string NameOf(string part) => part[..part.IndexOf('\n', StringComparison.Ordinal)].Split(' ')[^1];

    private static string FileSuffix(Dialect dialect, string schema) =>
        $"-{dialect.Name}{(schema == Log ? "-log" : "")}.sql.gz";

    private static string Read(Dialect dialect, string schema, string release)
    {
        using var stream = typeof(OutboxSchema).Assembly.GetManifestResourceStream(
            LastChange(schema, release) + FileSuffix(dialect, schema)
        )!;
        using StreamReader reader = new(new GZipStream(stream, CompressionMode.Decompress));
        return schema == Log
            ? reader.ReadToEnd()
            : reader.ReadToEnd().Replace(Placeholder, Names.Schema(schema), StringComparison.Ordinal);
    }

    [GeneratedRegex(@"^(?=-- (?:migration )?\d{14}_\w+$)", RegexOptions.Multiline)]
    private static partial Regex Parts();

    [GeneratedRegex(@"CREATE (?:UNLOGGED )?TABLE (?:IF NOT EXISTS )?(?:""?core""?\.|(?=core_))""?(\w+)")]
    private static partial Regex CreatedTable();

    [GeneratedRegex(@"the index \w+\.(\w+) is not built yet")]
    private static partial Regex SkippableIndex();
}
