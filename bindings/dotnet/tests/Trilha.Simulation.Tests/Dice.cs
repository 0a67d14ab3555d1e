namespace Trilha.Simulation.Tests;

/// <summary>Seeded choices, for any thread.</summary>
public sealed class Dice(int seed)
{
    private readonly Random random = new(seed);

    public int Next(int below = int.MaxValue)
    {
        lock (random)
            return random.Next(below);
    }

    public bool OneIn(int count) => Next(count) == 0;

    public Dice Fork() => new(Next());

    /// <summary>Calls the synchronous or the asynchronous form of a method.</summary>
    public async Task Either(Action sync, Func<Task> async)
    {
        if (OneIn(2))
            sync();
        else
            await async();
    }
}
