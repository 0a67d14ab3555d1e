using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Hosting;

namespace Trilha.Tests;

public class HostLifetimeTests
{
    [Theory, EveryCase]
    public async Task A_host_that_is_disposed_without_being_stopped_charges_no_attempt(Store store)
    {
        await using App producer = new(store);
        TaskCompletionSource disposing = new(TaskCreationOptions.RunContinuationsAsynchronously);
        App app = new(producer.Database)
        {
            Handle = async call =>
            {
                await disposing.Task;
                call.Reserve(); // its services are gone
            },
            Register = services =>
                services.AddSingleton(_ => new SlowDisposal(() =>
                {
                    disposing.SetResult();
                    producer.UntilAsync(() => !producer.Statuses.Contains("Dispatching")).Wait();
                })),
        };
        await producer.SendAsync(new Approved("running"), "1");
        await producer.SendAsync(new Approved("waiting"), "2");
        await app.StartRelayAsync(options =>
            (options.MaxConcurrency, options.InitialBackoff, options.MaxBackoff) = (1, null, null)
        );
        await app.UntilAsync(() => !app.Calls.IsEmpty);
        // A later service is disposed before the relay.
        app.Host.Services.GetRequiredService<SlowDisposal>();
        app.Host.Dispose();

        Assert.Equal(["Pending", "Pending"], producer.Statuses);
        Assert.Empty(app.Failures);
        await using App later = new(producer.Database);
        await later.StartRelayAsync();
        await later.DeliveredAsync();
        Assert.Equal([1, 1], later.Calls.Select(call => call.Context.Attempt));
    }

    [Theory]
    [InlineData("handler")]
    [InlineData("transport")]
    [InlineData("nothing")]
    public async Task A_shutdown_names_only_the_running_call_that_it_gives_up(string running)
    {
        await using App app = new(Store.Sqlite)
        {
            Handle = call => Task.Delay(call.Note == "done" ? 0 : Timeout.Infinite, call.Token),
        };
        await app.StartRelayAsync(options => (options.MaxConcurrency, options.ShutdownTimeout) = (1, TimeSpan.Zero));
        await app.SendAsync(new Approved("done"), "0");
        await app.DeliveredAsync();
        if (running == "handler")
            await app.SendAsync(new Approved("runs"), "1");
        if (running == "transport")
        {
            await app.SendAsync(new Exported("runs"), "1");
            await app.SendAsync(new Exported("waits"), "2");
        }
        await app.UntilAsync(() => running == "nothing" || app.Calls.Count == 2);
        await app.Host.StopAsync();

        var warnings = app.Log.Where(line => line.StartsWith("Warning: async.call_abandoned")).ToList();
        if (running == "nothing")
            Assert.Empty(warnings);
        else
            Assert.Contains($"{app.Calls.Last().Context.MessageId}", Assert.Single(warnings));
    }

    [Theory]
    [InlineData("LeaseDuration")]
    [InlineData("RestoreWindow")]
    [InlineData("maxLanes")]
    [InlineData("whsec_")]
    [InlineData("AllowedNetworks")]
    public async Task A_wrong_setting_is_refused_before_the_application_listens(string advice)
    {
        await using App app = new(Store.Sqlite)
        {
            Map = _ => { },
            Purchasing = t => t.Message<Unrouted>("a", to: "crm"),
        };
        var start = app.StartRelayAsync(options =>
        {
            if (advice == "LeaseDuration")
                options.LeaseDuration = TimeSpan.FromSeconds(31);
            else if (advice == "RestoreWindow")
                options.Purge(inboxAfter: TimeSpan.FromDays(43));
            else if (advice == "maxLanes")
                options.MaxLanes = 257;
            else
                options.Webhooks["crm"] = new()
                {
                    Url = "http://127.0.0.1:1",
                    Secret = advice == "whsec_" ? "short" : Web.Secret,
                };
        });
        Assert.Contains(
            advice,
            (await Assert.ThrowsAnyAsync<Exception>(() => start)).Message,
            StringComparison.OrdinalIgnoreCase
        );
        // The server lists its address when it binds.
        Assert.Empty(((WebApplication)app.Host).Urls);
    }

    [Theory, EveryCase]
    public async Task The_check_of_the_settings_needs_no_database_and_no_file(Store store)
    {
        using var database = TestDatabase.Missing(store);
        await using App app = new(database) { Map = _ => { } };
        await app.StartRelayAsync(options => options.Purge().Keyring = $"file:{Path.GetTempPath()}{Guid.NewGuid()}");
        Assert.True(app.Get<IHostApplicationLifetime>().ApplicationStarted.IsCancellationRequested);
    }

    [Theory, EveryCase]
    public async Task Parallel_calls_of_the_tester_deliver_each_message_once(Store store)
    {
        await using App app = new(store) { Register = services => services.AddTrilhaTesting() };
        app.Handle = _ => Task.Delay(20);
        for (var number = 0; number < 6; number++)
            await app.SendAsync(new Exported($"{number}"), $"{number}");
        await Task.WhenAll(
            Enumerable
                .Range(0, 6)
                .Select(async _ =>
                {
                    await app.Tester.DeliverAsync();
                    Assert.Equal("012345", string.Concat(app.Calls.Select(call => call.Note)));
                })
        );
    }

    [Fact]
    public async Task A_handler_may_call_another_hosts_tester_but_not_its_own()
    {
        await using App app = new(Store.Sqlite) { Register = services => services.AddTrilhaTesting() },
            other = new(Store.Sqlite) { Register = app.Register };
        using CancellationTokenSource limit = new(TimeSpan.FromSeconds(40));
        app.Handle = async call =>
        {
            await other.Tester.DeliverAsync();
            await app.Tester.DeliverAsync(cancellationToken: call.Token);
        };
        await app.SendAsync(new Exported("a"));
        await other.SendAsync(new Exported("b"));
        var error = await Assert.ThrowsAsync<InvalidOperationException>(() =>
            app.Tester.DeliverAsync(cancellationToken: limit.Token)
        );
        Assert.Contains("would wait for itself", error.Message);
        Assert.Single(other.Calls);
    }

    private sealed class SlowDisposal(Action dispose) : IDisposable
    {
        public void Dispose() => dispose();
    }
}
