namespace Trilha.Tests;

/// <summary>A clock whose timestamps move only when a test says so.</summary>
public sealed class StillClock : TimeProvider
{
    private long nowMs;

    public override long TimestampFrequency => 1000;

    public override long GetTimestamp() => Volatile.Read(ref nowMs);

    public void Advance(int ms) => Interlocked.Add(ref nowMs, ms);
}
