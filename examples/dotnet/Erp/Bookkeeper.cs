using System.Text.Json.Serialization;

namespace Erp;

internal sealed record Order(Guid OrderId, int Version, string Supplier, long Amount);

/// <summary>The body that <c>MapTrilhaReceipts</c> takes.</summary>
internal sealed record Report(
    [property: JsonPropertyName("message_id")] Guid MessageId,
    int Revision,
    string Fact,
    [property: JsonPropertyName("operation_id")] string OperationId
);

internal sealed record Booking(Order Order, Report Report);

internal sealed record Supplier(string Id);

internal sealed record BookEntry(int Id, string TenantId, string Text);

internal sealed class ErpDb(DbContextOptions<ErpDb> options) : DbContext(options)
{
    public DbSet<BookEntry> Books => Set<BookEntry>();

    protected override void OnModelCreating(ModelBuilder modelBuilder) =>
        modelBuilder.Entity<Supplier>().HasData(new Supplier("paper-mill"));
}

internal sealed class Bookkeeper(ErpDb db) : IMessageHandler<Order>, IMessageHandler<Booking>
{
    public async Task HandleAsync(Order message, MessageContext context, CancellationToken cancellationToken)
    {
        if (await db.FindAsync<Supplier>([message.Supplier], cancellationToken) is null)
            throw new MessageRejectedException("The supplier is not registered.");
        Report received = new(context.MessageId, context.Revision, "Received", $"{message.OrderId}/{message.Version}");
        db.Enqueue(received, context.Aggregate);
        db.Enqueue(new Booking(message, received), context.Aggregate);
    }

    public async Task HandleAsync(Booking message, MessageContext context, CancellationToken cancellationToken)
    {
        await db.AddAsync(
            new BookEntry(0, context.TenantId, $"version {message.Order.Version} for {message.Order.Amount}"),
            cancellationToken
        );
        db.Enqueue(message.Report with { Fact = "Applied" }, context.Aggregate);
    }
}
