using MediatR;

namespace Trilha.Tests;

[Trait("Platform", "Linux")]
public class AdoptionPageTests
{
    [Theory, EveryCase]
    public async Task The_page_has_the_number_of_tables(Store store)
    {
        await using App app = new(store) { Register = services => services.AddTrilhaTesting() };
        var count = (await app.Tester.GetTablesAsync()).Count(table =>
            (table.Schema ?? table.Name).StartsWith("outbox_budget")
        );
        Assert.Contains(
            $"adds about {Math.Round(count / 10.0) * 10} tables",
            File.ReadAllText(TestDatabase.Folder("Root") + "docs/guide/dotnet-adoption.md")
        );
    }

    [Fact]
    public async Task A_publish_after_the_save_reaches_an_unchanged_MediatR_handler_from_a_managed_transaction()
    {
        await using App app = new(Store.Sqlite)
        {
            Purchasing = t => t.Message<Placed>("order.placed", to: "budget"),
            Budget = t => t.Handle<Placed, Guide.Forward<Placed>>(),
            Register = services =>
                services
                    .AddTrilhaTesting()
                    .AddScoped<IPublisher, Mediator>()
                    .AddScoped<INotificationHandler<Placed>, Existing>(),
        };
        await app.Get<TrilhaOutbox>().InstallAsync();
        var db = app.Db();
        await db.ExecuteInTransactionAsync(async _ =>
        {
            Order order = new();
            await db.Save(order);
            db.Enqueue(new Placed(order.Id), order);
        });
        await app.Tester.DeliverAsync();
        Assert.Equal(["order 1"], app.Reservations);
    }

    public sealed record Placed(int Order) : INotification;

    private sealed class Existing(BudgetDb db) : INotificationHandler<Placed>
    {
        public Task Handle(Placed notification, CancellationToken cancellationToken) =>
            db.Save(new Reservation { Note = $"order {notification.Order}" });
    }
}
