using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Diagnostics;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Trilha.Tests;

public class PayloadTests
{
    private const string Lost = " does not arrive";

    private static readonly Dictionary<string, Func<Task<App>>> Losses = new()
    {
        ["Charged.Total"] = () => SendAsync(new Charged { Total = 12 }),
        ["Value.id"] = () => SendAsync(new Box<OrderId?>(null), new(new(Guid.NewGuid()))),
        ["Value (as a Card)"] = () => SendAsync(new Box<Payment>(new Card("secret"))),
        ["Value.Value.Total"] = () =>
            SendAsync(new Box<Dictionary<string, Charged>>(new() { ["secret"] = new() { Total = 1 } })),
        ["Value.Item2.Total"] = () => SendAsync(new Box<(int, Charged[])>((1, [new(), new() { Total = 1 }]))),
        ["Box`1.Value"] = () => SendAsync(new Box<Stack<int>>(new([1, 2]))),
        ["Page.Total"] = () => SendAsync(new Paged(new() { Total = 3 })),
        ["Scaled.Cents"] = () => SendAsync(new Scaled(2)),
        ["(reading it throws NotSupportedException)"] = () => SendAsync(new Box<IPayment>(new Card("secret"))),
    };

    public static TheoryData<string> Members => [.. Losses.Keys];

    [Theory, MemberData(nameof(Members))]
    public async Task A_real_message_shows_the_member_that_is_lost(string member)
    {
        await using var app = await Losses[member]();
        Assert.Contains(member + Lost, Assert.Single(app.Log, line => line.Contains(Lost)));
        Assert.False(app.Logged("secret"));
        Assert.NotEmpty(app.Stored("payload"));
    }

    [Fact]
    public async Task The_start_names_the_losses_that_a_type_shows()
    {
        await using App app = new(Store.Sqlite)
        {
            Purchasing = t => t.Message<Charged>("a").Message<Box<OrderId>>("b").Message<Payment>("c"),
        };
        await app.Host.StartAsync();
        Assert.All(["Charged.Total", "Value.id", "Payment (as a Card)"], member =>
            Assert.True(app.Logged(member + Lost))
        );
    }

    [Fact]
    public async Task Members_without_a_public_setter_arrive_and_keep_their_bytes()
    {
        var sent = Shipped.Create();
        await using var app = await SendAsync(sent);
        Assert.Equivalent(sent, Assert.Single(await app.Tester.GetMessagesAsync<Shipped>()), strict: true);
        JsonSerializerOptions plain = new(JsonSerializerDefaults.Web) { IncludeFields = true };
        Assert.Equal([JsonSerializer.Serialize(sent, plain)], app.Stored("payload"));
        Assert.False(app.Logged(Lost));
    }

    [Fact]
    public async Task A_message_that_arrives_whole_gets_no_warning()
    {
        await using var app = await SendAsync(new Whole("a"));
        await app.Host.StartAsync();
        Assert.DoesNotContain(app.Log, line => line.Contains(Lost));
    }

    [Theory, EveryCase]
    public async Task A_get_only_property_beside_lost_state_is_refused_unless_the_application_sets_it(bool ownSetter)
    {
        await using App app = new(Store.Sqlite);
        app.Purchasing = t =>
            t.Message<Partial>("a")
                .UseJson(json =>
                    json.TypeInfoResolver = json.TypeInfoResolver!.WithAddedModifier(type =>
                    {
                        foreach (
                            var property in type.Properties.Where(each =>
                                ownSetter && each.DeclaringType == typeof(DomainEvent)
                            )
                        )
                            property.Set ??= (_, _) => { };
                    })
                );
        await (
            ownSetter ? app.Host.StartAsync() : app.Host.StartAsync().IsRefused("Partial.Order.id may not be read back")
        );
        Assert.Equal(ownSetter, app.Logged("Partial.Order.id" + Lost));
    }

    [Fact]
    public async Task Only_a_sample_of_the_messages_is_read_back()
    {
        var clock = Stopwatch.StartNew();
        await using var app = await SendAsync([.. Enumerable.Repeat(new Counted(), 500)]);
        Assert.InRange(Counted.Reads, 32, 33 + clock.Elapsed.TotalSeconds);
    }

    [Theory, EveryCase]
    public async Task A_receiver_with_other_names_gets_a_warning(bool snakeCase)
    {
        await using App app = new(Store.Sqlite)
        {
            Purchasing = t =>
                t.Message<Placed>("a", to: "budget")
                    .UseJson(json => json.PropertyNamingPolicy = snakeCase ? JsonNamingPolicy.SnakeCaseLower : null),
            Budget = t => t.Handle<Copy, Scripted>("a"),
            Register = services => services.AddTrilhaTesting(),
            Handle = call => Task.FromResult(call.Context.Read<Charged>()),
        };
        await app.Get<TrilhaOutbox>().InstallAsync();
        await app.SendAsync(new Placed("a", 7, 1, [new("b", 8, 1, [])]));
        await app.Tester.DeliverAsync();
        Assert.Equal(snakeCase, app.Logged("matches Copy.OrderId"));
        Assert.Equal(snakeCase, app.Logged("matches Copy.Parts.OrderId"));
        Assert.False(app.Logged("Copy.AddedLater"));
        Assert.True(app.Logged("matches Charged.Order"));
    }

    private static async Task<App> SendAsync<T>(params T[] messages)
        where T : notnull
    {
        App app = new(Store.Sqlite)
        {
            Purchasing = t => t.Message<T>("a"),
            Register = services => services.AddTrilhaTesting(),
        };
        await app.Get<TrilhaOutbox>().InstallAsync();
        var db = app.Db();
        foreach (var (key, message) in messages.Index())
            db.Enqueue(message, new AggregateKey("order", $"{key}"));
        await db.SaveChangesAsync();
        return app;
    }

    private sealed record Box<T>(T Value);

    private sealed class Charged
    {
        public int Order { get; init; }
        internal decimal Total { get; init; }
    }

    private readonly struct OrderId(Guid id)
    {
        public Guid Value => id;
    }

    private readonly struct Money(decimal amount)
    {
        public decimal Amount { get; } = amount;
    }

    [JsonDerivedType(typeof(Card))]
    private interface IPayment;

    [JsonDerivedType(typeof(Card))]
    private record Payment;

    private sealed record Card(string Number) : Payment, IPayment;

    private sealed record Paged(Page Page);

    private sealed class Page : List<int>
    {
        public int Total { get; init; }
    }

    private sealed class Scaled(int cents)
    {
        public int Cents { get; } = cents * 100;
    }

    private abstract class DomainEvent
    {
        public Guid Id { get; } = Guid.NewGuid();
        public DateTime At { get; protected set; } = DateTime.UtcNow;
        public Guid Trace { get; private set; } = Guid.NewGuid();
    }

    private sealed class Shipped : DomainEvent
    {
        public readonly Guid Parcel = Guid.NewGuid();

        public List<int> Lines { get; } = [];
        public Money Cost { get; private init; }

        public static Shipped Create() => new() { Lines = { 1, 2 }, Cost = new(3) };
    }

    private sealed class Partial : DomainEvent
    {
        public OrderId Order { get; init; }
    }

    private sealed record Whole(string Name)
    {
        private int? cache;

        public int Words => cache ??= Name.Split(' ').Length;
        public object Anything { get; init; } = new { Number = 1 };
        public IEnumerable<int> Query { get; init; } = Enumerable.Range(1, 3).Where(number => number > 1);
        public IReadOnlyList<DayOfWeek> Days { get; init; } = [DayOfWeek.Friday];
        public ImmutableHashSet<int[]> Set { get; init; } =
        [
            [1],
            [2],
            [3],
            [4],
        ];
        public ConcurrentDictionary<string, Uri> Links { get; init; } =
            new() { ["a"] = new("urn:a"), ["b"] = new("urn:b") };
        public ReadOnlyMemory<byte> Bytes { get; init; } = new byte[] { 1 };
        public DateTimeOffset At { get; init; } = DateTimeOffset.Now;
        internal int Length { get; } = Name.Length;

        [JsonIgnore]
        internal Guid Local { get; init; } = Guid.NewGuid();
    }

    private sealed class Counted : IJsonOnDeserialized
    {
        public static int Reads { get; private set; }

        public void OnDeserialized() => Reads++;
    }

    private sealed record Placed(string Note, int OrderId, int Unwanted, Placed[] Parts);

    private sealed record Copy(string Note, Copy[] Parts) : INote
    {
        public int OrderId { get; init; }
        public int AddedLater { get; init; }
    }
}
