using System.ComponentModel;
using System.Runtime.CompilerServices;
using Microsoft.EntityFrameworkCore.Infrastructure;

namespace Trilha.Tests;

/// <summary>Conflicts of an entity that keeps no original values, and whose key and token are objects that each read creates again.</summary>
public class ConflictModelTests
{
    [Fact, Trait("Tier", "core")]
    public async Task A_race_is_repeated_until_the_handler_wins()
    {
        await using var app = await PrepareAsync(Store.Postgres);
        app.Handle = async call =>
        {
            (await call.Db.Set<Counter>().SingleAsync()).Total++;
            if (app.Calls.Count <= 4)
                app.Database.Query($"UPDATE counter SET \"Stamp\" = '\\x0{app.Calls.Count}' || \"Stamp\"");
        };
        await app.Tester.DeliverAsync();
        Assert.Equal(5, app.Calls.Count);
        Assert.Equal(["1"], app.Database.Query("SELECT \"Total\" FROM counter"));
    }

    [Theory, EveryCase, Trait("Tier", "core")]
    public async Task An_outdated_token_gets_three_calls(Store store, bool removes)
    {
        await using var app = await PrepareAsync(store);
        app.Handle = async call =>
        {
            var counter = await call.Db.Set<Counter>().SingleAsync();
            call.Db.Entry(counter).Property(each => each.Stamp).OriginalValue = [9];
            if (removes)
                call.Db.Remove(counter);
            else
                counter.Total++;
        };
        await Assert.ThrowsAsync<DbUpdateConcurrencyException>(() => app.Tester.DeliverAsync());
        Assert.Equal(3, app.Calls.Count);
    }

    [Theory, EveryCase]
    public async Task An_update_of_a_new_object_gets_three_calls(Store store)
    {
        await using var app = await PrepareAsync(store);
        app.Handle = call => Task.FromResult(call.Db.Update(new Counter { Id = new(1 + app.Calls.Count) }));
        await Assert.ThrowsAsync<DbUpdateConcurrencyException>(() => app.Tester.DeliverAsync());
        Assert.Equal(3, app.Calls.Count);
    }

    private static async Task<App> PrepareAsync(Store store)
    {
        App app = new(store)
        {
            Options = options => options.ReplaceService<IModelCustomizer, CounterModel>(),
            Register = services => services.AddTrilhaTesting(),
        };
        app.Database.Query(
            "CREATE TABLE counter (\"Id\" int PRIMARY KEY, \"Total\" int, \"Limit\" int, \"Stamp\" bytea)"
        );
        await app.Get<BudgetDb>().Save(new Counter { Id = new(1) });
        await app.SendAsync(new Approved("a"));
        return app;
    }

    private sealed class CounterModel(ModelCustomizerDependencies dependencies)
        : RelationalModelCustomizer(dependencies)
    {
        public override void Customize(ModelBuilder modelBuilder, DbContext context)
        {
            base.Customize(modelBuilder, context);
            var counter = modelBuilder
                .Entity<Counter>()
                .ToTable("counter")
                .HasChangeTrackingStrategy(ChangeTrackingStrategy.ChangingAndChangedNotifications);
            counter.Property(each => each.Id).HasConversion(id => id.Value, value => new(value));
            counter.Property(each => each.Stamp).IsConcurrencyToken();
        }
    }

    private sealed class CounterId(int value)
    {
        public int Value => value;
    }

    private sealed class Counter : INotifyPropertyChanging, INotifyPropertyChanged
    {
        public event PropertyChangingEventHandler? PropertyChanging;
        public event PropertyChangedEventHandler? PropertyChanged;

        public required CounterId Id { get; init; }
        public int Limit { get; init; }
        public byte[] Stamp { get; init; } = new byte[16];
        public int Total
        {
            get;
            set => Set(ref field, value);
        }

        private void Set(ref int target, int value, [CallerMemberName] string name = "")
        {
            PropertyChanging?.Invoke(this, new(name));
            target = value;
            PropertyChanged?.Invoke(this, new(name));
        }
    }
}
