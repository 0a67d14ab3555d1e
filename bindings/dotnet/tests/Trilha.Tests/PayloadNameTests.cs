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
        Assert.Equal(0, Read<Copy>($"{{'note': 'a', 'parts': [], '{new string('x', 500)}': 1}}").NetTotal);
        var added = Read<OnlyAdded>("{'total': 12}");
        Assert.Equal((null, 3), (added.UserId, added.Priority));
        Assert.Equal(0, Read<Renamed>("{}").Amount);
        Assert.Equal("1", Assert.IsType<Card>(Read<Payment>("{'$type': 'card', 'cardNumber': '1'}")).CardNumber);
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
        public int AddedLater { get; init; }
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
