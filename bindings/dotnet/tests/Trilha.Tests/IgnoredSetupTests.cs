using Microsoft.AspNetCore.Builder;

namespace Trilha.Tests;

public class IgnoredSetupTests
{
    private static readonly Dictionary<string, Action<App>> Mistakes = new()
    {
        ["RequireAuthorization has no effect on /inbox"] = app =>
            app.Map = web => web.MapTrilhaInbox("/inbox", "budget", Web.Secret).RequireAuthorization(),
        ["RequireAuthorization has no effect on /receipts"] = app =>
            app.Map = web =>
                web.MapGroup("/erp")
                    .RequireAuthorization("auditor")
                    .MapTrilhaReceipts("/receipts", "purchasing", "erp", Web.Secret),
        ["budget also gets order.approved 2.0.0"] = app =>
            app.Purchasing = t => t.Message<Unrouted>("order.approved", to: "erp", version: "2.0.0"),
        ["Decorator`1 is registered as"] = app =>
            app.Register += services => services.AddScoped(typeof(IMessageHandler<>), typeof(Decorator<>)),
        ["A factory or decorator is registered as"] = app =>
            app.Register += services =>
                services.AddScoped<IMessageHandler<Approved>>(_ => new Decorator<Approved>(new Scripted(app))),
    };

    public static TheoryData<string> Warnings => [.. Mistakes.Keys];

    [Theory, MemberData(nameof(Warnings))]
    public async Task The_start_warns_once(string warning)
    {
        await using var app = Create();
        Mistakes[warning](app);
        await app.Host.StartAsync();
        Assert.Single(app.Log, line => line.StartsWith($"Warning: {warning}"));
    }

    [Fact]
    public async Task A_set_up_that_means_what_it_says_gets_no_warning()
    {
        await using var app = Create();
        app.Register += services => services.AddScoped<IMessageHandler<INote>, Scripted>();
        app.Purchasing = t => t.Message<Unrouted>("order.approved", to: "budget", version: "2.0.0");
        app.Map = web =>
        {
            web.MapTrilhaInbox("/inbox", "budget", Web.Secret);
            web.MapGroup("/api").RequireAuthorization().MapTrilhaInbox("/inbox", "budget", Web.Secret).AllowAnonymous();
        };
        await app.Host.StartAsync();
        Assert.All(["has no effect", "also gets", "is registered as"], text => Assert.False(app.Logged(text)));
    }

    [Fact]
    public async Task InstallAsync_names_a_module_that_it_skips()
    {
        await using App app = new(Store.Sqlite) { Provider = _ => throw new UnauthorizedAccessException("no tenant") };
        await app.Get<TrilhaOutbox>().InstallAsync();
        Assert.True(app.Logged("Warning: InstallAsync has installed nothing for module budget"));
    }

    private static App Create()
    {
        App app = new(Store.Sqlite) { Map = _ => { } };
        app.Register = services => Web.AddUsers(services.AddTrilhaOperator().AddTrilhaTesting());
        return app;
    }

    private sealed class Decorator<T>(IMessageHandler<T> inner) : IMessageHandler<T>
    {
        public Task HandleAsync(T message, MessageContext context, CancellationToken cancellationToken) =>
            inner.HandleAsync(message, context, cancellationToken);
    }
}
