namespace Bench;

/// <summary>A module that gets no work. Its type argument only makes its types distinct.</summary>
public sealed class IdleDb<T>(DbContextOptions<IdleDb<T>> options) : DbContext(options);

/// <summary>How a side registers its idle modules.</summary>
public interface IIdleModules
{
    void Add<T>(string name);

    /// <summary>Adds as many as make BENCH_MODULES with the shop.</summary>
    sealed void AddAll() => AddFrom<object>(int.Parse(Environment.GetEnvironmentVariable("BENCH_MODULES") ?? "1") - 1);

    private void AddFrom<T>(int count)
    {
        if (count == 0)
            return;
        Add<T>($"idle{count}");
        AddFrom<List<T>>(count - 1);
    }
}
