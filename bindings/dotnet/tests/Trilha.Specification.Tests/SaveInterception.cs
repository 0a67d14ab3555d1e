namespace Trilha.Specification.Tests;

public abstract class SaveInterception<TSetup>(SaveInterception<TSetup>.Data fixture)
    : SaveChangesInterceptionTestBase(fixture),
        IClassFixture<SaveInterception<TSetup>.Data>
    where TSetup : Setup, new()
{
    public sealed class Data : InterceptionData<TSetup>;
}
