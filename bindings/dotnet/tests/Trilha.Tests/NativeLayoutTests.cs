using System.Reflection;
using System.Runtime.InteropServices;
using System.Text.Json;

namespace Trilha.Tests;

/// <summary>Has the C compiler compare the declarations of Native.cs with the headers.</summary>
public class NativeLayoutTests
{
    private static readonly Type Native = typeof(TrilhaRelay).Assembly.GetType("Trilha.Native", throwOnError: true)!;

    [Fact, Trait("Tier", "core")]
    public void The_structs_and_enums_of_the_relay_match_the_headers()
    {
        var facts = Native
            .GetNestedTypes()
            .SelectMany(type => type.IsEnum ? EnumFacts(type) : StructFacts(type))
            .ToList();
        Assert.Contains("offsetof(trilha_text, size) == 8", facts);
        var source = Path.GetTempFileName();
        File.WriteAllLines(source, facts.Select(fact => $"_Static_assert({fact}, \"{fact}\");"));
        TestDatabase.Run(
            "sh",
            "-c",
            "cc -fsyntax-only -I \"$0\" -include trilha/private/bindings.h -x c \"$1\" 2>&1",
            TestDatabase.Folder("Root") + "include",
            source
        );
        File.Delete(source);
    }

    private static IEnumerable<string> EnumFacts(Type type) =>
        type.GetFields(BindingFlags.Public | BindingFlags.Static)
            .Select(member =>
                $"TRILHA_ASYNC_{JsonNamingPolicy.SnakeCaseUpper.ConvertName(member.Name)} == {member.GetRawConstantValue()}"
            );

    private static IEnumerable<string> StructFacts(Type type)
    {
        var name = "trilha_" + JsonNamingPolicy.SnakeCaseLower.ConvertName(type.Name);
        var fields = type.GetFields();
        yield return $"sizeof({name}) == {Marshal.SizeOf(type)}";
        foreach (var field in fields)
        {
            var stored = field.FieldType.IsEnum ? field.FieldType.GetEnumUnderlyingType() : field.FieldType;
            yield return $"offsetof({name}, {field.Name}) == {Marshal.OffsetOf(type, field.Name)}";
            yield return $"sizeof((({name} *)0)->{field.Name}) == {Marshal.SizeOf(stored)}";
        }
    }
}
