using System.Reflection;
using Xunit.Sdk;

namespace Trilha.Tests;

/// <summary>Runs a theory with every pair of values of its enum and bool parameters. With TRILHA_TEST_THOROUGH=1, it runs every combination.</summary>
public sealed class EveryCaseAttribute : DataAttribute
{
    /// <summary>For a theory whose expected result depends on three values together.</summary>
    public bool AllCombinations { get; set; }

    public override IEnumerable<object[]> GetData(MethodInfo testMethod)
    {
        var all = Combinations(testMethod.GetParameters().Select(parameter => parameter.ParameterType));
        var isThorough = Environment.GetEnvironmentVariable("TRILHA_TEST_THOROUGH") == "1";
        return AllCombinations || isThorough ? all : CoverPairs(all);
    }

    internal static List<object[]> Combinations(IEnumerable<Type> types)
    {
        List<object[]> rows =
        [
            [],
        ];
        foreach (var type in types)
        {
            object[] values = type.IsEnum ? [.. Enum.GetValues(type).Cast<object>()] : [false, true];
            rows = [.. rows.SelectMany(_ => values, (row, value) => (object[])[.. row, value])];
        }
        return rows;
    }

    /// <summary>Takes the first row with the most uncovered pairs, until none is left.</summary>
    internal static List<object[]> CoverPairs(List<object[]> rows)
    {
        if (rows[0].Length <= 2)
            return rows;
        var pairs = rows.ToDictionary(row => row, row => PairsOf(row).ToHashSet());
        List<object[]> chosen = [];
        while (rows.MaxBy(row => pairs[row].Count) is { } best && pairs[best].ToList() is [_, ..] covered)
        {
            chosen.Add(best);
            foreach (var uncovered in pairs.Values)
                uncovered.ExceptWith(covered);
        }
        return chosen;
    }

    private static IEnumerable<(int, object, int, object)> PairsOf(object[] row) =>
        from second in Enumerable.Range(0, row.Length)
        from first in Enumerable.Range(0, second)
        select (first, row[first], second, row[second]);
}
