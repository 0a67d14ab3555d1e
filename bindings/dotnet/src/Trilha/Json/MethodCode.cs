using System.Buffers.Binary;
using System.Reflection;
using System.Reflection.Emit;
using System.Runtime.CompilerServices;

namespace Trilha;

/// <summary>Finds the members that a method's IL refers to. Only that tells a private cache from private state.</summary>
internal static class MethodCode
{
    private static readonly string[] Additions =
    [
        "Add",
        "Append",
        "Enqueue",
        "GetOr",
        "Insert",
        "Push",
        "Set",
        "set_",
        "TryAdd",
        "Union",
    ];
    private static readonly string[] Removals = ["Clear", "Dispose", "Remove", "TryRemove"];

    private static readonly Dictionary<short, OpCode> Codes = typeof(OpCodes)
        .GetFields()
        .Select(each => (OpCode)each.GetValue(null)!)
        .ToDictionary(each => each.Value);

    /// <summary>Taking a reference's address counts, because <c>LazyInitializer</c> stores through it.</summary>
    public static bool Stores(this MethodBase method, FieldInfo field) =>
        method.Has(OpCodes.Stfld, field) || (!field.FieldType.IsValueType && method.TakesAddress(field));

    public static bool TakesAddress(this MethodBase method, FieldInfo field) => method.Has(OpCodes.Ldflda, field);

    public static bool Uses(this MethodBase method, FieldInfo field) =>
        method.Has(OpCodes.Ldfld, field) || method.Has(OpCodes.Stfld, field) || method.TakesAddress(field);

    public static bool Calls(this MethodBase method, MethodInfo callee) =>
        method.Has(OpCodes.Call, callee) || method.Has(OpCodes.Callvirt, callee);

    /// <summary>The constructors, accessors and other methods that this very type declares.</summary>
    public static MethodBase[] AllOf(Type type) =>
        [.. type.GetConstructors(StateField.Declared), .. type.GetMethods(StateField.Declared | BindingFlags.Static)];

    /// <summary>Whether it may put something into the collection in that field.</summary>
    public static bool AddsTo(this MethodBase method, FieldInfo field) =>
        method.CallsOn(field, Additions)
        || (
            field.FieldType.IsArray
            && method.Uses(field)
            && Decode(method)
                .Any(each =>
                    each.Code == OpCodes.Ldelema || each.Code.Name!.StartsWith("stelem", StringComparison.Ordinal)
                )
        );

    public static bool RemovesFrom(this MethodBase method, FieldInfo field) => method.CallsOn(field, Removals);

    /// <summary>The method and the code of these types that it runs, including lambdas, iterators and async methods.</summary>
    public static List<MethodBase> WithCallees(this MethodBase method, List<Type> types)
    {
        var candidates = types
            .Concat(
                types
                    .SelectMany(type => type.GetNestedTypes(BindingFlags.NonPublic))
                    .Where(type => type.Name.StartsWith('<'))
            )
            .SelectMany(AllOf)
            .ToList();
        List<MethodBase> found = [method];
        for (var next = 0; next < found.Count; next++)
        {
            var named = Decode(found[next]).Select(each => each.Member).OfType<MethodBase>().ToList();
            var machine = found[next].GetCustomAttribute<StateMachineAttribute>()?.StateMachineType;
            found.AddRange(
                candidates
                    .Where(each =>
                        machine?.HasSameMetadataDefinitionAs(each.DeclaringType!) == true
                        || named.Exists(each.HasSameMetadataDefinitionAs)
                    )
                    .Except(found)
                    .ToList()
            );
        }
        return found;
    }

    private static bool CallsOn(this MethodBase method, FieldInfo field, string[] verbs) =>
        method.Uses(field)
        && Decode(method)
            .Select(each => each.Member)
            .OfType<MethodInfo>()
            .Any(callee =>
                Array.Exists(verbs, verb => callee.Name.StartsWith(verb, StringComparison.Ordinal))
                && (
                    callee.IsStatic ? callee.GetParameters().FirstOrDefault()?.ParameterType : callee.DeclaringType
                )?.IsAssignableFrom(field.FieldType) == true
            );

    private static bool Has(this MethodBase method, OpCode code, MemberInfo member) =>
        Decode(method).Any(each => each.Code == code && each.Member?.HasSameMetadataDefinitionAs(member) == true);

    private static IEnumerable<(OpCode Code, MemberInfo? Member)> Decode(MethodBase method)
    {
        var il = method.GetMethodBody()?.GetILAsByteArray() ?? [];
        for (var at = 0; at < il.Length; )
        {
            var code = Codes[
                il[at] == OpCodes.Prefix1.Value ? BinaryPrimitives.ReadInt16BigEndian(il.AsSpan(at)) : il[at]
            ];
            at += code.Size;
            var hasMember = code.OperandType is OperandType.InlineField or OperandType.InlineMethod;
            yield return (code, hasMember ? Resolve(method, BitConverter.ToInt32(il, at)) : null);
            at += code.OperandType switch
            {
                OperandType.InlineNone => 0,
                OperandType.ShortInlineBrTarget or OperandType.ShortInlineI or OperandType.ShortInlineVar => 1,
                OperandType.InlineVar => 2,
                OperandType.InlineI8 or OperandType.InlineR => 8,
                OperandType.InlineSwitch => 4 + (4 * BitConverter.ToInt32(il, at)),
                _ => 4,
            };
        }
    }

    private static MemberInfo? Resolve(MethodBase method, int token)
    {
        try
        {
            return method.Module.ResolveMember(
                token,
                method.DeclaringType!.GetGenericArguments(),
                method.IsGenericMethod ? method.GetGenericArguments() : null
            );
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            return null; // its assembly cannot be loaded
        }
    }
}
