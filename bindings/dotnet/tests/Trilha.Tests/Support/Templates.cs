using System.Collections.Concurrent;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Storage;

namespace Trilha.Tests;

/// <summary>Migrated databases that the cases of one process copy. Installing an outbox takes a second of CPU time, and a copy far less.</summary>
internal static class Templates
{
    private const string Unpooled = ";Pooling=False"; // a database with a connection cannot be copied

    private static readonly ConcurrentDictionary<object, Lazy<TestDatabase>> Made = new();

    /// <summary>Has both modules of <see cref="App"/>.</summary>
    public static TestDatabase OfApp(Store store, bool audited) =>
        Get((store, audited), store, audited ? CreateAudited : CreatePlain);

    /// <summary>Also has the tables and the outbox of a further module. The context serves nothing else afterwards.</summary>
    public static TestDatabase With(DbContext module, Store store)
    {
        // A design-time model is shared only by the hosts that declare the same routes and audit trail.
        return Get(module.GetService<IDesignTimeModel>().Model, store, Create);

        void Create(TestDatabase template)
        {
            OfApp(store, audited: false).CopyTo(template);
            module.Database.SetConnectionString(template.ConnectionString + Unpooled);
            module.GetService<IRelationalDatabaseCreator>().CreateTables();
            TestDatabase.CompleteModel(module);
        }
    }

    private static void CreatePlain(TestDatabase template)
    {
        using var host = new App(template) { Settings = Unpooled }.Build();
        TestDatabase.Create(host.Services);
    }

    private static void CreateAudited(TestDatabase template)
    {
        OfApp(template.Store, audited: false).CopyTo(template);
        using var host = new App(template) { Settings = Unpooled, Purchasing = t => t.WithAudit() }.Build();
        using var scope = host.Services.CreateScope();
        Task.Run(() => scope.ServiceProvider.GetRequiredService<TrilhaOutbox>().InstallAsync()).Wait();
    }

    private static TestDatabase Get(object key, Store store, Action<TestDatabase> create)
    {
        return Made.GetOrAdd(key, new Lazy<TestDatabase>(Make)).Value;

        TestDatabase Make()
        {
            var template = TestDatabase.Missing(store);
            create(template);
            AppDomain.CurrentDomain.ProcessExit += (_, _) => template.Dispose();
            return template;
        }
    }
}
