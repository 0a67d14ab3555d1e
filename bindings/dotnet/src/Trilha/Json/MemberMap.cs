using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Trilha;

/// <summary>A value of an object, with the contract by which it is written, if it is.</summary>
internal sealed record Member(string Name, Func<object, object?> Get, JsonTypeInfo? Contract);

/// <summary>A class's members, sorted by how they reach a handler. Those that the application ignores are left out.</summary>
internal sealed class MemberMap
{
    private static readonly ConditionalWeakTable<object, MemberMap> Known = [];

    private MemberMap(Type type, JsonTypeInfo? contract)
    {
        var written = contract?.Properties.Where(each => each.Get is not null).ToList() ?? [];
        var read = written.FindAll(each => MessageJson.IsRead(contract!, each));
        Carried = MembersOf(read);
        Computed = MembersOf(written.Except(read));
        Converted =
        [
            .. from property in read
            where property.CustomConverter is not null || ContractOf(property.PropertyType, property.Options) is null
            select property.Get!,
        ];
        IsOpaque = contract is not null && StateField.IsFramework(type) && StateField.AllOf(type).Count == 0;
        CarriesNothing = read.Count == 0;
        Uncarried =
        [
            .. StateField
                .AllOf(type)
                .Where(state => !read.Exists(each => MessageJson.NameOf(each) == state.Name) && !IsRemoved(state)),
        ];
        Unwritten =
        [
            .. StateField
                .VisibleProperties(type)
                .Where(each => !StateField.IsIgnored(each) && (contract is null || !each.GetMethod!.IsPublic))
                .Select(each => new Member(each.Name, each.GetValue, null)),
        ];

        // Only a modifier of the application takes a public member out of the contract.
        bool IsRemoved(StateField state) =>
            contract is not null
            && (state.Property?.GetMethod?.IsPublic ?? (state.Field.IsPublic && contract.Options.IncludeFields))
            && !written.Exists(each => MessageJson.NameOf(each) == state.Name);
    }

    /// <summary>Written and read.</summary>
    public Member[] Carried { get; }

    /// <summary>Written, and computed again by the handler's copy.</summary>
    public Member[] Computed { get; }

    /// <summary>The getters of the members that a converter of the application writes and reads.</summary>
    public Func<object, object?>[] Converted { get; }

    /// <summary>The other properties that a handler can call.</summary>
    public Member[] Unwritten { get; }

    /// <summary>The fields that the serializer does not set. A constructor or a setter still may.</summary>
    public StateField[] Uncarried { get; }

    /// <summary>A class of .NET that is written by its properties, which need not hold its value. <c>StringBuilder</c> is one.</summary>
    public bool IsOpaque { get; }
    public bool CarriesNothing { get; }

    public static MemberMap Of(JsonTypeInfo contract) =>
        Known.GetOrAdd(contract, static (_, contract) => new(contract.Type, contract), contract);

    /// <summary>For a value that is not written as a JSON object.</summary>
    public static MemberMap Of(Type type) => Known.GetOrAdd(type, static (_, type) => new(type, null), type);

    /// <summary>Returns null if a converter of the application decides what the type keeps.</summary>
    public static JsonTypeInfo? ContractOf(Type type, JsonSerializerOptions options)
    {
        var contract = options.GetTypeInfo(type);
        if (contract.Converter.GetType().Assembly != typeof(JsonSerializer).Assembly)
            return null;
        return Nullable.GetUnderlyingType(type) is { } value ? ContractOf(value, options) : contract;
    }

    private static Member[] MembersOf(IEnumerable<JsonPropertyInfo> properties) =>
        [
            .. from property in properties
            let member = property.AttributeProvider as MemberInfo
            where property is { CustomConverter: null, IsExtensionData: false } && !StateField.IsIgnored(member)
            // Without the attribute, the condition is a modifier's.
            where property.ShouldSerialize is null || member?.IsDefined(typeof(JsonIgnoreAttribute)) == true
            let contract = ContractOf(property.PropertyType, property.Options)
            where contract is not null
            select new Member(MessageJson.NameOf(property), property.Get!, contract),
        ];
}
