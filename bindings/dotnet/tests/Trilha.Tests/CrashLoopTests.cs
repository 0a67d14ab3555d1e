namespace Trilha.Tests;

/// <summary>Messages that kill one process after another.</summary>
[Trait("Platform", "Linux")]
public class CrashLoopTests
{
    [Theory]
    [InlineData(Store.Postgres, "purchasing", "budget")]
    [InlineData(Store.Sqlite, "budget", "purchasing")]
    public async Task The_bad_messages_of_one_module_make_no_message_of_another_rest(
        Store store,
        string bad,
        string good
    )
    {
        await using App app = new(store);
        foreach (var key in Enumerable.Range(0, 2))
            await SendAsync(good, "good", key);
        foreach (var key in Enumerable.Range(0, 12))
            await SendAsync(bad, "bad", key);
        Worker worker = new(app.Database, role: "crasher");
        try
        {
            await app.UntilAsync(() =>
            {
                if (worker.HasExited)
                    worker = new(app.Database, role: "crasher");
                Assert.Empty(Lanes(good, "expired_leases > 2"));
                return Lanes(good, "1 = 1") is [] && Lanes(bad, "expired_leases = 3") is not [];
            });
        }
        finally
        {
            worker.Dispose();
        }

        List<string> Lanes(string module, string condition) =>
            app.Database.Query($"SELECT tenant_id FROM outbox_{module}.outbox_lane WHERE {condition}");

        Task SendAsync(string module, string note, int key)
        {
            if (module == "purchasing")
                return app.SendAsync(new Exported(note), $"{key}");
            var db = app.Get<BudgetDb>();
            db.Enqueue(new Reserved(note), new AggregateKey("reservation", $"{key}"));
            return db.SaveChangesAsync();
        }
    }
}
