using System.Text.Json.Serialization;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.Extensions.DependencyInjection.Extensions;

namespace Trilha.Tests;

public class SetupTests
{
    private static readonly Dictionary<string, Action<App>> Mistakes = new()
    {
        ["PrivateSetter.Tax does not arrive"] = app => app.Purchasing = t => t.Message<PrivateSetter>("a"),
        ["Holder`1.Value.Items is written but"] = app =>
            app.Purchasing = t => t.Message<Holder<List<PrivateList>>>("a"),
        ["Started.Order is an entity"] = app => app.Purchasing = t => t.Message<Started>("a"),
        ["Value cannot be created from JSON"] = app => app.Purchasing = t => t.Message<Holder<INote>>("a"),
        ["Add a converter for Opaque"] = app => app.Purchasing = t => t.Message<Holder<Opaque>>("a"),
        ["cannot await its hook"] = app => app.Budget = t => t.OnFailure(async (_, _) => await Task.Yield()),
        ["is not a JSON object"] = app => app.Purchasing = t => t.Message<string>("a"),
        ["Message<Unrouted>(name, to: \"budget\")"] = app => app.Budget = t => t.Handle<Unrouted, Scripted>(),
        ["conflicts with Message<Approved>"] = app => app.Purchasing = t => t.Message<Unrouted>("order.approved"),
        ["lower-case letters"] = app => app.Purchasing = t => t.Message<Unrouted>("a", to: "Budget"),
        ["such as shop.order.placed"] = app => app.Purchasing = t => t.Message<Unrouted>("it's"),
        ["No outbox sends to \"mail\""] = app => app.Purchasing = t => t.Transport<Scripted>("mail"),
        ["Needy needs Uri"] = app => app.Budget = t => t.Handle<Approved, Needy>(),
        ["Call AddDbContext<BudgetDb>"] = app => app.Register = services => services.RemoveAll<BudgetDb>(),
        ["ServiceLifetime.Scoped"] = app => app.Register = services => services.AddTransient<BudgetDb>(),
        ["Give each context one module"] = app =>
            app.Register = services => services.AddTrilha<BudgetDb>("other", _ => { }),
        ["call UseTrilha"] = app =>
            app.Register = services =>
                services.AddSingleton(new DbContextOptionsBuilder<BudgetDb>().UseSqlite().Options),
        ["has replaced EF Core's IDatabase"] = app =>
            app.Options = options => options.ReplaceService<IDatabase, RelationalDatabase>(),
        ["InMemory cannot store an outbox. In tests, call AddTrilhaTesting()"] = app =>
            app.Provider = options => options.UseInMemoryDatabase("a"),
        ["in memory. In tests, call AddTrilhaTesting()"] = app =>
            app.Provider = options => options.UseSqlite("Data Source=:memory:"),
        ["Set MaxAttempts to more than 0"] = app =>
            app.Register = services => services.AddTrilhaRelay(options => options.MaxAttempts = 0),
        ["the context's own fault"] = app => app.Provider = _ => throw new FormatException("the context's own fault"),
    };

    public static TheoryData<string> Advice => [.. Mistakes.Keys];

    [Theory, MemberData(nameof(Advice))]
    public async Task A_mistake_stops_the_start_and_names_its_fix(string advice)
    {
        await using App app = new(Store.Sqlite);
        Mistakes[advice](app);
        Assert.Contains(advice, (await Assert.ThrowsAnyAsync<Exception>(() => app.StartRelayAsync())).ToString());
    }

    [Fact]
    public async Task Ordinary_message_shapes_are_read_back()
    {
        await using App app = new(Store.Sqlite)
        {
            Purchasing = t => t.Message<Ordinary>("a"),
            Register = services => services.AddTrilhaTesting(),
        };
        await app.Get<TrilhaOutbox>().InstallAsync();
        Ordinary sent = new(5, (1, "b"), null) { Tags = ["x"] };
        await app.SendAsync(sent);
        Assert.Equivalent(sent, Assert.Single(await app.Tester.GetMessagesAsync<Ordinary>()));
    }

    [Fact]
    public async Task A_context_that_needs_a_tenant_does_not_stop_the_start()
    {
        await using App app = new(Store.Sqlite);
        app.Register = services => services.AddScoped<BudgetDb>(_ => throw new UnauthorizedAccessException());
        await app.StartRelayAsync();
        await app.SendAsync(new Exported("a"));
        await app.DeliveredAsync();
    }

    [Fact]
    public async Task The_start_lists_the_guarantees_and_warns_of_a_missing_relay()
    {
        await using App app = new(Store.Sqlite);
        await app.Host.StartAsync();
        Assert.True(
            app.Logged(
                "Durable: [budget.reserved to purchasing]. Best effort, after the commit: [INote]. Handled: [Approved by Scripted"
            )
        );
        Assert.True(app.Logged("Call AddTrilhaRelay()"));
    }

    [Theory, EveryCase]
    public async Task UseTrilha_works_without_a_container(bool ownServices)
    {
        await using App app = new(Store.Sqlite);
        var options = new DbContextOptionsBuilder<PurchasingDb>()
            .UseTrilha("purchasing", t => t.Message<Approved>("order.approved", to: "budget"))
            .UseSqlite(app.Database.ConnectionString);
        if (ownServices)
        {
            var services = new ServiceCollection().AddEntityFrameworkSqlite();
            Assert.Contains(
                "AddEntityFrameworkTrilha",
                Assert
                    .Throws<InvalidOperationException>(() =>
                        new PurchasingDb(options.UseInternalServiceProvider(services.BuildServiceProvider()).Options)
                    )
                    .Message
            );
            options.UseInternalServiceProvider(
                services.AddEntityFrameworkTrilha().BuildServiceProvider(validateScopes: true)
            );
        }
        using PurchasingDb db = new(options.Options);
        db.Enqueue(new Approved("a"), new AggregateKey("order", "1"));
        db.SaveChanges();
        Assert.Equal(["a"], app.Messages);
    }

    [Fact]
    public async Task Thirty_hosts_share_the_services_of_EF_Core_but_no_handlers()
    {
        var apps = Enumerable
            .Range(0, 30)
            .Select(number => new App(Store.Sqlite) { Pooled = number % 2 == 0 })
            .ToList();
        foreach (var app in apps)
            await app.StartRelayAsync();
        foreach (var (number, app) in apps.Index())
            await app.Db().Save(Order.Approved($"{number}"));
        Assert.InRange(
            apps.SelectMany(app => new DbContext[] { app.Db(), app.Get<BudgetDb>() })
                .Select(db => db.GetService<IModelSource>())
                .Distinct()
                .Count(),
            1,
            2
        );
        foreach (var (number, app) in apps.Index())
        {
            await app.DeliveredAsync();
            Assert.Equal($"{number}", Assert.Single(app.Calls).Note);
            app.AssertSaved($"{number}");
            await app.DisposeAsync();
        }
    }

    private sealed record Holder<T>(T Value);

    private readonly struct Opaque(long value)
    {
        private readonly long ticks = value;

        public override string ToString() => $"{ticks}";
    }

    private sealed class PrivateSetter
    {
        public int Total { get; private set; } = 5;
        internal int Tax { get; init; }
    }

    private sealed class PrivateList
    {
        private readonly List<int> numbers = [];

        public IReadOnlyList<int> Items => numbers;
    }

    private sealed class Ordinary(int total, (int, string) pair, DateOnly? day)
    {
        public int Total { get; } = total;
        public (int, string) Pair { get; } = pair;
        public DateOnly? Day { get; } = day;
        public int Doubled => Total * 2;
        public IReadOnlyList<string> Tags { get; init; } = [];

        [JsonInclude]
        public Guid Id { get; private set; } = Guid.NewGuid();

        [JsonIgnore]
        public Order? Order { get; }
    }

    private sealed class Needy(Uri address) : IMessageHandler<Approved>
    {
        public Task HandleAsync(Approved message, MessageContext context, CancellationToken cancellationToken) =>
            Task.FromResult(address);
    }
}
