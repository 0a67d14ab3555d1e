using System.Collections.Concurrent;
using System.Data;
using System.Diagnostics;
using System.Text.Json;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Trilha.Tests;

public record Call(string Note, MessageContext Context, CancellationToken Token)
{
    public BudgetDb Db => Context.Services.GetRequiredService<BudgetDb>();

    public Reservation Reserve() => Db.Add(new Reservation { Note = Note, Tenant = Context.TenantId }).Entity;
}

/// <summary>An application with the modules purchasing and budget, whose handlers a test scripts.</summary>
public sealed class App(TestDatabase database) : IAsyncDisposable, ILoggerProvider, ILogger
{
    private readonly ConcurrentBag<AsyncServiceScope> scopes = [];
    private bool ownsDatabase;
    private IHost? host;

    public App(Store store, bool audited = false)
        : this(TestDatabase.Installed(store, audited)) => ownsDatabase = true;

    /// <summary>For an application with a third module. Its database exists only after <see cref="Install"/>.</summary>
    public static App Uninstalled(Store store) => new(TestDatabase.Missing(store)) { ownsDatabase = true };

    public TestDatabase Database => database;
    public string Settings { get; set; } = "";
    public string BudgetName { get; init; } = "budget";
    public bool Retries { get; init; }
    public bool Pooled { get; init; }

    /// <summary>Whether purchasing passes its events to AfterCommit.</summary>
    public bool Listens { get; init; } = true;

    /// <summary>The level that the budget's handler of Approved names.</summary>
    public IsolationLevel Level { get; set; } = IsolationLevel.Unspecified;
    public Action<DbContextOptionsBuilder>? Options { get; set; }
    public Action<DbContextOptionsBuilder>? Provider { get; set; }
    public Action<TrilhaBuilder<PurchasingDb>> Purchasing { get; set; } = _ => { };
    public Action<TrilhaBuilder<BudgetDb>> Budget { get; set; } = _ => { };
    public Action<IServiceCollection>? Register { get; set; }
    public Func<Call, Task> Handle { get; set; } =
        call => call.Context.Destination == "budget" ? Task.FromResult(call.Reserve()) : Task.CompletedTask;

    /// <summary>Makes it a web application on a free port.</summary>
    public Action<WebApplication>? Map { get; set; }
    public string Environment { get; init; } = "Production";
    public HttpClient Client => field ??= new() { BaseAddress = new(((WebApplication)Host).Urls.Single()) };

    public ConcurrentQueue<string> Events { get; } = [];
    public ConcurrentQueue<Call> Calls { get; } = [];
    public ConcurrentQueue<Exception> Failures { get; } = [];
    public ConcurrentQueue<string> Log { get; } = [];

    public IHost Host => host ??= Build();
    public TrilhaTester Tester => Host.Services.GetRequiredService<TrilhaTester>();
    public List<string> Orders => database.Query("SELECT name FROM orders ORDER BY \"Id\"");
    public List<string> Reservations => database.Query("SELECT note FROM reservations ORDER BY id");
    public List<string> Statuses =>
        database.Query(
            "SELECT status FROM outbox_purchasing.producer_outbox ORDER BY aggregate_key, aggregate_sequence, destination"
        );
    public List<string> Messages =>
        Stored("payload").ConvertAll(payload => JsonElement.Parse(payload).GetProperty("note").GetString()!);

    public List<string> Stored(string columns) =>
        database.Query(
            $"SELECT {columns} FROM outbox_purchasing.outbox_message ORDER BY aggregate_id, aggregate_sequence"
        );

    public IHost Build()
    {
        var web = Map is null
            ? null
            : WebApplication.CreateEmptyBuilder(
                new() { EnvironmentName = Environment, ApplicationName = "Trilha.Tests" }
            );
        web?.WebHost.UseKestrelCore()
            .UseUrls("http://127.0.0.1:0")
            .ConfigureServices(services => services.AddRouting());
        var builder = (IHostApplicationBuilder?)web
            ?? Microsoft.Extensions.Hosting.Host.CreateEmptyApplicationBuilder(new() { EnvironmentName = Environment });
        builder.ConfigureContainer(new DefaultServiceProviderFactory(new() { ValidateScopes = true }));
        builder.Logging.AddProvider(this).AddFilter("Trilha", LogLevel.Trace);
        var services = builder.Services.AddSingleton(this).AddScoped<CurrentTenant>();
        // One module is registered before its context, and one after.
        services.AddTrilha<PurchasingDb>("purchasing", t =>
            Purchasing(
                (Listens ? t.AfterCommit<INote>(Record) : t)
                    .CollectFrom<Entity>(entity => entity.Events, entity => entity.Events!.Clear())
                    .Message<Approved>("order.approved", to: BudgetName)
                    .Message<Announced>("order.announced", to: BudgetName)
                    .Message<Announced>("order.announced")
                    .Message<Exported>("order.exported", to: "erp")
                    .Transport<Scripted>("erp")
                    .Handle<Announced, Scripted>()
                    .Handle<Reserved, Scripted>()
                    .OnFailure((_, error) => Failures.Enqueue(error))
            )
        );
        if (Pooled)
            services.AddDbContextPool<PurchasingDb>(Configure, poolSize: 1);
        else
            services.AddDbContext<PurchasingDb>(Configure);
        services.AddDbContextFactory<BudgetDb>(Configure, ServiceLifetime.Scoped);
        services.AddTrilha<BudgetDb>(BudgetName, t =>
            Budget(
                t.CollectFrom<Entity>(entity => entity.Events, entity => entity.Events!.Clear())
                    .Message<Reserved>("budget.reserved", to: "purchasing")
                    .Handle<Approved, Scripted>(isolationLevel: Level)
                    .Handle<Announced, Scripted>()
                    .AfterCommit<INote>(Record)
                    .OnFailure((_, error) => Failures.Enqueue(error))
            )
        );
        Register?.Invoke(services);
        if (web is null)
            return ((HostApplicationBuilder)builder).Build();
        var built = web.Build();
        Map!(built);
        return built;

        Task Record(INote raised, AfterCommitContext context)
        {
            Events.Enqueue(raised.Note);
            return Task.CompletedTask;
        }
    }

    public void AddRelay(Action<RelayOptions>? configure = null) =>
        Register += services =>
            services.AddTrilhaRelay(options =>
            {
                options.InitialBackoff = options.MaxBackoff = TimeSpan.FromMilliseconds(20);
                configure?.Invoke(options);
            });

    public Task StartRelayAsync(Action<RelayOptions>? configure = null)
    {
        AddRelay(configure);
        return Host.StartAsync();
    }

    public T Get<T>()
        where T : notnull
    {
        var scope = Host.Services.CreateAsyncScope();
        scopes.Add(scope);
        return scope.ServiceProvider.GetRequiredService<T>();
    }

    /// <summary>Creates the database with all three modules, and returns a context of the third.</summary>
    public T Install<T>()
        where T : DbContext
    {
        Templates.With(Get<T>(), database.Store).CopyTo(database);
        return Get<T>();
    }

    public PurchasingDb Db() => Get<PurchasingDb>();

    public Task SendAsync(object message, string key = "1", string? tenant = null)
    {
        var db = Db();
        db.Enqueue(message, new AggregateKey("order", key), new() { TenantId = tenant });
        return db.SaveChangesAsync();
    }

    public bool Logged(string text) => Log.Any(line => line.Contains(text));

    public Task DeliveredAsync() => UntilAsync(() => Statuses.Distinct().SequenceEqual(["Dispatched"]));

    public Task UntilAsync(Func<bool> reached) => UntilAsync(() => Task.FromResult(reached()));

    public async Task UntilAsync(Func<Task<bool>> reached)
    {
        for (var clock = Stopwatch.StartNew(); !await reached(); await Task.Delay(40))
        {
            if (clock.Elapsed.TotalSeconds > 90)
                Assert.Fail(
                    "The state was not reached. The log ends with:\n"
                        + string.Join('\n', Log.Where(line => !line.StartsWith("Information")).TakeLast(6))
                );
        }
    }

    public Task FindingAsync(Func<RelayFinding, bool> wanted) =>
        UntilAsync(async () => (await Host.Services.GetRequiredService<TrilhaRelay>().CheckHealthAsync()).Any(wanted));

    /// <summary>Asserts that exactly these orders are stored, each with one message and one event.</summary>
    public void AssertSaved(params string[] names)
    {
        Assert.Equal(names, Orders);
        Assert.Equal(names, Messages);
        Assert.Equal(Listens ? names : [], Events);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var scope in scopes)
            await scope.DisposeAsync();
        if (host is not null)
            await host.StopAsync();
        host?.Dispose();
        if (ownsDatabase)
            database.Dispose();
    }

    ILogger ILoggerProvider.CreateLogger(string categoryName) => this;

    IDisposable? ILogger.BeginScope<TState>(TState state) => null;

    bool ILogger.IsEnabled(LogLevel logLevel) => true;

    void IDisposable.Dispose() { }

    void ILogger.Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter
    ) => Log.Enqueue($"{logLevel}: {formatter(state, exception)} {exception}");

    private void Configure(DbContextOptionsBuilder options)
    {
        if (Provider is not null)
            Provider(options);
        else if (database.Store == Store.Sqlite)
            options.UseSqlite(database.ConnectionString + Settings);
        else
            options.UseNpgsql(database.ConnectionString + Settings, npgsql =>
                _ = Retries ? npgsql.EnableRetryOnFailure(3, TimeSpan.FromMilliseconds(10), null) : npgsql
            );
        Options?.Invoke(options);
    }
}

public sealed class Scripted(App app) : IMessageHandler<INote>, IOutboxTransport
{
    public Task HandleAsync(INote message, MessageContext context, CancellationToken cancellationToken)
    {
        Call call = new(message.Note, context, cancellationToken);
        app.Calls.Enqueue(call);
        return app.Handle(call);
    }

    public Task SendAsync(MessageContext context, CancellationToken cancellationToken) =>
        HandleAsync(context.Read<INote>(), context, cancellationToken);
}
