using System.Reflection;
using System.Runtime.CompilerServices;
using Microsoft.EntityFrameworkCore.Storage;

namespace Trilha.Tests;

public static class Cases
{
    // Synchronous saves block pool threads, and the proxy that they wait for needs one.
    // The processes that tests start from this assembly keep the default pool.
    [ModuleInitializer]
    internal static void AddThreads()
    {
        if (Assembly.GetEntryAssembly() != typeof(Cases).Assembly)
            ThreadPool.SetMinThreads(32, 32);
    }

    public static async Task Save(this DbContext db, bool async) =>
        _ = async ? await db.SaveChangesAsync() : db.SaveChanges();

    public static Task Save(this DbContext db, object entity, bool async = true)
    {
        db.Add(entity);
        return db.Save(async);
    }

    public static async Task Commit(this IDbContextTransaction transaction, bool async)
    {
        if (async)
            await transaction.CommitAsync();
        else
            transaction.Commit();
    }

    public static async Task FailsWith(this Task work, string code) =>
        Assert.Equal(code, (await Assert.ThrowsAsync<TrilhaException>(() => work)).Code);

    public static async Task IsRefused(this Task work, string advice) =>
        Assert.Contains(advice, (await Assert.ThrowsAsync<InvalidOperationException>(() => work)).Message);

    /// <summary>With an error that EnableRetryOnFailure would repeat.</summary>
    public static async Task FailsTransiently(this Task work) =>
        Assert.True((await Assert.ThrowsAnyAsync<Npgsql.NpgsqlException>(() => work)).IsTransient);

    /// <summary>Makes the first insert into a table fail with a serialization failure. A sequence is not rolled back.</summary>
    public static void FailOnce(this TestDatabase database, string table) =>
        database.Query(
            $"""
            CREATE SEQUENCE tries;
            CREATE FUNCTION fail_once() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN IF nextval('public.tries') = 1 THEN RAISE serialization_failure; END IF; RETURN NEW; END $$;
            CREATE TRIGGER fail_once BEFORE INSERT ON {table} FOR EACH ROW EXECUTE FUNCTION fail_once()
            """
        );
}
