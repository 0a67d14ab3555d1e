namespace Trilha.Simulation.Tests;

/// <summary>The environment's choices for the seeded tests.</summary>
public static class Settings
{
    public static int Seed => Read("TRILHA_TEST_SEED") ?? 1;
    public static int? Steps => Read("TRILHA_TEST_STEPS");

    private static int? Read(string name) =>
        Environment.GetEnvironmentVariable(name) switch
        {
            null or "" => null,
            var text => int.TryParse(text, out var value) && value > 0
                ? value
                : throw new InvalidOperationException($"Set {name} to a whole number from 1 to {int.MaxValue}."),
        };
}
