using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text;

namespace Trilha.Tests;

// A listener hears the whole process, and another test counts every span.
[Collection(nameof(DelayedTraceTests)), CollectionDefinition(nameof(DelayedTraceTests), DisableParallelization = true)]
public class DelayedTraceTests
{
    [Theory]
    [InlineData(Store.Postgres, true, true)]
    [InlineData(Store.Sqlite, true, true)]
    [InlineData(Store.Sqlite, true, false)]
    [InlineData(Store.Sqlite, false, true)]
    public async Task A_delayed_message_starts_a_trace_with_a_link(Store store, bool relay, bool listens)
    {
        using ActivityListener listener = new()
        {
            ShouldListenTo = source => listens && source.Name == "Trilha",
            Sample = (ref _) => ActivitySamplingResult.AllDataAndRecorded,
        };
        ActivitySource.AddActivityListener(listener);
        ConcurrentDictionary<string, (Activity Span, string CloudEvent)> seen = [];
        await using App app = new(store) { Register = services => _ = relay ? services : services.AddTrilhaTesting() };
        app.Handle = call =>
        {
            seen[call.Note] = (Activity.Current!, Encoding.UTF8.GetString(call.Context.ToCloudEvent()));
            if (call.Note == "delayed")
                call.Db.Enqueue(new Reserved("caused"), new AggregateKey("reservation", "1"));
            return Task.CompletedTask;
        };
        await app.StartRelayAsync();
        await app.SendAsync(new Approved("untraced"));
        var (db, dueAt) = (app.Db(), DateTimeOffset.UtcNow.AddSeconds(3));
        using var request = new Activity("request").Start();
        db.Enqueue(new Approved("at once"), new AggregateKey("order", "1"));
        db.Enqueue(new Approved("delayed"), new AggregateKey("order", "1"), new() { DueAt = dueAt });
        await db.SaveChangesAsync();
        if (!relay)
            await app.Tester.DeliverAsync(dueAt);
        await app.UntilAsync(() => seen.Count == 4);

        var (delayed, cloudEvent) = seen["delayed"];
        Assert.Equal(request.Id, seen["at once"].Span.ParentId);
        Assert.Null(delayed.ParentId);
        Assert.NotEqual(request.TraceId, delayed.TraceId);
        Assert.Equal(
            listens ? [(request.TraceId, request.SpanId)] : [],
            delayed.Links.Select(link => (link.Context.TraceId, link.Context.SpanId))
        );
        Assert.Equal(delayed.Id, seen["caused"].Span.ParentId);
        Assert.Contains(delayed.Id!, cloudEvent);
    }
}
