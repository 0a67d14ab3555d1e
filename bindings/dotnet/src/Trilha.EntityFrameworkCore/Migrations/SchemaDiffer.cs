using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Migrations;
using Microsoft.EntityFrameworkCore.Migrations.Operations;

namespace Trilha;

/// <summary>Adds the outbox's installation, upgrades and routes to the differences of two models. It never removes an outbox, a message or the audit trail.</summary>
internal sealed class SchemaDiffer(IMigrationsModelDiffer inner, ContextLink link) : IMigrationsModelDiffer
{
    private readonly ContextLink link = link.Decorating<IMigrationsModelDiffer>();

    public bool HasDifferences(IRelationalModel? source, IRelationalModel? target) =>
        inner.HasDifferences(source, target) || Compare(source, target).Count > 0;

    // Trilha's come first: an upgrade must not wait for its locks while the migration holds the application's.
    public IReadOnlyList<MigrationOperation> GetDifferences(IRelationalModel? source, IRelationalModel? target)
    {
        // EF Core also asks for the migration that goes down.
        if (
            link.Module is { NamesSchema: false } module
            && SchemaState.Of(source?.Model) is { } before
            && SchemaState.Of(target?.Model) is { } after
            && before.Schema != after.Schema
            && after.Schema == module.Schema
        )
            throw NewOutbox(module, before.Schema);
        return [.. Compare(source, target), .. inner.GetDifferences(source, target)];
    }

    private static InvalidOperationException NewOutbox(ModuleDefinition module, string former) =>
        new(
            $"This migration would replace the outbox {former} of the module \"{module.Name}\" with a new one, {module.Schema}, and leave its messages and inbox rows behind. "
                + $"If you renamed the module, call t.RenamedFrom with its former name. To keep that outbox otherwise, call t.UseSchema(\"{former}\"), or UseSharedSchema as before. "
                + $"For a new outbox, call t.UseSchema(\"{module.Schema}\"), wait until no message from or to the module is undelivered or delayed, and stop every replica before you deploy."
        );

    private List<MigrationOperation> Compare(IRelationalModel? source, IRelationalModel? target)
    {
        var (before, after) = (SchemaState.Of(source?.Model), SchemaState.Of(target?.Model));
        var kept = before?.Schema == after?.Schema ? before : null;
        MigrationBuilder builder = new(link.Context.Database.ProviderName);
        if (after is not null)
        {
            if (SchemaState.IsNewer(after.Release, kept?.Release))
                builder.InstallTrilha(after.Schema, after.Release, kept?.Release);
            if (SchemaState.IsNewer(after.AuditRelease, before?.AuditRelease))
                builder.InstallTrilhaAudit(after.AuditRelease, before?.AuditRelease);
            foreach (var route in after.Routes.Except(kept?.Routes ?? []))
                builder.AddTrilhaRoute(after.Schema, route.Message, route.Destination);
        }
        foreach (var route in before?.Routes.Except(kept is null ? [] : after!.Routes) ?? [])
            builder.RemoveTrilhaRoute(before!.Schema, route.Message, route.Destination);
        return builder.Operations;
    }
}
