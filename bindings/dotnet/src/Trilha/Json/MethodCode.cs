using System.Reflection;
using System.Reflection.Emit;

namespace Trilha;

/// <summary>Finds the members that a method's IL refers to. Only that tells a private cache from private state.</summary>
internal static class MethodCode
{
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

    // It does not decode instructions, since five bytes of operands practically never spell an opcode and that member's token.
    private static bool Has(this MethodBase method, OpCode code, MemberInfo member)
    {
        var il = method.GetMethodBody()?.GetILAsByteArray() ?? [];
        for (var at = 0; at + sizeof(int) < il.Length; at++)
        {
            if (
                il[at] == code.Value
                && Resolve(method, BitConverter.ToInt32(il, at + 1))?.HasSameMetadataDefinitionAs(member) == true
            )
                return true;
        }
        return false;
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
            return null; // not a token
        }
    }
}
