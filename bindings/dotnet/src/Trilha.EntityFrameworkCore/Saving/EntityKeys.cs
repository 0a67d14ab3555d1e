using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>Names an entity's aggregate by what the database stores, so that renaming a class changes no order.</summary>
internal static class EntityKeys
{
    private const int KeyLengthMax = 255;

    public static AggregateKey Of(PendingMessage message)
    {
        if (message.Source?.Entry.ToEntityEntry() is not { } entry)
            return message.Key!;
        // Add() gives an entity another entry than the one that it had while it was detached.
        if (entry.State == EntityState.Detached)
            entry = entry.Context.Entry(entry.Entity);
        var type = entry.Metadata;
        if (
            type.FindPrimaryKey()!.Properties.Any(part => entry.Property(part).IsTemporary)
            || (entry.State == EntityState.Detached && !entry.IsKeySet)
        )
        {
            throw new InvalidOperationException(
                $"This {type.ClrType.Name} has no key yet. Add it to the context and call Enqueue, which waits for the save."
            );
        }
        return Of(TrackedEntities.Unwrap(entry));
    }

    public static AggregateKey Of(IUpdateEntry entry)
    {
        var type = entry.EntityType;
        var key = string.Join(
            '/',
            type.FindPrimaryKey()!
                .Properties.Select(part =>
                    Format(
                        part.GetTypeMapping().Converter is { } converter
                            ? converter.ConvertToProvider(entry.GetCurrentValue(part))
                            : entry.GetCurrentValue(part)
                    )
                )
        );
        if (key.Length is 0 or > KeyLengthMax)
            key = Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(key)));
        return new(TypeOf(type), key);
    }

    public static string TypeOf(IEntityType type) =>
        type.GetRootType().GetTableName() ?? type.GetTableName() ?? type.GetViewName() ?? type.ShortName();

    // A new entity and the same one as it is read back must give the same text.
    private static string? Format(object? value) =>
        value switch
        {
            byte[] bytes => Convert.ToHexStringLower(bytes),
            decimal number => number.ToString("0.############################", CultureInfo.InvariantCulture),
            DateTime time => time.ToString("yyyy-MM-dd'T'HH:mm:ss.ffffff", CultureInfo.InvariantCulture),
            DateTimeOffset time => Format(time.UtcDateTime),
            DateOnly day => day.ToString("O", CultureInfo.InvariantCulture),
            _ => Convert.ToString(value, CultureInfo.InvariantCulture),
        };
}
