namespace Trilha.Tests;

public class EveryCaseTests
{
    [Theory]
    [InlineData(7, 7, typeof(DayOfWeek))]
    [InlineData(8, 4, typeof(Store), typeof(bool), typeof(bool))]
    [InlineData(42, 21, typeof(Store), typeof(DayOfWeek), typeof(DateTimeKind))]
    [InlineData(24, 7, typeof(bool), typeof(DateTimeKind), typeof(bool), typeof(Store))]
    public void The_chosen_rows_have_every_pair_of_values(int combinations, int chosenRows, params Type[] types)
    {
        var all = EveryCaseAttribute.Combinations(types);
        var chosen = EveryCaseAttribute.CoverPairs(all);
        Assert.Equal(combinations, all.DistinctBy(row => string.Join(' ', row)).Count());
        Assert.Equal(chosenRows, chosen.Count);
        foreach (var first in Enumerable.Range(0, types.Length))
        foreach (var second in Enumerable.Range(0, types.Length))
            Assert.Equal(
                all.Select(row => (row[first], row[second])).ToHashSet(),
                chosen.Select(row => (row[first], row[second])).ToHashSet()
            );
    }
}
