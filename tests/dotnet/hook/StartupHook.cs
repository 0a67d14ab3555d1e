using System.Reflection;
using System.Runtime.InteropServices;
using System.Text.Json;

/// <summary>DOTNET_STARTUP_HOOKS loads this into the example, which then obeys the test's commands on standard input.</summary>
internal static class StartupHook
{
    public static void Initialize() => new Thread(Obey) { IsBackground = true }.Start();

    private static void Obey()
    {
        while (Console.ReadLine() is string command)
        {
            if (command == "exit")
                Environment.Exit(0);
            if (command == "layout")
                File.WriteAllLines("layout.c", LayoutAssertions());
        }
    }

    /// <summary>C that compiles if the structs match the headers. One that begins with its size may have grown there.</summary>
    private static IEnumerable<string> LayoutAssertions()
    {
        foreach (
            Type type in Type.GetType("Invoices.Native, Invoices", throwOnError: true)!
                .GetNestedTypes()
                .Where(type => !type.IsEnum)
        )
        {
            string name = "trilha_" + JsonNamingPolicy.SnakeCaseLower.ConvertName(type.Name);
            FieldInfo[] fields = type.GetFields();
            yield return $"_Static_assert(sizeof({name}) {(fields[0].Name == "size" ? ">=" : "==")} {Marshal.SizeOf(type)}, \"\");";
            foreach (FieldInfo field in fields)
            {
                yield return $"_Static_assert(offsetof({name}, {field.Name}) == {Marshal.OffsetOf(type, field.Name)}, \"\");";
            }
        }
    }
}
