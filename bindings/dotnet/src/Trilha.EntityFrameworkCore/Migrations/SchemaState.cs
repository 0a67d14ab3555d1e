using System.Diagnostics.CodeAnalysis;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata.Builders;
using Microsoft.EntityFrameworkCore.Metadata.Conventions;
using Microsoft.EntityFrameworkCore.Metadata.Conventions.Infrastructure;
using Microsoft.EntityFrameworkCore.Migrations;

namespace Trilha;

/// <summary>What a module needs in its database. A model holds it as annotations, so it is also in the migrations' snapshot.</summary>
/// <remarks>Each release is the last one that changed that schema, so other updates need no migration. The audit trail's is null without one.</remarks>
internal sealed record SchemaState(string Schema, string Release, string? AuditRelease, IReadOnlyList<Route> Routes)
{
    // One annotation for each message, so that snapshots merge line by line.
    private const string SchemaName = "Trilha:Schema",
        ReleaseName = "Trilha:Release",
        AuditName = "Trilha:Audit",
        AuditReleaseName = "Trilha:AuditRelease",
        RoutePrefix = "Trilha:Route:";

    public IEnumerable<(string Name, string Value)> Annotations =>
        [
            (SchemaName, Schema),
            (ReleaseName, Release),
            .. AuditRelease is not null
                ? new[] { (AuditName, OutboxSchema.Log), (AuditReleaseName, AuditRelease) }
                : [],
            .. Routes
                .GroupBy(route => route.Message, route => route.Destination)
                .Select(group => (RoutePrefix + group.Key, string.Join(',', group.Order(StringComparer.Ordinal)))),
        ];

    public static SchemaState Of(ModuleDefinition module) =>
        new(
            module.Schema,
            OutboxSchema.LastChange(module.Schema, OutboxSchema.CurrentRelease),
            module.InstallsAudit ? OutboxSchema.LastChange(OutboxSchema.Log, OutboxSchema.CurrentRelease) : null,
            [.. module.Routes]
        );

    public static SchemaState? Of(IReadOnlyAnnotatable? model) =>
        model?[SchemaName] is string schema
            ? new(
                schema,
                (string)model[ReleaseName]!,
                // A snapshot of 0.5.0 has one release for both.
                model[AuditName] is null
                    ? null
                    : (string?)(model[AuditReleaseName] ?? model[ReleaseName]),
                [
                    .. model
                        .GetAnnotations()
                        .Where(annotation => annotation.Name.StartsWith(RoutePrefix, StringComparison.Ordinal))
                        .SelectMany(
                            annotation => ((string)annotation.Value!).Split(','),
                            (annotation, destination) => new Route(annotation.Name[RoutePrefix.Length..], destination)
                        ),
                ]
            )
            : null;

    /// <summary>Whether a schema must be installed or upgraded. Null stands for no schema.</summary>
    public static bool IsNewer([NotNullWhen(true)] string? wanted, string? present) =>
        wanted is not null && (present is null || Version.Parse(wanted) > Version.Parse(present));

    /// <summary>Describes the first thing that the other state lacks.</summary>
    public string? MissingFrom(SchemaState? other)
    {
        if (other?.Schema != Schema)
            return $"Trilha's schema {Schema}";
        if (IsNewer(Release, other.Release))
            return $"the upgrade of Trilha's schema from {other.Release} to {Release}";
        return Routes
            .Except(other.Routes)
            .Select(route => $"the route of {route}")
            .FirstOrDefault(
                IsNewer(AuditRelease, other.AuditRelease) ? $"the audit trail of release {AuditRelease}" : null
            );
    }
}

/// <summary>Annotates the model. A convention composes with other libraries, many of which replace the model customizer.</summary>
internal sealed class SchemaConvention(IDbContextOptions options) : IConventionSetPlugin, IModelFinalizingConvention
{
    public ConventionSet ModifyConventions(ConventionSet conventionSet)
    {
        conventionSet.Add(this);
        return conventionSet;
    }

    public void ProcessModelFinalizing(
        IConventionModelBuilder modelBuilder,
        IConventionContext<IConventionModelBuilder> context
    )
    {
        // EF Core builds the model of its history table with the same conventions.
        var isHistory =
            modelBuilder.Metadata.GetEntityTypes().ToList() is [var only] && only.ClrType == typeof(HistoryRow);
        if (isHistory || options.FindExtension<TrilhaOptionsExtension>() is not { } extension)
            return;
        foreach (var (name, value) in SchemaState.Of(extension.Module).Annotations)
            modelBuilder.HasAnnotation(name, value);
    }
}

/// <summary>Keeps hosts that give one context different routes from sharing its design-time model.</summary>
internal sealed class SchemaCacheKeyFactory(IModelCacheKeyFactory inner) : IModelCacheKeyFactory
{
    public object Create(DbContext context, bool designTime) =>
        designTime && context.GetService<ContextLink>().Module is { } module
            ? (inner.Create(context, designTime), string.Join('\n', SchemaState.Of(module).Annotations))
            : inner.Create(context, designTime);
}
