// The module's messages, handlers and context.
using System.Reflection;
using Microsoft.EntityFrameworkCore;
using Trilha;

sealed record Work(string Order, int Number, int WorkMs, string Jam);

abstract record OrderMessage(Work Work);

sealed record OrderPlaced(Work Work) : OrderMessage(Work);

sealed record OrderPaid(Work Work) : OrderMessage(Work);

sealed record Effect(long Id, string Feature, int Number, string MessageId);

sealed class ShopDb(DbContextOptions<ShopDb> options) : DbContext(options)
{
    protected override void OnModelCreating(ModelBuilder modelBuilder)
    {
        var effect = modelBuilder.Entity<Effect>().ToTable("effects", table => table.ExcludeFromMigrations());
        effect.Property(each => each.Id).HasColumnName("id");
        effect.Property(each => each.Feature).HasColumnName("feature");
        effect.Property(each => each.Number).HasColumnName("number");
        effect.Property(each => each.MessageId).HasColumnName("message_id");
    }
}

/// <summary>The lines that a build has for one handler.</summary>
sealed record Declared(
    string Feature,
    string Type,
    string Name,
    string? Formerly,
    bool Retired,
    bool FromStart,
    bool Refactored,
    bool NamesClass
)
{
    public void AddTo(TrilhaBuilder<ShopDb> trilha)
    {
        var message = Type == "order.placed" ? typeof(OrderPlaced) : typeof(OrderPaid);
        typeof(Declared)
            .GetMethod(nameof(Add))!
            .MakeGenericMethod(message, ClassOf(message, Refactored))
            .Invoke(this, BindingFlags.DoNotWrapExceptions, null, [trilha], null);
    }

    private Type ClassOf(Type message, bool refactored) =>
        System
            .Type.GetType($"{Feature}{(refactored ? "Handler" : "")}`1", true, ignoreCase: true)!
            .MakeGenericType(message);

    // A retired handler has no route, and so names its message itself.
    public void Add<TMessage, THandler>(TrilhaBuilder<ShopDb> trilha)
        where TMessage : notnull
        where THandler : class, IMessageHandler<TMessage>
    {
        if (!Retired)
            trilha.Message<TMessage>(Type, to: Name);
        trilha.HandleAt<TMessage, THandler>(
            Name,
            Retired ? Type : null,
            movingFrom: Formerly,
            from: FromStart && !Retired ? DateTimeOffset.MinValue : null,
            retired: Retired,
            renamedFrom: NamesClass ? $"{ClassOf(typeof(TMessage), false)}" : null
        );
    }
}

abstract class Feature<T>(ShopDb db, string name) : IMessageHandler<T>
    where T : OrderMessage
{
    public async Task HandleAsync(T message, MessageContext context, CancellationToken cancellationToken)
    {
        if (File.Exists(message.Work.Jam))
            throw new InvalidOperationException("jammed");
        await Task.Delay(Random.Shared.Next(message.Work.WorkMs), cancellationToken);
        db.Add(new Effect(0, name, message.Work.Number, $"{context.MessageId}"));
    }
}

sealed class Ledger<T>(ShopDb db) : Feature<T>(db, "ledger")
    where T : OrderMessage;

sealed class LedgerHandler<T>(ShopDb db) : Feature<T>(db, "ledger")
    where T : OrderMessage;

sealed class Stock<T>(ShopDb db) : Feature<T>(db, "stock")
    where T : OrderMessage;

sealed class StockHandler<T>(ShopDb db) : Feature<T>(db, "stock")
    where T : OrderMessage;

sealed class Mail<T>(ShopDb db) : Feature<T>(db, "mail")
    where T : OrderMessage;

sealed class MailHandler<T>(ShopDb db) : Feature<T>(db, "mail")
    where T : OrderMessage;

sealed class Points<T>(ShopDb db) : Feature<T>(db, "points")
    where T : OrderMessage;

sealed class PointsHandler<T>(ShopDb db) : Feature<T>(db, "points")
    where T : OrderMessage;

sealed class Search<T>(ShopDb db) : Feature<T>(db, "search")
    where T : OrderMessage;

sealed class SearchHandler<T>(ShopDb db) : Feature<T>(db, "search")
    where T : OrderMessage;

sealed class Tax<T>(ShopDb db) : Feature<T>(db, "tax")
    where T : OrderMessage;

sealed class TaxHandler<T>(ShopDb db) : Feature<T>(db, "tax")
    where T : OrderMessage;
