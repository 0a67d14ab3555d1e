using System.Data;

namespace Trilha;

/// <summary>The isolation levels that handlers name, and the errors that ask for one.</summary>
internal static class HandlerLevels
{
    public const string Code = "ISOLATION_LEVEL_REQUIRED";

    /// <summary>Unspecified unless all name the same. They can differ only where an outbox has merged destinations that this build keeps apart.</summary>
    public static IsolationLevel NamedBy(IEnumerable<Subscription> sharing, ModuleDefinition module) =>
        sharing.Select(each => Of(each.Handler, module)).Distinct().ToList() is [var only]
            ? only
            : module.IsolationLevel;

    public static bool IsRefusal(Exception? error) => error is TrilhaException { Code: Code };

    /// <param name="handlers">Those that share the transaction.</param>
    /// <param name="cause">What they do, such as "takes a lock".</param>
    public static TrilhaException Refusal(IReadOnlyList<HandlerDefinition> handlers, string cause) =>
        new(
            Code,
            $"{NamesOf(handlers)} {cause}, so it must name its isolation level. {ReadCommittedAdvice(handlers)} "
                + "If it takes no lock, and needs nothing that was committed after its first statement, name IsolationLevel.RepeatableRead instead."
        );

    /// <summary>A refusal that naming REPEATABLE READ would not cure.</summary>
    public static TrilhaException NeedsReadCommitted(
        IReadOnlyList<HandlerDefinition> handlers,
        string cause,
        string alternative
    ) =>
        new(
            Code,
            $"{NamesOf(handlers)} {cause}, so it must name READ COMMITTED. {ReadCommittedAdvice(handlers)} Or {alternative}."
        );

    /// <summary>Stops the start of a module on PostgreSQL whose handlers' SQL Trilha cannot see.</summary>
    public static void RequireNamed(ModuleDefinition module, string because)
    {
        if (module.Handlers.Find(each => Of(each, module) == IsolationLevel.Unspecified) is { } unnamed)
            throw Refusal([unnamed], $"runs SQL that Trilha cannot see, because {because}");
    }

    public static void RequireAgreement(IEnumerable<Subscription> ofDestination, ModuleDefinition module)
    {
        foreach (
            var sharing in ofDestination.GroupBy(each => (each.Message.Name, each.Message.Major), each => each.Handler)
        )
        {
            if (sharing.DistinctBy(each => Of(each, module)).ToList() is [var first, var second, ..])
            {
                throw new InvalidOperationException(
                    $"{CallOf(first)} and {CallOf(second)} share a transaction, so they need the same isolationLevel. "
                        + "At ReadCommitted, each must lock the rows that it reads and then updates, or updates are lost. "
                        + $"To let them differ, move one with HandleAt and `movingFrom: \"{first.Destination}\"`, and add a migration."
                );
            }
        }
    }

    private static IsolationLevel Of(HandlerDefinition handler, ModuleDefinition module) =>
        handler.IsolationLevel == IsolationLevel.Unspecified ? module.IsolationLevel : handler.IsolationLevel;

    private static string NamesOf(IReadOnlyList<HandlerDefinition> handlers) =>
        string.Join(" or ", handlers.Select(each => NameOf(each.Handler)));

    private static string ReadCommittedAdvice(IReadOnlyList<HandlerDefinition> handlers) =>
        $"Add `isolationLevel: IsolationLevel.ReadCommitted` to {string.Join(" and ", handlers.Select(CallOf))}, and lock each row that it reads and then updates.";

    private static string CallOf(HandlerDefinition handler) =>
        $"Handle<{NameOf(handler.Message)}, {NameOf(handler.Handler)}>";

    private static string NameOf(Type type) =>
        type.IsGenericType
            ? $"{type.Name.Split('`')[0]}<{string.Join(", ", type.GenericTypeArguments.Select(NameOf))}>"
            : type.Name;
}
