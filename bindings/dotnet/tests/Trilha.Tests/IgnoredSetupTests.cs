namespace Trilha.Tests;

public class IgnoredSetupTests
{
    private static readonly Dictionary<string, Action<App>> Mistakes = new()
    {
        ["\"budget\" would also get order.approved 2.0.0"] = app =>
            app.Purchasing = t => t.Message<Unrouted>("order.approved", to: "erp", version: "2.0.0"),
        ["Decorator`1 is registered as Trilha.IMessageHandler`1[TMessage]"] = app =>
            app.Register += services => services.AddScoped(typeof(IMessageHandler<>), typeof(Decorator<>)),
        ["Decorator`1 is registered as"] = app =>
            app.Register += services =>
                services.AddScoped<IMessageHandler<Approved>>(_ => new Decorator<Approved>(new Scripted(app))),
        ["Idle is registered as Trilha.IMessageHandler"] = app =>
            app.Register += services => services.AddScoped<IMessageHandler<Approved>, Idle>(),
        ["Idle is registered as Trilha.IMessageMiddleware"] = app =>
            app.Register += services => services.AddScoped<IMessageMiddleware, Idle>(),
        ["Idle is registered as Trilha.IOutboxTransport"] = app =>
            app.Register += services => services.AddSingleton<IOutboxTransport>(new Idle()),
    };

    public static TheoryData<string> Refusals => [.. Mistakes.Keys];

    [Theory, MemberData(nameof(Refusals))]
    public async Task A_set_up_without_its_effect_stops_the_start(string refusal)
    {
        await using var app = Create();
        Mistakes[refusal](app);
        await app.Host.StartAsync().IsRefused(refusal);
    }

    [Fact]
    public async Task A_set_up_that_means_what_it_says_starts_without_a_warning()
    {
        await using var app = Create();
        app.Register += services =>
            services
                .AddScoped<IMessageHandler<INote>, Scripted>()
                .AddScoped<IOutboxTransport>(scope => scope.GetRequiredService<Scripted>())
                .AddScoped<IMessageHandler<Approved>, Idle>();
        app.Purchasing = t => t.Message<Unrouted>("order.approved", to: "budget", version: "2.0.0");
        app.Budget = t => t.Handle<Approved, Decorator<Approved>>();
        await app.Host.StartAsync();
        Assert.False(app.Logged("is registered as"));
    }

    [Fact]
    public async Task A_handler_of_a_message_that_another_process_takes_only_warns()
    {
        await using var app = Create();
        app.Register += services => services.AddScoped<IMessageHandler<Unrouted>, Idle>();
        await app.Host.StartAsync();
        Assert.Single(app.Log, line => line.StartsWith("Warning: Idle is registered as"));
    }

    [Fact]
    public async Task An_older_version_with_fewer_destinations_may_be_declared_but_not_sent()
    {
        await using var app = Create();
        app.Purchasing = t =>
            t.Message<Unrouted>("order.approved", to: "budget", version: "10.0.0")
                .Message<Unrouted>("order.approved", to: "erp", version: "10.0.0");
        await app.Host.StartAsync();
        await app.SendAsync(new Approved("a")).IsRefused("\"erp\" would also get order.approved 1.0.0");
        Assert.Empty(app.Messages);
    }

    [Fact]
    public async Task InstallAsync_names_a_module_that_it_skips()
    {
        await using App app = new(Store.Sqlite) { Provider = _ => throw new UnauthorizedAccessException("no tenant") };
        await app.Get<TrilhaOutbox>().InstallAsync();
        Assert.True(app.Logged("Warning: InstallAsync has installed nothing for module budget"));
    }

    private static App Create() => new(Store.Sqlite) { Register = services => services.AddTrilhaTesting() };

    private sealed class Idle : IMessageHandler<INote>, IMessageMiddleware, IOutboxTransport
    {
        public Task HandleAsync(INote message, MessageContext context, CancellationToken cancellationToken) =>
            Task.CompletedTask;

        public Task InvokeAsync(MessageContext context, Func<Task> next, CancellationToken cancellationToken) => next();

        public Task SendAsync(MessageContext context, CancellationToken cancellationToken) => Task.CompletedTask;
    }

    private sealed class Decorator<T>(IMessageHandler<T> inner) : IMessageHandler<T>
    {
        public Task HandleAsync(T message, MessageContext context, CancellationToken cancellationToken) =>
            inner.HandleAsync(message, context, cancellationToken);
    }
}
