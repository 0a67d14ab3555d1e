using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Trilha;

/// <summary>Finds, without an instance, a member whose value cannot arrive. <see cref="ReadBack"/> finds what only a real message shows.</summary>
internal sealed class MessageShape(JsonSerializerOptions options, bool isRead)
{
    private static readonly ConditionalWeakTable<JsonTypeInfo, StrongBox<string?>> Known = [],
        KnownUntyped = [];

    private readonly HashSet<Type> seen = [];

    /// <summary>Returns the member's path below the type, such as <c>.Lines.Total</c>.</summary>
    /// <remarks>A value that arrives as plain JSON is not read as its class, so it only needs to be written.</remarks>
    public static string? FindLoss(Type type, JsonSerializerOptions options, bool isRead = true) =>
        (isRead ? Known : KnownUntyped)
            .GetOrAdd(
                options.GetTypeInfo(type),
                static (info, isRead) => new(new MessageShape(info.Options, isRead).Visit(info.Type, "")),
                isRead
            )
            .Value;

    public static string Subtype(Type type) => $" (as a {type.Name})";

    private string? Visit(Type declared, string path)
    {
        if (
            MemberMap.ContractOf(declared, options) is not { Kind: not JsonTypeInfoKind.None, Type: var type } info
            || !seen.Add(type)
        )
            return null;
        if (info.Kind == JsonTypeInfoKind.Union)
            return info.UnionCases.Select(each => Visit(each.CaseType, path)).FirstOrDefault(loss => loss is not null);
        if (info.ElementType is { } element)
        {
            if (isRead && StateField.IsFramework(type) && type.Name.Contains("Stack", StringComparison.Ordinal))
                return $"{path} (a stack, which is read in reverse)";
            return MemberMap.Of(type).Uncarried.FirstOrDefault(each => IsNeverRead(each, type)) is { } extra
                ? $"{path}.{extra.Name}"
                : Visit(element, path);
        }
        foreach (var derived in info.PolymorphismOptions?.DerivedTypes ?? [])
        {
            if (derived.TypeDiscriminator is null && derived.DerivedType != type)
                return path + Subtype(derived.DerivedType);
            if (Visit(derived.DerivedType, path) is { } loss)
                return loss;
        }
        return type.IsAbstract ? null : VisitMembers(info, path);
    }

    private string? VisitMembers(JsonTypeInfo info, string path)
    {
        var members = MemberMap.Of(info);
        var arrivesEmpty = members.CarriesNothing && (isRead || members.Computed.Length == 0);
        var lost = members.Uncarried.FirstOrDefault(each =>
            IsNeverRead(each, info.Type) || (arrivesEmpty && each.Property is null)
        );
        return lost is null
            ? members
                .Carried.Select(each => Visit(each.Contract!.Type, $"{path}.{each.Name}"))
                .FirstOrDefault(loss => loss is not null)
            : $"{path}.{lost.Name}";
    }

    private static bool IsNeverRead(StateField state, Type owner) =>
        state.IsSetFromOutside && !state.IsSetWithin(owner);
}
