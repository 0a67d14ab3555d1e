using System.Text.Json;
using System.Text.Json.Serialization;
using Microsoft.Extensions.DependencyInjection.Extensions;

namespace Trilha.Tests;

/// <summary>Unusual programs that lose nothing, and so must pass the checks of messages and registrations.</summary>
public class CorrectSetupTests
{
    [Fact]
    public async Task A_handler_that_is_declared_by_its_interface_runs()
    {
        Reader<Summary> reader = new();
        await using var app = Create<Summary>(t => t.Handle<Summary, IMessageHandler<Summary>>());
        app.Register += services => services.Replace(ServiceDescriptor.Singleton<IMessageHandler<Summary>>(reader));
        await DeliverAsync(app, new Summary(1));
        Assert.Single(reader.Messages);
    }

    [Fact]
    public async Task An_interface_may_forward_to_a_handler_that_a_test_has_replaced()
    {
        FakeReader fake = new();
        await using var app = Create<Summary>(t => t.Handle<Summary, Reader<Summary>>());
        app.Register += services =>
            services
                .AddSingleton<Reader<Summary>>(fake)
                .AddScoped<IMessageHandler<Summary>>(scope => scope.GetRequiredService<Reader<Summary>>());
        await DeliverAsync(app, new Summary(1));
        Assert.Single(fake.Messages);
    }

    [Fact]
    public async Task An_untyped_member_needs_only_to_be_written()
    {
        var read = await RoundTripAsync(new Summary(new object[] { new View(3), new Stack<int>([1, 2]) }));
        Assert.Equal("[{\"twice\":6},[2,1]]", read.Data.ToString());
    }

    [Fact]
    public async Task A_computed_member_may_follow_what_a_converter_keeps()
    {
        var read = await RoundTripAsync(new Due(new DateTime(2027, 1, 4, 12, 0, 0)));
        Assert.Equal(new DateTime(2027, 1, 5), read.Reminder);
    }

    private static App Create<T>(Action<TrilhaBuilder<PurchasingDb>> handle)
        where T : notnull =>
        new(Store.Sqlite)
        {
            Purchasing = t => handle(t.Message<T>("a")),
            Register = services => services.AddTrilhaTesting(),
        };

    private static async Task DeliverAsync(App app, object message)
    {
        await app.Host.StartAsync();
        await app.Get<TrilhaOutbox>().InstallAsync();
        await app.SendAsync(message);
        await app.Tester.DeliverAsync();
        Assert.DoesNotContain(app.Log, line => line.StartsWith("Warning"));
    }

    private static async Task<T> RoundTripAsync<T>(T message)
        where T : notnull
    {
        Reader<T> reader = new();
        await using var app = Create<T>(t => t.Handle<T, Reader<T>>());
        app.Register += services => services.AddSingleton(reader);
        await DeliverAsync(app, message);
        return Assert.Single(reader.Messages);
    }

    private class Reader<T> : IMessageHandler<T>
    {
        public List<T> Messages { get; } = [];

        public Task HandleAsync(T message, MessageContext context, CancellationToken cancellationToken)
        {
            Messages.Add(message);
            return Task.CompletedTask;
        }
    }

    private sealed class FakeReader : Reader<Summary>;

    private sealed record Summary(object Data);

    private sealed class View(int number)
    {
        public int Twice => number * 2;
    }

    private sealed record Due([property: JsonConverter(typeof(Day))] DateTime On)
    {
        public DateTime Reminder => On.AddDays(1);
    }

    private sealed class Day : JsonConverter<DateTime>
    {
        public override DateTime Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            reader.GetDateTime();

        public override void Write(Utf8JsonWriter writer, DateTime value, JsonSerializerOptions options) =>
            writer.WriteStringValue(value.Date);
    }
}
