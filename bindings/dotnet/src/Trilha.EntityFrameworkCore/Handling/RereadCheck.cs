using System.Data.Common;
using System.Linq.Expressions;
using System.Text;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Query;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>A column of a queried entity that a save replaces, and that SQL cannot compare.</summary>
internal sealed record UncomparedMember(IUpdateEntry Entry, IPropertyBase Member, MemberValues Originals);

/// <summary>Locks the rows of one batch, reads them again, and compares in .NET the columns that SQL cannot compare.</summary>
/// <remarks>It serves the calls that stay at READ COMMITTED because of a lock, which may have nothing to do with these rows.</remarks>
internal sealed class RereadCheck(ContextLink link, Delivery delivery, Session session)
{
    /// <summary>Call it just before the commands run. It ends the call with a conflict if a value has changed since the handler read it.</summary>
    public async Task RunAsync(IReadOnlyList<IReadOnlyModificationCommand> commands)
    {
        var tablesInBatch = commands.SelectMany(each => each.Entries).CountBy(each => each).ToDictionary();
        var members = commands
            .SelectMany(link.Comparisons.UncomparedOf)
            .Where(each => !MayBeHalfDeleted(each, tablesInBatch.GetValueOrDefault(each.Entry)))
            .ToList();
        if (members.Count == 0)
            return;
        await LockAsync(commands).ConfigureAwait(false);
        // By the declaring type, because an earlier batch may have deleted the row of a derived type's table.
        foreach (var group in members.GroupBy(each => each.Member.DeclaringType.ContainingEntityType))
        {
            var first = await ReadAsync(group).ConfigureAwait(false);
            if (!first.Any(each => each.Key.Originals.DiffersFrom(each.Value, each.Value)))
                continue;
            // The rows are locked, so a value that changes again comes from the application, as from a Guid.NewGuid() initializer.
            var second = await ReadAsync(group).ConfigureAwait(false);
            var changed = group.FirstOrDefault(each =>
                first.TryGetValue(each, out var read)
                && second.TryGetValue(each, out var witness)
                && each.Originals.DiffersFrom(read, witness)
            );
            if (changed is not null)
                throw Conflict(changed, first[changed], second[changed]);
        }
    }

    // A query cannot create an abstract base whose derived row an earlier batch has deleted.
    private static bool MayBeHalfDeleted(UncomparedMember column, int tablesInBatch) =>
        column.Entry.EntityState == EntityState.Deleted
        && column.Member.DeclaringType.ContainingEntityType.IsAbstract()
        && tablesInBatch < column.Entry.EntityType.GetTableMappings().Count();

    private static bool IsOwnedTable(INavigation navigation) =>
        navigation is { IsCollection: true, ForeignKey.IsOwnership: true }
        && !navigation.TargetEntityType.IsMappedToJson();

    private static MethodCallExpression ValueOf(Expression row, IProperty property) =>
        Expression.Call(typeof(EF), nameof(EF.Property), [property.ClrType], row, Expression.Constant(property.Name));

    private static MethodCallExpression IsAmong(Expression row, IProperty property, IEnumerable<object?> values)
    {
        var distinct = values.Distinct().ToArray();
        var typed = Array.CreateInstance(property.ClrType, distinct.Length);
        distinct.CopyTo(typed, 0);
        // EF Core makes a parameter of a captured variable, and so compiles the query only once.
        Expression<Func<object>> captured = () => typed;
        var parameter = Expression.Convert(captured.Body, typed.GetType());
        return Expression.Call(
            typeof(Enumerable),
            nameof(Enumerable.Contains),
            [property.ClrType],
            parameter,
            ValueOf(row, property)
        );
    }

    private DbUpdateConcurrencyException Conflict(UncomparedMember changed, MemberValues read, MemberValues witness)
    {
        var (entry, member, originals) = changed;
        DbUpdateConcurrencyException conflict = new(
            $"{entry.EntityType.DisplayName()}.{member.Name} has changed in the database since the handler read it.",
            [entry]
        );
        delivery.NoteConflict(conflict, delivery.Guard.Identify(HashOf(originals), HashOf(read)), isExpected: false);
        return conflict;

        int HashOf(MemberValues values)
        {
            HashCode hash = new();
            hash.Add(member);
            foreach (var property in entry.EntityType.FindPrimaryKey()!.Properties)
                ComparableColumns.AddOriginal(ref hash, entry, property);
            values.AddTo(ref hash, read, witness);
            return hash.ToHashCode();
        }
    }

    // The batch's other rows are locked too, and all in its order, or this could deadlock with a request that saves the same rows.
    private async Task LockAsync(IReadOnlyList<IReadOnlyModificationCommand> commands)
    {
        var names = link.Context.GetService<ISqlGenerationHelper>();
        using var locking = session.CreateCommand("", []);
        StringBuilder sql = new();
        foreach (
            var command in commands.Where(each =>
                each is { StoreStoredProcedure: null, EntityState: not EntityState.Added }
            )
        )
        {
            var isUpdate = command.EntityState == EntityState.Modified;
            sql.Append("SELECT 1 FROM ")
                .Append(names.DelimitIdentifier(command.TableName, command.Schema))
                .Append(" WHERE ")
                .AppendJoin(" AND ", command.ColumnModifications.Where(column => column.IsKey).Select(Condition))
                .Append(isUpdate ? " FOR NO KEY UPDATE;" : " FOR UPDATE;");
        }
        locking.CommandText = sql.ToString();
        delivery.Guard.HasLockedWrittenRows = true;
        try
        {
            await session.QueryAsync(locking).ConfigureAwait(false);
        }
        // A login that may delete but not update, or a view whose rows cannot be locked. The error has aborted the save.
        catch (Exception error)
            when (error.GetBaseException() is DbException { SqlState: "42501" or "0A000" or "42809" })
        {
            DbUpdateConcurrencyException conflict = new(
                "The rows of this save cannot be locked, so the handler runs again."
            );
            delivery.Guard.CannotLockRows = true;
            delivery.Repeat(conflict);
            throw conflict;
        }
        // As EF Core reports a deadlock or a lock timeout of the write itself.
        catch (DbException error)
        {
            throw new DbUpdateException("The rows of this save could not be locked. See the inner exception.", error);
        }

        string Condition(IColumnModification key)
        {
            var name = $"@p{locking.Parameters.Count}";
            locking.Parameters.Add(key.TypeMapping!.CreateParameter(locking, name, key.OriginalValue));
            return $"{names.DelimitIdentifier(key.ColumnName)} = {name}";
        }
    }

    // It loads whole entities, so that constructors and interceptors treat the values as in the handler's read. A deleted row is left to the write.
    private async Task<Dictionary<UncomparedMember, MemberValues>> ReadAsync(
        IGrouping<IEntityType, UncomparedMember> members
    )
    {
        var (key, byEntry) = (members.Key.FindPrimaryKey()!, members.ToLookup(each => each.Entry));
        var shadows = members.Select(each => each.Member).OfType<IProperty>().Where(each => each.IsShadowProperty());
        List<IProperty> selected = [.. key.Properties.Union(shadows)];
        var provider = link.Context.GetService<IAsyncQueryProvider>();
        var row = Expression.Parameter(typeof(object), "row");
        // A composite key may match further rows, which no member asks for.
        var filter = key
            .Properties.Select(
                Expression (part) => IsAmong(row, part, byEntry.Select(each => each.Key.GetCurrentValue(part)))
            )
            .Aggregate(Expression.AndAlso);
        var columns = selected.Select(Expression (each) => Expression.Convert(ValueOf(row, each), typeof(object)));
        var query = provider
            .CreateQuery<object>(new EntityQueryRootExpression(provider, members.Key))
            .AsNoTracking()
            .IgnoreQueryFilters()
            .IgnoreAutoIncludes()
            .Where(Expression.Lambda<Func<object, bool>>(filter, row))
            .Select(
                Expression.Lambda<Func<object, object[]>>(
                    Expression.NewArrayInit(typeof(object), [.. columns, row]),
                    row
                )
            );
        // Joining two owned tables would multiply their rows.
        query = members.Key.GetNavigations().Count(IsOwnedTable) > 1 ? query.AsSplitQuery() : query.AsSingleQuery();
        Dictionary<UncomparedMember, MemberValues> found = [];
        link.IsRereading = true;
        try
        {
            foreach (
                var values in session.Async
                    ? await query.ToListAsync(session.CancellationToken).ConfigureAwait(false)
                    : [.. query]
            )
            {
                if (link.Pending!.Entities.Find(key, values[..key.Properties.Count]) is not { } entry)
                    continue;
                foreach (var each in byEntry[RowComparisons.ReadAs(entry)])
                {
                    found[each] =
                        each.Member is IProperty property && property.IsShadowProperty()
                            ? MemberValues.OfProperty(property, values[selected.IndexOf(property)])
                            : MemberValues.Of(each.Member, values[^1]);
                }
            }
        }
        finally
        {
            link.IsRereading = false;
        }
        return found;
    }
}
