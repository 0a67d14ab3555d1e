using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Trilha.Tests;

public class PayloadTests
{
    private const string Lost = " does not arrive";

    private static readonly Dictionary<string, Func<Task<App>>> LossesOfTypes = new()
    {
        ["Charged.Total"] = () => SendAsync(new Charged { Total = 12 }),
        ["Value.id"] = () => SendAsync(new Box<OrderId?>(null)),
        ["Value (as a Card)"] = () => SendAsync(new Box<Payment>(new Card("secret"))),
        ["Value.Total"] = () => SendAsync(new Box<Dictionary<string, Charged>>([])),
        ["Value.Item2.Total"] = () => SendAsync(new Box<(int, Charged[])>((1, []))),
        ["Value (a stack, which is read in reverse)"] = () => SendAsync(new Box<Stack<int>>(new([1, 2]))),
        ["Page.Total"] = () => SendAsync(new Paged(new() { Total = 3 })),
        ["IHasUser.User"] = () => SendAsync(new Signed()),
        ["Either.Case.Total"] = () => SendAsync(new Either(1)),
        ["Partial.Order.id"] = () => SendAsync(new Partial()),
    };

    private static readonly Dictionary<string, object> LossesOfValues = new()
    {
        ["Scaled.Cents"] = new Scaled(2),
        ["Value.Cents"] = new Box<List<Scaled>>([.. Enumerable.Repeat(new Scaled(0), 20_000), new(1)]),
        ["Box`1.Value.Cents"] = new Box<Dictionary<string, Scaled>>(new() { ["secret"] = new(1) }),
        ["Box`1.Value.Total"] = new Box<object>(new Charged { Total = 12 }),
        [".Value.Total"] = new Box<object>(
            new Dictionary<string, object> { ["secret"] = new object[] { new Charged() } }
        ),
        ["1.Value.Cents"] = new Box<Method>(new Scaled(2)),
        ["Draft.Text"] = new Draft(new("secret")),
        ["Taxed.Tax"] = new Taxed(1, 12),
        ["Value (as a Cash)"] = new Box<Tender>(new Cash()),
        ["Invoice.Total"] = new Invoice().Charge(12),
        ["Invoice.Paid"] = new Invoice().Pay(12),
        ["Invoice.Lines"] = new Invoice().AddLine("secret"),
        ["Invoice.fee"] = new Invoice().WithFee(12),
        ["Invoice.Cents"] = new Invoice { Local = 12 },
        ["Invoice.IsOpen"] = new Invoice { IsOpen = false },
        ["Basket.added"] = new Basket().With(basket => basket.TryAdd("secret")),
        ["Basket.listed"] = new Basket().With(basket => basket.List("secret")),
        ["Basket.queued"] = new Basket().With(basket => basket.Queue("secret")),
        ["Basket.slots"] = new Basket().With(basket => basket.Put(1)),
        ["Basket.spent"] = new Basket().With(basket => basket.Spend(1)),
        ["Basket.copied"] = new Basket().With(basket => basket.Keep("secret")),
        ["Basket.inherited"] = new Basket().With(basket => basket.Inherit("secret")),
        ["Stamped.Id"] = new Stamped(),
        ["Value (text that is cut inside a character; cut it with StringInfo)"] = new Box<string>("secret \ud83d"),
    };

    public static TheoryData<string> Types => [.. LossesOfTypes.Keys];
    public static TheoryData<string> Values => [.. LossesOfValues.Keys];

    [Theory, MemberData(nameof(Types))]
    public Task A_member_that_cannot_arrive_stops_the_start(string member) =>
        LossesOfTypes[member]().IsRefused(member + Lost);

    [Theory, MemberData(nameof(Values))]
    public Task A_value_that_would_change_refuses_the_save(string member) =>
        AssertRefusedAsync((dynamic)LossesOfValues[member], member);

    [Theory, EveryCase]
    public async Task A_rare_value_is_refused_with_its_row_however_many_came_before(Store store)
    {
        await using App app = new(store) { Purchasing = t => t.Message<Scaled>("a") };
        await app.Get<TrilhaOutbox>().InstallAsync();
        var db = app.Db();
        for (var key = 0; key < 100; key++)
            db.Enqueue(new Scaled(0), new AggregateKey("order", $"{key}"));
        await db.SaveChangesAsync();
        await db.Save(Order.With(new Scaled(1))).IsRefused("Scaled.Cents" + Lost);
        Assert.Empty(app.Orders);
        Assert.Equal(100, app.Stored("payload").Count);
    }

    [Theory, EveryCase]
    public async Task Extreme_values_pass_the_database_and_the_relay_unchanged(Store store)
    {
        Extremes sent = new(
            "\"\\ é 😀 \u2028",
            [long.MinValue, long.MaxValue],
            [decimal.MaxValue, 1e-28m, 12.50m],
            [double.MaxValue, double.Epsilon, 0.1 + 0.2],
            DateTimeOffset.MaxValue.ToOffset(TimeSpan.FromHours(-3)),
            new Circle(1)
        );
        await using App app = new(store)
        {
            Purchasing = t => t.Message<Extremes>("a").Handle<Extremes, Scripted>(),
            Register = services => services.AddTrilhaRelay(),
        };
        await app.Get<TrilhaOutbox>().InstallAsync();
        await app.Host.StartAsync();
        await app.SendAsync(sent);
        await app.UntilAsync(() => app.Calls.Count + app.Failures.Count > 0);
        Assert.Empty(app.Failures);
        Assert.Equal(
            JsonSerializer.Serialize(sent),
            JsonSerializer.Serialize(app.Calls.Single().Context.Read<Extremes>())
        );
    }

    [Fact]
    public async Task A_union_arrives_as_its_case()
    {
        Box<Method>[] sent = [new(new Wire("PT50")), new(new Voucher(7)), new(DayOfWeek.Friday), new(default)];
        await using var app = await SendAsync(sent);
        await app.Tester.DeliverAsync();
        Assert.Equal(
            sent.Select(each => each.Value.Value),
            app.Get<Received>().Select(each => ((Box<Method>)each).Value.Value)
        );
    }

    [Theory, EveryCase]
    public async Task A_message_that_cannot_be_read_back_is_refused_unless_another_class_may_read_it(
        bool isHandled,
        bool isUnion
    )
    {
        await using App app = new(Store.Sqlite) { Purchasing = isUnion ? Declare<Box<Unclear>> : Declare<OneWay> };
        await app.Get<TrilhaOutbox>().InstallAsync();
        var saving = app.Db().Save(Order.With(isUnion ? new Box<Unclear>(new Wire("a")) : new OneWay()));
        await (isHandled || isUnion ? saving.IsRefused("could not read it back") : saving);
        Assert.Equal(isHandled || isUnion ? 0 : 1, app.Orders.Count);
        Assert.Equal(app.Orders.Count, app.Stored("payload").Count);

        void Declare<T>(TrilhaBuilder<PurchasingDb> t)
            where T : notnull =>
            _ = isHandled ? t.Message<T>("a").Handle<T, Reader<T>>() : t.Message<T>("a", to: "erp");
    }

    [Fact]
    public async Task An_enum_is_stored_as_the_number_that_the_last_release_reads()
    {
        await using var app = await SendAsync(new Box<DayOfWeek>(DayOfWeek.Friday));
        Assert.Equal(["{\"value\":5}"], app.Stored("payload"));
    }

    [Fact]
    public async Task Members_without_a_public_setter_arrive_and_keep_their_bytes()
    {
        var sent = Shipped.Create();
        await using var app = await SendAsync(sent);
        Assert.Equivalent(sent, Assert.Single(await app.Tester.GetMessagesAsync<Shipped>()), strict: true);
        JsonSerializerOptions plain = new(JsonSerializerDefaults.Web) { IncludeFields = true };
        Assert.Equal([JsonSerializer.Serialize(sent, plain)], app.Stored("payload"));
        Assert.DoesNotContain(app.Log, line => line.StartsWith("Warning"));
    }

    [Fact]
    public async Task Caches_and_computed_members_are_sent_without_a_warning()
    {
        Whole sent = new("a b");
        _ = (sent.Describe(), sent.Initial, sent.Shouted);
        await using var app = await SendAsync(sent);
        await app.Tester.DeliverAsync();
        Assert.DoesNotContain(app.Log, line => line.StartsWith("Warning"));
        var read = Assert.Single(await app.Tester.GetMessagesAsync<Whole>());
        Assert.Equal((2, "A B", 7), (read.Words, read.Shouted, read.Cost.Amount));
    }

    [Fact]
    public async Task A_private_field_that_each_reader_fills_is_a_cache()
    {
        Memo sent = new();
        sent.Prepare("secret");
        _ = (sent.Square(2), sent.Shout("a"), await sent.FetchAsync(1));
        await using var app = await SendAsync(sent, sent);
        Assert.DoesNotContain(app.Log, line => line.StartsWith("Warning"));
        Assert.Equal(2, app.Stored("payload").Count);
    }

    [Fact]
    public async Task A_computed_member_of_a_class_that_no_handler_reads_may_use_an_ignored_one()
    {
        await using App app = new(Store.Sqlite) { Purchasing = t => t.Message<Invoice>("a", to: "erp") };
        await app.Get<TrilhaOutbox>().InstallAsync();
        await app.SendAsync(new Invoice { Local = 12 });
        Assert.Contains("\"cents\":1200", Assert.Single(app.Stored("payload")));
    }

    [Fact]
    public async Task A_generated_contract_is_checked_like_any_other()
    {
        await using App app = new(Store.Sqlite)
        {
            Purchasing = t => t.Message<Parcel>("a").UseJson(json => json.TypeInfoResolver = ParcelJson.Default),
        };
        await app.Get<TrilhaOutbox>().InstallAsync();
        await app.SendAsync(new Parcel(new(7)));
        Assert.Equal(["{\"id\":{\"value\":7}}"], app.Stored("payload"));
    }

    [Fact]
    public async Task The_application_decides_what_its_converters_and_modifiers_keep()
    {
        await using App app = new(Store.Sqlite);
        app.Purchasing = t =>
            t.Message<Partial>("a")
                .UseJson(json =>
                {
                    json.Converters.Add(new EmptyId());
                    json.TypeInfoResolver = json.TypeInfoResolver!.WithAddedModifier(type =>
                    {
                        if (type.Type == typeof(Partial))
                            type.Properties.Remove(type.Properties.Single(each => each.Name == "id"));
                    });
                });
        await app.Get<TrilhaOutbox>().InstallAsync();
        await app.SendAsync(new Partial { Order = new(Guid.NewGuid()) });
        Assert.Single(app.Stored("payload"));
        Assert.DoesNotContain(app.Log, line => line.StartsWith("Warning"));
    }

    private static async Task AssertRefusedAsync<T>(T message, string member)
        where T : notnull
    {
        await using var app = await StartAsync<T>();
        var error = await Assert.ThrowsAsync<InvalidOperationException>(() => app.SendAsync(message));
        Assert.Contains(member + Lost, error.Message);
        Assert.DoesNotContain("secret", error.Message);
        Assert.Empty(app.Stored("payload"));
    }

    private static async Task<App> StartAsync<T>()
        where T : notnull
    {
        App app = new(Store.Sqlite)
        {
            Purchasing = t => t.Message<T>("a").Handle<T, Reader<T>>(),
            Register = services => services.AddSingleton<Received>().AddTrilhaTesting(),
        };
        try
        {
            await app.Host.StartAsync();
            await app.Get<TrilhaOutbox>().InstallAsync();
            return app;
        }
        catch (InvalidOperationException error)
        {
            await app.DisposeAsync();
            Assert.Contains("cannot be a message", error.Message);
            throw;
        }
    }

    private static async Task<App> SendAsync<T>(params T[] messages)
        where T : notnull
    {
        var app = await StartAsync<T>();
        var db = app.Db();
        foreach (var (key, message) in messages.Index())
            db.Enqueue(message, new AggregateKey("order", $"{key}"));
        await db.SaveChangesAsync();
        return app;
    }

    private sealed class Received : List<object>;

    private sealed class Reader<T>(IServiceProvider services) : IMessageHandler<T>
    {
        public async Task HandleAsync(T message, MessageContext context, CancellationToken cancellationToken) =>
            services.GetService<Received>()?.Add(message!);
    }

    private sealed class OneWay : IJsonOnDeserialized
    {
        public int Order { get; init; }

        public void OnDeserialized() => throw new FormatException();
    }

    private sealed record Wire(string Iban);

    private sealed record Refund(string Iban);

    private sealed record Voucher(int Code);

    private union Method(Wire, Voucher, Scaled, DayOfWeek);

    private union Unclear(Wire, Refund);

    private union Charge(int, Charged);

    private sealed record Either(Charge Case);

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
    private record Payment;

    private sealed record Card(string Number) : Payment;

    [JsonDerivedType(typeof(Circle), "circle")]
    private abstract record Shape;

    private sealed record Circle(int R) : Shape;

    private sealed record Extremes(
        string Note,
        long[] Integers,
        decimal[] Decimals,
        double[] Doubles,
        DateTimeOffset At,
        Shape Shape
    ) : INote;

    private interface IHasUser
    {
        string? User { get; set; }
    }

    private sealed class Signed : IHasUser
    {
        public int Order { get; init; }
        string? IHasUser.User { get; set; }
    }

    private sealed record Draft(System.Text.StringBuilder Text);

    [method: JsonConstructor]
    private sealed class Taxed(int order)
    {
        public Taxed(int order, decimal tax)
            : this(order) => Tax = tax;

        public int Order => order;
        private decimal Tax { get; set; }

        public decimal Gross(decimal net) => net + Tax;
    }

    private record Tender;

    private sealed record Cash : Tender;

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

    private sealed class EmptyId : JsonConverter<OrderId>
    {
        public override OrderId Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            default;

        public override void Write(Utf8JsonWriter writer, OrderId value, JsonSerializerOptions options) =>
            writer.WriteStringValue(value.Value);
    }

    private sealed class Invoice
    {
        private readonly List<string> items = [];
        private decimal received,
            fee;

        public int Order { get; init; }
        public decimal Paid => received;
        public decimal Cents => Local * 100;

        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
        public bool IsOpen { get; init; } = true;

        [JsonIgnore]
        public decimal Local { get; init; }
        internal decimal Total { get; private set; }
        internal IReadOnlyList<string> Lines => items;

        public Invoice Charge(decimal amount)
        {
            Total += amount;
            return this;
        }

        public Invoice Pay(decimal amount)
        {
            received += amount;
            return this;
        }

        public Invoice AddLine(string line)
        {
            items.Add(line);
            return this;
        }

        public Invoice WithFee(decimal amount)
        {
            fee = amount;
            return this;
        }

        public decimal GetFee() => fee;
    }

    private sealed class Stamped
    {
        public int Order { get; init; }
        public Guid Id => field == Guid.Empty ? field = Guid.NewGuid() : field;
    }

    private abstract class Container
    {
        protected readonly List<string> inherited = [];
    }

    private sealed class Basket : Container
    {
        private readonly HashSet<string> added = [];
        private readonly List<string> listed = [],
            copied = [];
        private readonly Queue<string> queued = [];
        private readonly int[] slots = new int[1];
        private int spent;

        public int Order { get; init; }

        public Basket With(Action<Basket> change)
        {
            change(this);
            return this;
        }

        public bool TryAdd(string item) => added.Add(item);

        public bool HasAny(IEnumerable<string> items) => items.Any(item => added.Contains(item));

        public void List(string item) => listed.Add(item);

        public IEnumerable<string> Lines(string prefix)
        {
            foreach (var item in listed)
                yield return prefix + item;
        }

        public void Queue(string item) => queued.Enqueue(item);

        public string Next() => queued.Dequeue();

        public void Put(int count) => slots[0] = count;

        public int At(int index) => slots[index];

        public int Spend(int amount) => spent += amount;

        public void ApplyTo(Tally tally) => tally.Count = spent;

        public void Keep(string item) => copied.Add(item);

        public List<string> Copy()
        {
            List<string> copy = [];
            copy.AddRange(copied);
            return copy;
        }

        public void Inherit(string item) => inherited.Add(item);

        public bool Inherits(string item) => inherited.Contains(item);
    }

    private sealed class Memo
    {
        private readonly Dictionary<string, int> lengths = [];
        private readonly ConcurrentDictionary<string, string> shouts = [];
        private readonly Dictionary<int, int> fetched = [];
        private readonly int[] squares = new int[4];

        public int Order { get; init; }

        public int Lookup(string word) => IsKnown(word) ? lengths[word] : lengths[word] = word.Length;

        public int LookupAll(string[] words) => words.Sum(word => Lookup(word));

        public void Prepare(string word) => Lookup(word);

        public void Forget(string word) => lengths.Remove(word);

        public string Shout(string word) => shouts.GetOrAdd(word, each => each.ToUpperInvariant());

        public int Square(int number) => squares[number] > 0 ? squares[number] : squares[number] = number * number;

        public async Task<int> FetchAsync(int key)
        {
            await Task.Yield();
            fetched.TryAdd(key, key);
            return fetched[key];
        }

        private bool IsKnown(string word) => lengths.ContainsKey(word);
    }

    private sealed record Whole(string Name)
    {
        private readonly Lazy<string> lower = new(Name.ToLowerInvariant);
        private readonly Lock gate = new();
        private int? words;
        private string? description,
            upper;

        public Guid Id { get; } = Guid.NewGuid();
        public int Words => words ??= Name.Split(' ').Length;
        public string Lower => lower.Value;
        public string Initial => field ??= Name[..1];
        public Guid Nonce => Name.Length > 0 ? Guid.NewGuid() : default;
        public TimeSpan Age => DateTimeOffset.Now - At;
        public decimal Amount
        {
            get => Cost.Amount;
            init => Cost = new(value);
        }
        public HashSet<string> Tags { get; init; } = ["a", "b"];
        public SortedSet<int> Falling { get; init; } = new(Comparer<int>.Create((a, b) => b - a)) { 1, 2 };
        public IReadOnlyDictionary<int, Money?> Prices { get; init; } =
            new Dictionary<int, Money?> { [1] = new(2), [2] = null };
        public JsonElement Json { get; init; } = JsonElement.Parse("[1]");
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
        internal Money Cost { get; init; } = new(7);
        internal string Shouted => LazyInitializer.EnsureInitialized(ref upper, Name.ToUpperInvariant);

        public string Describe()
        {
            lock (gate)
                return description ??= $"{Name}!";
        }
    }
}

internal readonly record struct ParcelId(int Value);

internal sealed record Parcel(ParcelId Id);

[
    JsonSerializable(typeof(Parcel)),
    JsonSerializable(typeof(Approved)),
    JsonSerializable(typeof(Announced)),
    JsonSerializable(typeof(Exported))
]
internal sealed partial class ParcelJson : JsonSerializerContext;
