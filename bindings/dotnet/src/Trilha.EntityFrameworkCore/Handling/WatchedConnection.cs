using System.Reflection;
using System.Reflection.Emit;
using System.Runtime.CompilerServices;
using Microsoft.EntityFrameworkCore.Storage;

namespace Trilha;

/// <summary>Tells GetDbConnection and SetDbConnection from the facade's other uses of the connection, such as SetCommandTimeout.</summary>
/// <remarks>The proxy derives from the provider's class, because Npgsql's SetDbDataSource casts it to that. A DispatchProxy would fail there.</remarks>
internal static class WatchedConnection
{
    private const string Inner = "Inner";
    private const string OnTaken = "OnTaken";

    private static readonly ConditionalWeakTable<Type, Type> Proxies = [];

    /// <summary>Returns a proxy that calls <paramref name="onTaken"/> before it gets or sets the DbConnection.</summary>
    public static IRelationalConnection Of(IRelationalConnection inner, Action onTaken)
    {
        // Another library's wrapper may have no virtual members.
        if (inner is not RelationalConnection)
        {
            onTaken();
            return inner;
        }
        var type = Proxies.GetValue(inner.GetType(), Derive);
        var proxy = RuntimeHelpers.GetUninitializedObject(type);
        type.GetField(Inner)!.SetValue(proxy, inner);
        type.GetField(OnTaken)!.SetValue(proxy, onTaken);
        return (IRelationalConnection)proxy;
    }

    private static Type Derive(Type parent)
    {
        while (!parent.IsVisible || parent.IsSealed)
            parent = parent.BaseType!;
        const string Name = "Trilha.WatchedConnection";
        var type = AssemblyBuilder
            .DefineDynamicAssembly(new(Name), AssemblyBuilderAccess.Run)
            .DefineDynamicModule(Name)
            .DefineType(Name, TypeAttributes.Public, parent);
        var inner = type.DefineField(Inner, parent, FieldAttributes.Public);
        var onTaken = type.DefineField(OnTaken, typeof(Action), FieldAttributes.Public);
        // It never runs. Without it, the parent would need a constructor without parameters.
        type.DefineConstructor(MethodAttributes.Private, CallingConventions.Standard, [])
            .GetILGenerator()
            .Emit(OpCodes.Ret);
        foreach (
            var method in parent
                .GetMethods()
                .Where(each => each is { IsVirtual: true, IsFinal: false, IsGenericMethod: false })
        )
        {
            var parameters = Array.ConvertAll(method.GetParameters(), each => each.ParameterType);
            var code = type.DefineMethod(
                    method.Name,
                    MethodAttributes.Public | MethodAttributes.Virtual,
                    method.ReturnType,
                    parameters
                )
                .GetILGenerator();
            if (
                method.Name is "get_DbConnection" or "set_DbConnection" or nameof(IRelationalConnection.SetDbConnection)
            )
            {
                code.Emit(OpCodes.Ldarg_0);
                code.Emit(OpCodes.Ldfld, onTaken);
                code.Emit(OpCodes.Callvirt, typeof(Action).GetMethod(nameof(Action.Invoke))!);
            }
            code.Emit(OpCodes.Ldarg_0);
            code.Emit(OpCodes.Ldfld, inner);
            for (byte position = 1; position <= parameters.Length; position++)
                code.Emit(OpCodes.Ldarg_S, position);
            code.Emit(OpCodes.Callvirt, method);
            code.Emit(OpCodes.Ret);
        }
        return type.CreateType();
    }
}
