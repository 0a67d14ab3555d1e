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
    bool NamesClass,
    string? Like
)
{
    public static Declared[] OfThisBuild { get; set; } = [];

    /// <summary>If two features have the class, the one that borrows it has destinations that begin with its name.</summary>
    public static string FeatureOf(Type handler, string destination) =>
        OfThisBuild
            .Where(each => each.Class == handler)
            .OrderBy(each =>
                each.Like is null ? 1
                : destination.StartsWith(each.Feature) ? 0
                : 2
            )
            .First()
            .Feature;

    private Type Message => Type == "order.placed" ? typeof(OrderPlaced) : typeof(OrderPaid);
    private Type Class => ClassOf(Like ?? Feature, Refactored);

    public void AddTo(TrilhaBuilder<ShopDb> trilha)
    {
        typeof(Declared)
            .GetMethod(nameof(Add))!
            .MakeGenericMethod(Message, Class)
            .Invoke(this, BindingFlags.DoNotWrapExceptions, null, [trilha], null);
    }

    private Type ClassOf(string feature, bool refactored) =>
        System
            .Type.GetType($"{feature}{(refactored ? "Handler" : "")}`1", true, ignoreCase: true)!
            .MakeGenericType(Message);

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
            renamedFrom: NamesClass ? $"{ClassOf(Refactored ? Like ?? Feature : Feature, false)}" : null
        );
    }
}

abstract class Feature<T>(ShopDb db) : IMessageHandler<T>
    where T : OrderMessage
{
    public async Task HandleAsync(T message, MessageContext context, CancellationToken cancellationToken)
    {
        if (File.Exists(message.Work.Jam))
            throw new InvalidOperationException("jammed");
        await Task.Delay(Random.Shared.Next(message.Work.WorkMs), cancellationToken);
        var feature = Declared.FeatureOf(GetType(), context.Destination);
        db.Add(new Effect(0, feature, message.Work.Number, $"{context.MessageId}"));
    }
}

sealed class Ledger<T>(ShopDb db) : Feature<T>(db)
    where T : OrderMessage;

sealed class LedgerHandler<T>(ShopDb db) : Feature<T>(db)
    where T : OrderMessage;

sealed class Stock<T>(ShopDb db) : Feature<T>(db)
    where T : OrderMessage;

sealed class StockHandler<T>(ShopDb db) : Feature<T>(db)
    where T : OrderMessage;

sealed class Mail<T>(ShopDb db) : Feature<T>(db)
    where T : OrderMessage;

sealed class MailHandler<T>(ShopDb db) : Feature<T>(db)
    where T : OrderMessage;

sealed class Points<T>(ShopDb db) : Feature<T>(db)
    where T : OrderMessage;

sealed class PointsHandler<T>(ShopDb db) : Feature<T>(db)
    where T : OrderMessage;

sealed class Search<T>(ShopDb db) : Feature<T>(db)
    where T : OrderMessage;

sealed class SearchHandler<T>(ShopDb db) : Feature<T>(db)
    where T : OrderMessage;

sealed class Tax<T>(ShopDb db) : Feature<T>(db)
    where T : OrderMessage;

sealed class TaxHandler<T>(ShopDb db) : Feature<T>(db)
    where T : OrderMessage;
