using System.Collections.Concurrent;
using System.Diagnostics;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Hosting;
using Npgsql;

namespace Tests;

/// <summary>The modules on a PostgreSQL database of one test. A test can watch the events, and wrap or extend each delivery.</summary>
public abstract class Scenario : IAsyncLifetime
{
    private static readonly Lazy<Task<ScratchDatabase>> Template = new(async () =>
    {
        var template = ScratchDatabase.Create(Store.Postgres).With("Pooling=False");
        AppDomain.CurrentDomain.ProcessExit += (_, _) => template.Dispose();
        using var host = Build(template, _ => { });
        await Setup.RunAsync(host.Services, new NpgsqlConnectionStringBuilder(template.ConnectionString).Username!);
        return template;
    });

    private readonly ConcurrentStack<IDisposable> owned = [];

    protected ScratchDatabase Database { get; set; } = null!;
    protected IHost Api
    {
        get =>
            field ??= Own(
                Build(Database, services =>
                    services.AddSingleton<INotificationHandler<RequestChanged>>(new Probe(this))
                )
            );
        set;
    }
    protected string Login => new NpgsqlConnectionStringBuilder(Database.ConnectionString).Username!;
    protected OutboxOperator Outbox => Api.Services.GetRequiredService<TrilhaOperator>().ForAllTenants("purchasing");

    /// <summary>Each event after a commit, with the number of requests that another connection saw then.</summary>
    protected ConcurrentQueue<string> Events { get; } = [];

    /// <summary>Runs in each delivery's transaction, after the notice is saved.</summary>
    protected Func<string, MessageContext, Task> AfterNotice { get; set; } = (_, _) => Task.CompletedTask;

    protected string Messages => Column("payload::json ->> 'text'", "outbox_purchasing.outbox_message");
    protected string Statuses =>
        Column("status", "outbox_purchasing.producer_outbox", "aggregate_key, aggregate_sequence");
    protected string Notices => Column("\"Text\"", "notices", "xmin::text::bigint");

    public async Task InitializeAsync() => Database = Own(ScratchDatabase.Create(Store.Postgres, await Template.Value));

    public Task DisposeAsync()
    {
        foreach (var each in owned)
            each.Dispose();
        return Task.CompletedTask;
    }

    protected static void Run(string program, params string[] arguments)
    {
        using var process = Process.Start(new ProcessStartInfo(program, arguments) { RedirectStandardError = true })!;
        var errors = process.StandardError.ReadToEnd();
        process.WaitForExit();
        Assert.True(process.ExitCode == 0, errors);
    }

    protected static ApprovalRequest Request(params string[] notices)
    {
        ApprovalRequest request = new() { CostCenter = "office" };
        foreach (var text in notices)
            request.Announce(text);
        return request;
    }

    protected static Task SaveAsync(DbContext db, params string[] notices) =>
        db.Add(Request(notices)).Context.SaveChangesAsync();

    protected T Own<T>(T resource)
        where T : IDisposable
    {
        owned.Push(resource);
        return resource;
    }

    /// <summary>Begins a request. Its caller lasts until the calling method ends.</summary>
    protected IServiceProvider Scope(string tenant = "acme", string user = "manager")
    {
        Caller.Current = new(tenant, user, "buy", "vote");
        return Own(Api.Services.CreateScope()).ServiceProvider;
    }

    protected PurchasingDb Db(string tenant = "acme") => Scope(tenant).GetRequiredService<PurchasingDb>();

    protected Task<T> SendAsync<T>(IRequest<T> command, string user = "manager", string tenant = "acme") =>
        Scope(tenant, user).GetRequiredService<ISender>().Send(command);

    protected async Task<Guid> AwaitingLastVoteAsync(long amount, string costCenter = "office")
    {
        var id = await SendAsync(new SubmitRequest(costCenter, amount));
        Assert.Equal(VoteOutcome.Recorded, await SendAsync(new CastVote(id, 1, 1)));
        return id;
    }

    protected Task<VoteOutcome> LastVoteAsync(Guid id, string user = "director") =>
        SendAsync(new CastVote(id, 1, 2), user);

    protected Task StartWorkerAsync(Action<RelayOptions>? configure = null) =>
        Own(
                Build(Database, services =>
                    services
                        .AddDelivery()
                        .AddTrilhaRelay(configure)
                        .AddSingleton(new Probe(this))
                        .AddTrilha<NotificationsDb>("notifications", t => t.Handle<RequestChanged, Probe>())
                )
            )
            .StartAsync();

    protected Task DeliveredAsync() => Wait.UntilAsync(() => Statuses.Split(' ').All(status => status == "Dispatched"));

    protected string Column(string value, string from, string? order = null) =>
        $"{Database.Execute($"SELECT string_agg(({value})::text, ' ' ORDER BY {order ?? value}) FROM {from}")}";

    protected long Count(string from) => (long)Database.Execute($"SELECT count(*) FROM {from}")!;

    /// <summary>Makes every new message fail in the database, after its rows were written.</summary>
    protected void BreakOutbox() =>
        Database.Execute(
            "ALTER TABLE outbox_purchasing.outbox_message ADD CONSTRAINT broken CHECK (1 / (aggregate_id * 0) = 1) NOT VALID"
        );

    private static IHost Build(ScratchDatabase database, Action<IServiceCollection> register)
    {
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Configuration.AddInMemoryCollection([new("ConnectionStrings:Purchasing", database.ConnectionString)]);
        register(builder.Services.AddPurchasing(builder.Configuration).AddTrilhaOperator());
        return builder.Build();
    }

    private sealed class Probe(Scenario test) : INotificationHandler<RequestChanged>, IMessageHandler<RequestChanged>
    {
        public Task Handle(RequestChanged notification, CancellationToken cancellationToken)
        {
            test.Events.Enqueue($"{notification.Text} saw {test.Count("approval_requests")}");
            return Task.CompletedTask;
        }

        public Task HandleAsync(RequestChanged message, MessageContext context, CancellationToken cancellationToken) =>
            test.AfterNotice(message.Text, context).WaitAsync(cancellationToken);
    }
}
