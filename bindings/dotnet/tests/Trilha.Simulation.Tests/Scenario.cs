using System.Collections.Concurrent;
using System.Diagnostics;

namespace Trilha.Simulation.Tests;

/// <summary>Runs rounds of a producer and a relay until both are killed, and then delivers what is left.</summary>
public sealed class Scenario(ScratchDatabase database, Dice dice)
{
    public const int StepsPerRound = 100;
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(3),
        LeaseTime = TimeSpan.FromSeconds(2);

    private readonly ConcurrentQueue<Note> history = [];
    private string? disagreement;

    public IReadOnlyList<Note> History => [.. history];

    private bool IsPostgres => database.Store == Store.Postgres;

    /// <summary>Returns the violations.</summary>
    public async Task<List<string>> RunAsync(int steps)
    {
        using var host = new Node("last", database, dice.Next(), HasRelay: true).Build(history.Enqueue);
        await using var scope = host.Services.CreateAsyncScope();
        var db = scope.ServiceProvider.GetRequiredService<BankDb>();
        await db.Database.EnsureCreatedAsync();
        db.AddRange(Enumerable.Range(0, BankDb.SharedAccounts).Select(_ => new Account()));
        await db.SaveChangesAsync();
        if (IsPostgres)
            database.Execute($"ALTER DATABASE {database.Name} SET deadlock_timeout = '50ms'");

        using var proxy = IsPostgres ? new FaultyProxy(database, dice.Fork(), history.Enqueue) : null;
        for (var round = 0; round * StepsPerRound < steps; round++)
            await RunRoundAsync(round, proxy?.Database ?? database);

        await host.StartAsync();
        await UntilAsync(() => !HasOpenTransactions() && Undelivered() == 0);
        await host.StopAsync();
        var violations = new Checker(db, database, History).Violations();
        return disagreement is null ? violations : [.. violations, disagreement];
    }

    private async Task RunRoundAsync(int round, ScratchDatabase reached)
    {
        // In every second round two relays compete.
        await using NodeProcess producer = new(
            new($"producer{round}", reached, dice.Next(), Clients: 3, HasRelay: round % 2 == 1, StepsPerRound),
            history.Enqueue
        );
        await using NodeProcess relay = new(
            new(
                $"relay{round}",
                reached,
                dice.Next(),
                HasRelay: true,
                Lifetime: (StepsPerRound / 2) + dice.Next(StepsPerRound)
            ),
            history.Enqueue
        );
        await UntilAsync(() => producer.HasEnded && (relay.HasEnded || Undelivered() == 0));
    }

    private async Task UntilAsync(Func<bool> reached)
    {
        var (delivered, stalled, expiry) = (0, Stopwatch.StartNew(), LeaseTime);
        for (ExpireLeases(); !reached(); await Task.Delay(200))
        {
            CompareCounts();
            if (history.Count(note => note.Fact == Fact.HandlerEvent) is var now && now > delivered)
            {
                (delivered, stalled, expiry) = (now, Stopwatch.StartNew(), LeaseTime);
            }
            if (stalled.Elapsed > expiry)
            {
                ExpireLeases();
                expiry *= 2; // a slow machine must get its work done between two of these
            }
            if (stalled.Elapsed > Patience)
                Assert.Fail(
                    $"Nothing is delivered, and {Undelivered()} messages wait. The history ends with:\n{string.Join('\n', history.TakeLast(10))}"
                );
        }
    }

    // One statement sees one snapshot, so the counts must agree at any moment.
    private void CompareCounts()
    {
        var surplus = (long)
            database.Execute(
                $"""
                SELECT count(*) - (SELECT count(*) FROM "Entries") - (SELECT count(*) FROM "Effects" WHERE "Message" = '{BankDb.PostedName}') FROM {Outbox(
                    "outbox_message"
                )}
                """
            )!;
        if (surplus != 0)
            disagreement ??= $"During the run, the counts of messages and rows differed by {surplus}.";
    }

    // A killed relay's leases would last 50 seconds. If this takes a lease from a living one, that is one more fault to bear.
    private void ExpireLeases() =>
        database.Execute(
            IsPostgres
                ? $"UPDATE {Outbox("outbox_lane")} SET due_at = now() WHERE ctid IN (SELECT ctid FROM {Outbox("outbox_lane")} WHERE state = 'L' FOR UPDATE SKIP LOCKED)"
                : $"UPDATE {Outbox("outbox_lane")} SET due_us = {DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() * 1000} WHERE state = 'L'"
        );

    // A killed process may still have a COMMIT on the way.
    private bool HasOpenTransactions() =>
        IsPostgres
        && database.Execute(
            "SELECT 1 FROM pg_stat_activity WHERE datname = current_database() AND backend_xid IS NOT NULL"
        )
            is not null;

    private long Undelivered() =>
        (long)database.Execute($"SELECT count(*) FROM {Outbox("producer_outbox")} WHERE status <> 'Dispatched'")!;

    private string Outbox(string table) => database.Outbox(BankDb.Module, table);
}
