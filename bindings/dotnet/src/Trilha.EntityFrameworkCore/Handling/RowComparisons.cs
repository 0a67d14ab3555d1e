using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>Makes one context's UPDATE or DELETE fail if a value that it replaces has changed since a handler read it.</summary>
internal sealed class RowComparisons
{
    private readonly Dictionary<IUpdateEntry, Row> rows = [];

    // The commands of the running save. A full batch passes its last command on to the next one.
    private readonly Dictionary<IReadOnlyModificationCommand, Comparison> commands = [];
    private readonly Dictionary<IEntityType, IPropertyBase[]> documents = [];
    private int parameters;

    /// <summary>Whether the running save was given any condition.</summary>
    public bool HasConditions => commands.Values.Any(comparison => comparison.Originals.Count > 0);

    public void NoteQueried(IUpdateEntry entry) => rows[entry] = new();

    /// <summary>Call it after <see cref="NoteQueried"/>. EF Core keeps no original of a whole JSON document, so this records its structure.</summary>
    public void NoteDocuments(IUpdateEntry entry, TrackedEntities entities)
    {
        if (!entry.EntityType.IsMappedToJson())
        {
            foreach (var member in DocumentsOf(entry.EntityType))
                (rows[entry].Documents ??= [])[member] = MemberValues.Of(
                    member,
                    TrackedEntities.EntityOf(entry),
                    entry
                );
            return;
        }
        var ownership = entry.EntityType.FindOwnership()!;
        while (ownership.PrincipalEntityType.IsMappedToJson())
            ownership = ownership.PrincipalEntityType.FindOwnership()!;
        // Its key is that of the row, followed by its ordinal in each enclosing collection.
        object?[] key = [.. entry.EntityType.FindPrimaryKey()!.Properties.Select(entry.GetCurrentValue)];
        var length = ownership.Properties.Count;
        if (entities.Find(ownership.PrincipalKey, key[..length]) is { } owner)
            RowOf(owner)
                ?.Documents?.GetValueOrDefault(ownership.PrincipalToDependent!)
                ?.AddQueried(entry, key[length..]);
    }

    /// <summary>The application may refresh only their token and save again, so another condition could fail for ever.</summary>
    public void LeaveToApplication(IEnumerable<IUpdateEntry> conflicting)
    {
        foreach (var entry in conflicting)
            RowOf(entry)?.HasConflicted = true;
    }

    /// <summary>A handler that works through many rows clears its context to free them.</summary>
    public void ForgetRows() => rows.Clear();

    public void BeginSave() => commands.Clear();

    /// <summary>What the transaction has written is locked, and the database may have rounded it, so it is not compared again.</summary>
    public void Saved(TransactionSpan? span)
    {
        foreach (var (command, comparison) in commands)
        {
            foreach (var entry in command.Entries)
            {
                if (command.EntityState == EntityState.Added)
                    rows[entry] = new() { InsertedIn = span };
                // An owned value that is new in its owner's row.
                else if (comparison.IsComplete && entry.EntityType.IsOwned())
                    rows.TryAdd(entry, new());
            }
            foreach (var column in command.ColumnModifications)
            {
                if (column is { IsWrite: true, Entry: { } entry, Property: { } property })
                    RowOf(entry)?.WrittenIn[property] = span;
            }
            // The save has accepted new originals, and the row is locked.
            foreach (var (entry, member, _) in ReplacedDocuments(command).ToList())
                RowOf(entry)!.Documents!.Remove(member);
        }
        commands.Clear();
    }

    /// <summary>Adds the conditions. Returns false if the command also replaces a value that cannot be compared.</summary>
    public bool AddTo(IReadOnlyModificationCommand command, bool trustsOriginals)
    {
        if (commands.TryGetValue(command, out var comparison))
            return comparison.IsComplete;
        commands[command] = comparison = new();
        if (
            command.EntityState == EntityState.Added
            || command.Entries.Any(entry => IsIntact(RowOf(entry)?.InsertedIn))
        )
            return true;
        var tokens = command
            .ColumnModifications.Where(column => column is { IsCondition: true, Property.IsConcurrencyToken: true })
            .ToList();
        if (tokens.Exists(token => token.Property!.ValueGenerated.HasFlag(ValueGenerated.OnUpdate)))
            return true; // a row version covers every column
        if (tokens.Count > 0 && command.EntityState == EntityState.Deleted)
            return true; // the application has chosen what a delete compares
        comparison.IsExpected = tokens.Exists(token => token.IsWrite);
        if (comparison.IsExpected && command.Entries.Any(entry => RowOf(entry)?.HasConflicted == true))
            return true;
        var isComplete =
            trustsOriginals
            && command.StoreStoredProcedure is null
            && (
                command.EntityState == EntityState.Deleted
                    ? CompareRow(command, comparison)
                    : CompareWrites(command, comparison)
            );
        var isCovered = comparison.IsExpected && trustsOriginals;
        if (trustsOriginals && !isComplete && command.StoreStoredProcedure is null)
            comparison.Uncompared.AddRange(ReplacedDocuments(command));
        return comparison.IsComplete = isComplete || isCovered;
    }

    /// <summary>The columns that a command of the running save replaces without a condition, although their originals are known.</summary>
    public IReadOnlyList<UncomparedMember> UncomparedOf(IReadOnlyModificationCommand command) =>
        commands.GetValueOrDefault(command) is { IsComplete: false } comparison ? comparison.Uncompared : [];

    /// <summary>The comparison of the running save that these entries failed, if it added any condition.</summary>
    public Comparison? Find(IReadOnlyList<IUpdateEntry> failed) =>
        commands
            .Where(each => each.Value.Originals.Count > 0 && each.Key.Entries.Any(failed.Contains))
            .Select(each => each.Value)
            .Aggregate(
                (Comparison?)null,
                // An entity can span tables, and its conflict does not say which one has failed.
                (all, each) =>
                    new()
                    {
                        Originals = [.. all?.Originals ?? [], .. each.Originals],
                        IsExpected = each.IsExpected && all?.IsExpected != false,
                    }
            );

    /// <summary>A replaced owned value is an added entry, whose originals are in the deleted one.</summary>
    public static IUpdateEntry ReadAs(IUpdateEntry entry) =>
        entry is { EntityState: EntityState.Added, SharedIdentityEntry: { } replaced } ? replaced : entry;

    private static bool IsIntact(TransactionSpan? span) => span?.Outcome == SpanOutcome.Intact;

    private Row? RowOf(IUpdateEntry entry) => rows.GetValueOrDefault(ReadAs(entry));

    private IPropertyBase[] DocumentsOf(IEntityType type) =>
        documents.TryGetValue(type, out var known) ? known : documents[type] = [.. MemberValues.DocumentsOf(type)];

    private IEnumerable<UncomparedMember> ReplacedDocuments(IReadOnlyModificationCommand command) =>
        from entry in command.Entries
        from document in RowOf(entry)?.Documents?.AsEnumerable() ?? []
        let name = MemberValues.ColumnOf(document.Key)
        where
            command.EntityState == EntityState.Deleted
                ? command.Table?.FindColumn(name) is not null
                : command.ColumnModifications.Any(column => column.IsWrite && column.ColumnName == name)
        select new UncomparedMember(ReadAs(entry), document.Key, document.Value);

    // Always returns false, since the command gets no condition for this property.
    private bool LeaveUncompared(IUpdateEntry entry, IProperty property, Comparison comparison)
    {
        var read = ReadAs(entry);
        if (
            RowOf(entry) is { InsertedIn: null } row
            && !row.WrittenIn.ContainsKey(property)
            && ComparableColumns.TryGetOriginal(read, property, out var original)
            && (read == entry || !ComparableColumns.MayHaveLostOriginal(read, entry, property))
        )
            comparison.Uncompared.Add(new(read, property, MemberValues.OfProperty(property, original)));
        return false;
    }

    private bool CompareWrites(IReadOnlyModificationCommand command, Comparison comparison)
    {
        var isComplete = true;
        foreach (var column in command.ColumnModifications.Where(each => each.IsWrite && !each.IsCondition).ToList())
        {
            // A part of a JSON column has no entry.
            if (column is not { Entry: { } entry, Property: { } property, TypeMapping: { } mapping })
                isComplete = false;
            else if (RowOf(entry) is not { } row)
                isComplete &= ExpectAbsence(command, column, comparison);
            else if (row.WrittenIn.TryGetValue(property, out var span))
                isComplete &= IsIntact(span);
            else if (
                row.InsertedIn is null
                && ComparableColumns.CanCompare(ReadAs(entry), property, mapping)
                && !ComparableColumns.MayHaveLostOriginal(ReadAs(entry), entry, property)
            )
            {
                column.IsCondition = true;
                comparison.Originals.Add((ReadAs(entry), property));
            }
            else
                isComplete = LeaveUncompared(entry, property, comparison);
        }
        return isComplete;
    }

    // An optional owned value that the queried row lacked.
    private bool ExpectAbsence(IReadOnlyModificationCommand command, IColumnModification column, Comparison comparison)
    {
        if (
            column.Entry is not { EntityState: EntityState.Added, SharedIdentityEntry: null }
            || column.IsNullable != true
            || command.Entries.FirstOrDefault(rows.ContainsKey) is not { } owner
        )
            return false;
        ((INonTrackedModificationCommand)command).AddColumnModification(
            new(
                column.ColumnName,
                null,
                null,
                column.Property,
                column.ColumnType,
                column.TypeMapping,
                read: false,
                write: false,
                key: false,
                condition: true,
                sensitiveLoggingEnabled: false
            )
        );
        comparison.Originals.Add((owner, owner.EntityType.FindPrimaryKey()!.Properties[0]));
        return true;
    }

    // A delete replaces every value of its row.
    private bool CompareRow(IReadOnlyModificationCommand command, Comparison comparison)
    {
        var isComplete = true;
        foreach (var column in command.Table!.Columns)
        {
            if (command.ColumnModifications.Any(each => each.ColumnName == column.Name))
                continue;
            isComplete &= column.PropertyMappings.Count > 0; // none for a JSON column
            foreach (var mapping in column.PropertyMappings)
            {
                var property = mapping.Property;
                var holder = property.DeclaringType.ContainingEntityType;
                if (
                    property.ValueGenerated.HasFlag(ValueGenerated.OnUpdate)
                    || command.Entries.FirstOrDefault(each => holder.IsAssignableFrom(each.EntityType)) is not { } entry
                )
                    continue;
                if (
                    RowOf(entry) is not { InsertedIn: null } row
                    || !ComparableColumns.CanCompare(entry, property, mapping.TypeMapping)
                )
                    isComplete = LeaveUncompared(entry, property, comparison);
                else if (row.WrittenIn.TryGetValue(property, out var span))
                    isComplete &= IsIntact(span);
                else
                {
                    ((INonTrackedModificationCommand)command).AddColumnModification(
                        new(
                            entry,
                            property,
                            column,
                            () => $"original{parameters++}",
                            mapping.TypeMapping,
                            valueIsRead: false,
                            valueIsWrite: false,
                            columnIsKey: false,
                            columnIsCondition: true,
                            sensitiveLoggingEnabled: false
                        )
                    );
                    comparison.Originals.Add((entry, property));
                }
                break;
            }
        }
        return isComplete;
    }

    /// <summary>The conditions that one command was given.</summary>
    internal sealed class Comparison
    {
        public List<(IUpdateEntry Entry, IProperty Property)> Originals { get; init; } = [];

        public List<UncomparedMember> Uncompared => field ??= [];

        public bool IsComplete { get; set; } = true;

        /// <summary>The command advances a concurrency token, so the application expects conflicts, and may resolve them.</summary>
        public bool IsExpected { get; set; }
    }

    /// <summary>An entity that the handler has queried or inserted.</summary>
    private sealed class Row
    {
        public TransactionSpan? InsertedIn { get; init; }

        public bool HasConflicted { get; set; }

        /// <summary>Its JSON columns as they were read, until a save writes them.</summary>
        public Dictionary<IPropertyBase, MemberValues>? Documents { get; set; }

        public Dictionary<IProperty, TransactionSpan?> WrittenIn => field ??= [];
    }
}
