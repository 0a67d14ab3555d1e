namespace System.Security;

/// <summary>The compiler knows it by its name, and sets <see cref="Reflection.MethodAttributes.RequireSecObject"/>. The JIT then inlines no caller of the method.</summary>
[AttributeUsage(AttributeTargets.Method | AttributeTargets.Constructor)]
internal sealed class DynamicSecurityMethodAttribute : Attribute;
