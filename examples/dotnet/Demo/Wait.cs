using System.Diagnostics;
using System.Runtime.CompilerServices;

namespace Demo;

public static class Wait
{
    public static Task UntilAsync(Func<bool> reached, [CallerArgumentExpression(nameof(reached))] string what = "") =>
        UntilAsync(() => Task.FromResult(reached()), value => value, what);

    /// <summary>Reads a value again until it is the wanted one.</summary>
    public static async Task<T> UntilAsync<T>(
        Func<Task<T>> read,
        Func<T, bool> wanted,
        [CallerArgumentExpression(nameof(wanted))] string what = ""
    )
    {
        for (var clock = Stopwatch.StartNew(); ; await Task.Delay(100))
        {
            var value = await read();
            if (wanted(value))
                return value;
            if (clock.Elapsed.TotalSeconds > 120)
                throw new TimeoutException($"Not reached: {what}. The last value was {value}.");
        }
    }
}
