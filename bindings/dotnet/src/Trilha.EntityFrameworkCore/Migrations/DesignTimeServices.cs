using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using Microsoft.EntityFrameworkCore.Design;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Migrations.Operations;
using Microsoft.Extensions.DependencyInjection;

namespace Trilha;

/// <summary>Makes <c>dotnet ef</c> print Trilha's operations as calls, in place of their SQL.</summary>
/// <remarks>It uses EF Core's design package by reflection. That package is not deployed, so a class derived from it would break libraries that scan assemblies.</remarks>
internal sealed class DesignTimeServices : IDesignTimeServices
{
    public const string CallAnnotation = "Trilha:Call";

    public void ConfigureDesignTimeServices(IServiceCollection serviceCollection)
    {
        var contract = DesignType("ICSharpMigrationOperationGenerator");
        var implementation = serviceCollection
            .LastOrDefault(service => service.ServiceType == contract)
            ?.ImplementationType
            ?? DesignType("CSharpMigrationOperationGenerator");
        serviceCollection.AddSingleton(contract, provider =>
        {
            var generator = (OperationGenerator)DispatchProxy.Create(contract, typeof(OperationGenerator));
            generator.Inner = ActivatorUtilities.CreateInstance(provider, implementation);
            return generator;
        });
    }

    private static Type DesignType(string name) =>
        Type.GetType(
            $"Microsoft.EntityFrameworkCore.Migrations.Design.{name}, Microsoft.EntityFrameworkCore.Design",
            throwOnError: true
        )!;

    [SuppressMessage("Performance", "CA1852", Justification = "DispatchProxy derives from it.")]
    internal class OperationGenerator : DispatchProxy
    {
        public object? Inner { get; set; }

        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args)
        {
            if (
                args
                is not [string builderName, IReadOnlyList<MigrationOperation> operations, IndentedStringBuilder code]
            )
                return Forward(args);
            foreach (var (index, operation) in operations.Index())
            {
                if (index > 0)
                    code.AppendLine().AppendLine();
                if (operation[CallAnnotation] is string call)
                    code.Append($"{builderName}.{call};");
                else
                    Forward([builderName, new[] { operation }, code]);
            }
            return null;

            object? Forward(object?[]? arguments) =>
                targetMethod!.Invoke(Inner, BindingFlags.DoNotWrapExceptions, null, arguments, null);
        }
    }
}
