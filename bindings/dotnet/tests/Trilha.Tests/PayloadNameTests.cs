using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace Trilha.Tests;

public class PayloadNameTests
{
    private static readonly Dictionary<string, Action> Mismatches = new()
    {
        ["Copy.NetTotal"] = () => Read<Copy>("{'note': 'a', 'parts': [], 'net_total': 12}"),
        ["Copy.Parts.NetTotal"] = () =>
            Read<Copy>(
                "{'note': 'a', 'parts': [{'note': 'b', 'parts': []}, {'note': 'c', 'parts': [], 'NET-TOTAL': 1}]}"
            ),
        ["Prices.ByName.UnitPrice"] = () => Read<Prices>("{'byName': {'a': null, 'b': {'unit\\u005fprice': 1}}}"),
        ["Payment.CardNumber"] = () => Read<Payment>("{'$type': 'card', 'card_number': '1'}"),
        ["Renamed.Amount"] = () => Read<Renamed>("{'total': 12}"),
        ["Order.Amount"] = () => Read<Order>("{'id': 1, 'name': 'a', 'count': 1, 'total': 12}"),
        ["Order.Name"] = () => Read<Order>("{'id': 1, 'title': 'a', 'count': 1, 'amount': 12}"),
        ["Order.Count"] = () => Read<Order>("{'id': 1, 'name': 'a', 'quantity': 2, 'amount': 12}"),
        ["Listed.How.Amount"] = () => Read<Listed>("{'how': {'id': 1, 'name': 'a', 'count': 1, 'total': 12}}"),
        ["Paid.How (as another case of its union)"] = () => Read<Paid>("{'how': {'unitPrice': 1, 'pan': '4111'}}"),
        ["Aliased.Amount"] = () => Read<Aliased>("{'total': 12}"),
        ["Hidden.Name"] = () => Read<Hidden>("{'order': 1, 'name': 'a'}"),
    };

    public static TheoryData<string> Members => [.. Mismatches.Keys];

    [Theory, MemberData(nameof(Members))]
    public void A_value_under_a_name_that_is_not_read_rejects_the_message(string member) =>
        Assert.StartsWith($"{member} would keep", Assert.Throws<MessageRejectedException>(Mismatches[member]).Message);

    [Fact]
    public void A_class_may_add_and_omit_members()
    {
        Assert.Equal(
            12,
            Read<Copy>("{'note': 'a', 'parts': [], 'netTotal': 12, 'removed': {'net_total': 1}}").NetTotal
        );
        Assert.Equal(12, Read<Copy>("{'note': 'a', 'parts': [], 'net_total': 1, 'NetTotal': 12}").NetTotal);
        Assert.Null(Read<OnlyAdded>($"{{'priority': 1, '{new string('x', 500)}': 1}}").UserId);
        Assert.Equal(new(1) { Name = "" }, Read<Order>("{'id': 1}"));
        Assert.Equal(3, Read<OnlyAdded>("{}").Priority);
        Assert.Equal(0, Assert.IsType<Cash>(Read<Tender>("{'kind': 'cash'}")).Change);
        Assert.Equal(0, Read<Renamed>("{}").Amount);
        Assert.Equal("1", Assert.IsType<Card>(Read<Payment>("{'$type': 'card', 'cardNumber': '1'}")).CardNumber);
    }

    [Fact]
    public void An_enum_is_read_by_its_name_or_its_number()
    {
        var named = Read<Shift>("{'day': 'Friday', 'next': 'monday', 'off': ['Sunday', 6], 'access': 'Read, Write'}");
        Assert.Equal((DayOfWeek.Friday, DayOfWeek.Monday, FileAccess.ReadWrite), (named.Day, named.Next, named.Access));
        Assert.Equal([DayOfWeek.Sunday, DayOfWeek.Saturday], named.Off);
        Assert.Throws<MessageRejectedException>(() => Read<Shift>("{'day': 'Someday'}"));
    }

    [Theory, EveryCase]
    public async Task Every_message_with_another_naming_policy_is_a_dead_letter(Store store, bool snakeCase)
    {
        const int Count = 40;
        await using App app = new(store)
        {
            Purchasing = t =>
                t.Message<Placed>("a", to: "budget")
                    .UseJson(json => json.PropertyNamingPolicy = snakeCase ? JsonNamingPolicy.SnakeCaseLower : null),
            Budget = t => t.Handle<Copy, Scripted>("a"),
            Register = services => services.AddTrilhaRelay(),
        };
        await app.Get<TrilhaOutbox>().InstallAsync();
        var db = app.Db();
        for (var key = 0; key < Count; key++)
            db.Enqueue(new Placed("a", 12, 1, []), new AggregateKey("order", $"{key}"));
        await db.SaveChangesAsync();
        await app.Host.StartAsync();
        await app.UntilAsync(() =>
            app.Statuses.Count(each => each == (snakeCase ? "DeadLettered" : "Dispatched")) == Count
        );
        Assert.Equal(snakeCase ? 0 : Count, app.Reservations.Count);
    }

    private static T Read<T>(string json) =>
        new MessageContext { Payload = Encoding.UTF8.GetBytes(json.Replace('\'', '"')) }.Read<T>();

    private sealed record Placed(string Note, decimal NetTotal, int Unwanted, Placed[] Parts);

    private sealed record Copy(string Note, Copy[] Parts) : INote
    {
        public decimal NetTotal { get; init; }
        public int? AddedLater { get; init; }
    }

    private sealed record Prices(Dictionary<string, Price?> ByName);

    private record struct Price(decimal? UnitPrice);

    [JsonDerivedType(typeof(Card), "card")]
    private record Payment;

    private sealed record Card(string? CardNumber) : Payment;

    private sealed class Renamed
    {
        public decimal Amount { get; init; }
    }

    private sealed record Order(int Id, int Count = 1)
    {
        public decimal Amount { get; init; }
        public string Name { get; init; } = "";
    }

    [JsonPolymorphic(TypeDiscriminatorPropertyName = "kind"), JsonDerivedType(typeof(Cash), "cash")]
    private record Tender;

    private sealed record Cash(int Change = 0) : Tender;

    private sealed record Shift(DayOfWeek Day, DayOfWeek? Next, DayOfWeek[]? Off, FileAccess? Access);

    private union Method(Order, Price);

    private union OrderOrNumber(Order, int);

    private sealed record Listed(OrderOrNumber How);

    private sealed record Aliased
    {
        public decimal Amount { get; init; }
        public decimal Total => Amount;
    }

    private sealed record Paid(Method How);

    private sealed record Hidden(int Order)
    {
        internal string Name { get; init; } = "";
    }

    private sealed class OnlyAdded
    {
        public string? UserId { get; init; }
        public int Priority { get; init; } = 3;
    }
}
