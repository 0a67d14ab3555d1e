namespace Trilha.Tests;

/// <summary>Entities whose state EF Core knows only in part: those with a complex collection, or with a column that queries leave out.</summary>
public class PartlyTrackedTests
{
    public enum Reset
    {
        Reload,
        Attach,
        Unchanged,
    }

    [Theory, EveryCase]
    public async Task A_save_after_the_reset_of_a_complex_collection_stores_its_row_and_message(
        Store store,
        Reset how,
        bool async
    )
    {
        await using var app = Create(store);
        var db = app.Get<FilesDb>();
        ResetFolder(db, how);
        var scan = db.Scans.Single();
        scan.Raise(new Exported(scan.Title = "approved"));
        await db.Save(async);
        Assert.Equal(["approved"], app.Database.Query("""SELECT "Title" FROM "Scans" """));
        Assert.Single(Messages(app));
    }

    [Theory, EveryCase]
    public async Task A_change_after_the_reset_of_a_complex_collection_counts(Reset how)
    {
        await using var app = Create(Store.Sqlite);
        var db = app.Get<FilesDb>();
        ResetFolder(db, how);
        Assert.False(db.ChangeTracker.HasChanges());
        db.Scans.Single().Title = "new";
        Assert.True(db.ChangeTracker.HasChanges());
    }

    [Fact]
    public async Task A_saved_Update_of_a_complex_collection_leaves_no_change()
    {
        await using var app = Create(Store.Sqlite);
        var db = app.Get<FilesDb>();
        db.Update(db.Folders.Single());
        await db.SaveChangesAsync();
        Assert.False(db.ChangeTracker.HasChanges());
    }

    [Fact]
    public async Task A_complex_collection_that_is_overwritten_after_a_rollback_fails_the_save()
    {
        await using var app = Create(Store.Sqlite);
        var db = app.Get<FilesDb>();
        var folder = db.Folders.Single();
        await Assert.ThrowsAsync<FormatException>(() =>
            db.ExecuteInTransactionAsync(_ =>
            {
                db.Enqueue(new Exported(folder.Labels[0].Text = "urgent"), folder);
                throw new FormatException();
            })
        );
        folder.Labels[0].Text = "failed";
        await db.SaveChangesAsync().FailsWith("TRANSACTION_NOT_REPEATABLE");
        Assert.Empty(Messages(app));
    }

    [Theory, EveryCase]
    public async Task Attach_after_a_change_of_a_complex_collection_fails_the_save(
        bool adds,
        bool enqueuesFirst,
        bool changesChild
    )
    {
        await using var app = Create(Store.Sqlite);
        var db = app.Get<FilesDb>();
        var folder = db.Folders.Include(each => each.Scans).Single();
        if (enqueuesFirst)
            db.Enqueue(new Exported(folder.Name = "renamed"), folder);
        else
            folder.Raise(new Exported("urgent"));
        if (adds)
            folder.Labels.Add(new() { Text = "urgent" });
        else
            folder.Labels[0].Text = "urgent";
        if (changesChild)
            folder.Scans[0].Title = "new";
        db.ChangeTracker.DetectChanges();
        db.Attach(folder);
        db.Update(folder);
        folder.Stamp.By = "ana";
        await db.SaveChangesAsync().FailsWith("TRANSACTION_NOT_REPEATABLE");
        Assert.DoesNotContain("urgent", app.Database.Query("SELECT Labels FROM Folders").Single());
        Assert.Empty(Messages(app));
    }

    [Fact]
    public async Task A_soft_delete_that_stamps_a_complex_value_keeps_its_message()
    {
        await using var app = Create(Store.Sqlite);
        var db = app.Get<FilesDb>();
        var folder = db.Folders.Single();
        db.Remove(folder);
        folder.Raise(new Exported("deleted"));
        db.Entry(folder).State = EntityState.Unchanged;
        (folder.Name, folder.Stamp.By) = ("deleted", "ana");
        await db.SaveChangesAsync();
        Assert.Equal(["deleted"], app.Database.Query("SELECT Name FROM Folders"));
        Assert.Single(Messages(app));
    }

    [Fact]
    public async Task A_retry_of_a_complex_collections_change_may_have_other_stamps()
    {
        await using var app = Create(Store.Sqlite);
        var db = app.Get<FilesDb>();
        var folder = db.Folders.Single();
        folder.Raise(new Exported(folder.Labels[0].Text = "urgent"));
        folder.Stamp.At = folder.Labels[0].At = DateTime.UtcNow;
        app.Database.Query("CREATE TRIGGER busy BEFORE UPDATE ON Folders BEGIN SELECT RAISE(ABORT, 'busy'); END");
        await Assert.ThrowsAsync<DbUpdateException>(() => db.SaveChangesAsync());
        app.Database.Query("DROP TRIGGER busy");
        folder.Stamp.At = folder.Labels[0].At = DateTime.UtcNow.AddSeconds(1);
        await db.SaveChangesAsync();
        Assert.Contains("urgent", app.Database.Query("SELECT Labels FROM Folders").Single());
        Assert.Single(Messages(app));
    }

    [Theory, EveryCase]
    public async Task A_reload_drops_the_message_of_an_entity_with_a_value_that_was_not_loaded(bool deletes)
    {
        await using var app = Create(Store.Sqlite);
        var db = app.Get<FilesDb>();
        var scan = db.Scans.Single();
        if (deletes)
        {
            db.Folders.ExecuteUpdate(set => set.SetProperty(each => each.Name, "unrelated"));
            db.Remove(scan);
        }
        else
        {
            scan.Text = "new";
        }
        scan.Raise(new Exported("given up"));
        db.Entry(scan).Reload();
        await db.SaveChangesAsync();
        Assert.Equal(["stored"], Texts(app));
        Assert.Empty(Messages(app));
    }

    [Theory, EveryCase]
    public async Task A_handler_that_resets_a_complex_collection_keeps_its_effect(Store store, Reset how)
    {
        await using var app = Create(store);
        await HandleAsync(app, db =>
        {
            ResetFolder(db, how);
            db.Add(new Scan { Id = 2, Title = "effect" });
        });
        Assert.Equal(["effect"], app.Database.Query("""SELECT "Title" FROM "Scans" WHERE "Id" = 2"""));
    }

    [Theory, EveryCase]
    public async Task A_handler_may_replace_or_delete_a_value_that_it_has_not_loaded(Store store, bool deletes)
    {
        await using var app = Create(store);
        await HandleAsync(app, db =>
        {
            if (deletes)
                db.Remove(db.Scans.Single());
            else
                db.Scans.Single().Text = "new";
        });
        Assert.Equal(deletes ? [] : ["new"], Texts(app));
        Assert.Single(app.Calls);
    }

    [Fact]
    public async Task A_column_that_is_not_loaded_repeats_no_handler_that_leaves_it_alone()
    {
        await using var app = Create(Store.Postgres);
        await HandleAsync(app, db => db.Scans.Single().Title = "new");
        Assert.Equal((1, "stored"), (app.Calls.Count, Texts(app).Single()));
    }

    [Fact]
    public async Task A_retry_does_not_take_a_value_that_was_never_loaded_for_null()
    {
        await using var app = Create(Store.Postgres);
        var db = app.Get<FilesDb>();
        var (scan, attempts) = (db.Scans.Single(), 0);
        await db.ExecuteInTransactionAsync(async token =>
        {
            if (attempts++ > 0)
            {
                db.Update(scan);
                return;
            }
            scan.Text = "rolled back";
            await db.SaveChangesAsync(token);
            throw new TimeoutException();
        });
        Assert.Equal((2, "stored"), (attempts, Texts(app).Single()));
    }

    [Theory, EveryCase]
    public async Task A_row_that_is_updated_again_without_its_rolled_back_message_is_refused(Store store)
    {
        await using var app = Create(store, retries: false);
        var db = app.Get<FilesDb>();
        var scan = db.Scans.Single();
        await using (await db.Database.BeginTransactionAsync())
        {
            scan.SentAt = DateTime.UtcNow;
            scan.Raise(new Exported("sent"));
            await db.SaveChangesAsync();
        }
        db.Update(scan);
        await db.SaveChangesAsync().FailsWith("TRANSACTION_NOT_REPEATABLE");
    }

    [Theory, EveryCase]
    public async Task A_complex_collections_change_keeps_its_event_through_a_rollback(bool adds)
    {
        await using var app = Create(Store.Sqlite);
        var db = app.Get<FilesDb>();
        var folder = db.Folders.Single();
        await using (await db.Database.BeginTransactionAsync())
        {
            if (adds)
                folder.Labels.Add(new() { Text = "urgent" });
            else
                folder.Labels[0].Text = "urgent";
            folder.Raise(new Exported("urgent"));
        }
        await db.SaveChangesAsync();
        Assert.Contains("urgent", app.Database.Query("SELECT Labels FROM Folders").Single());
        Assert.Single(Messages(app));
    }

    [Fact]
    public async Task A_complex_collection_that_is_overwritten_beside_another_change_fails_the_save()
    {
        await using var app = Create(Store.Sqlite);
        var db = app.Get<FilesDb>();
        var folder = db.Folders.Single();
        folder.Name = "renamed";
        folder.Raise(new Exported(folder.Labels[0].Text = "urgent"));
        app.Database.Query("CREATE TRIGGER busy BEFORE UPDATE ON Folders BEGIN SELECT RAISE(ABORT, 'busy'); END");
        await Assert.ThrowsAsync<DbUpdateException>(() => db.SaveChangesAsync());
        app.Database.Query("DROP TRIGGER busy");
        folder.Labels[0].Text = "failed";
        await db.SaveChangesAsync().FailsWith("TRANSACTION_NOT_REPEATABLE");
        Assert.Empty(Messages(app));
    }

    [Fact]
    public async Task A_roots_event_is_refused_if_Attach_takes_back_its_childs_element()
    {
        await using var app = Create(Store.Sqlite);
        var db = app.Get<FilesDb>();
        var folder = db.Folders.Single();
        var cabinet = db.Add(new Cabinet { Id = 1, Folders = [folder] }).Entity;
        await db.SaveChangesAsync();
        folder.Name = "renamed";
        cabinet.Raise(new Exported(folder.Labels[0].Text = "urgent"));
        db.ChangeTracker.DetectChanges();
        db.Attach(folder);
        db.Update(folder);
        await db.SaveChangesAsync().FailsWith("TRANSACTION_NOT_REPEATABLE");
        Assert.Empty(Messages(app));
    }

    [Theory, EveryCase]
    public async Task Update_stores_two_changed_collections_unless_Attach_has_taken_an_element_back(
        bool adds,
        bool attaches
    )
    {
        await using var app = Create(Store.Sqlite);
        var db = app.Get<FilesDb>();
        db.Add(
            new Binder
            {
                Id = 1,
                Labels = [new()],
                Tags = [new()],
            }
        );
        await db.SaveChangesAsync();
        db = app.Get<FilesDb>();
        var binder = db.Set<Binder>().Single();
        binder.Raise(new Exported(binder.Labels[0].Text = "urgent"));
        if (adds)
            binder.Tags.Add(new() { Text = "new" });
        else
            binder.Tags[0].Text = "new";
        db.ChangeTracker.DetectChanges();
        if (attaches)
            db.Attach(binder);
        db.Update(binder);
        await (attaches ? db.SaveChangesAsync().FailsWith("TRANSACTION_NOT_REPEATABLE") : db.SaveChangesAsync());
        var stored = app.Database.Query("SELECT 1 FROM Binder WHERE Labels LIKE '%urgent%' AND Tags LIKE '%new%'");
        Assert.Equal(attaches ? (0, 0) : (1, 1), (stored.Count, Messages(app).Count));
    }

    [Fact]
    public async Task A_plain_keys_message_is_refused_if_Attach_takes_back_an_element()
    {
        await using var app = Create(Store.Sqlite);
        var db = app.Get<FilesDb>();
        var folder = db.Folders.Single();
        folder.Name = "renamed";
        db.Enqueue(new Exported(folder.Labels[0].Text = "urgent"), new AggregateKey("Folders", "1"));
        db.ChangeTracker.DetectChanges();
        db.Attach(folder);
        db.Update(folder);
        await db.SaveChangesAsync().FailsWith("TRANSACTION_NOT_REPEATABLE");
        Assert.Empty(Messages(app));
    }

    [Fact]
    public async Task A_save_that_leaves_out_an_attached_collections_new_element_is_refused()
    {
        await using var app = Create(Store.Sqlite);
        var db = app.Get<FilesDb>();
        var folder = db.Folders.Single();
        folder.Labels.Add(new() { Text = "urgent" });
        folder.Raise(new Exported("urgent"));
        db.ChangeTracker.DetectChanges();
        db.Attach(folder);
        folder.Name = "renamed";
        await db.SaveChangesAsync().FailsWith("TRANSACTION_NOT_REPEATABLE");
        Assert.Empty(Messages(app));
    }

    [Theory, EveryCase]
    public async Task A_reset_complex_collection_fails_the_save_because_own_SQL_may_have_stored_it(
        Store store,
        Reset how,
        bool adds,
        bool async
    )
    {
        await using var app = Create(store);
        var db = app.Get<FilesDb>();
        var folder = db.Folders.Single();
        if (adds)
            folder.Labels.Add(new());
        folder.Raise(new Exported(folder.Labels[^1].Text = "urgent"));
        ResetFolder(db, folder, how);
        await db.Save(async).FailsWith("TRANSACTION_NOT_REPEATABLE");
        db.ChangeTracker.Clear();
        await db.Save(async);
        Assert.Empty(Messages(app));
    }

    [Theory, EveryCase]
    public async Task Own_SQL_that_has_stored_only_a_part_beside_a_complex_collection_fails_the_save(bool storesName)
    {
        await using var app = Create(Store.Sqlite);
        var db = app.Get<FilesDb>();
        var folder = db.Folders.Single();
        folder.Name = "renamed";
        folder.Raise(new Exported(folder.Labels[0].Text = "urgent"));
        if (storesName)
            db.Folders.ExecuteUpdate(set => set.SetProperty(each => each.Name, folder.Name));
        else
            db.Folders.ExecuteUpdate(set => set.SetProperty(each => each.Labels, folder.Labels));
        ResetFolder(db, folder, Reset.Unchanged);
        await db.SaveChangesAsync().FailsWith("TRANSACTION_NOT_REPEATABLE");
    }

    [Fact]
    public async Task A_reset_collection_whose_change_is_only_a_stamp_does_not_pass_for_stored()
    {
        await using var app = Create(Store.Sqlite);
        var db = app.Get<FilesDb>();
        var folder = db.Folders.Single();
        folder.Labels[0].At = DateTime.UtcNow;
        await db.SaveChangesAsync();
        folder.Labels[0].At = DateTime.UtcNow.AddSeconds(5);
        folder.Raise(new Exported("given up"));
        ResetFolder(db, folder, Reset.Unchanged);
        await db.SaveChangesAsync().FailsWith("TRANSACTION_NOT_REPEATABLE");
    }

    [Theory, EveryCase]
    public async Task A_reset_fails_the_save_of_a_change_whose_collection_Update_has_only_marked(bool reloads)
    {
        await using var app = Create(Store.Sqlite);
        var db = app.Get<FilesDb>();
        var folder = db.Folders.Single();
        folder.Raise(new Exported(folder.Name = "given up"));
        db.Update(folder);
        ResetFolder(db, folder, reloads ? Reset.Reload : Reset.Unchanged);
        await db.SaveChangesAsync().FailsWith("TRANSACTION_NOT_REPEATABLE");
        Assert.Empty(Messages(app));
    }

    [Fact]
    public async Task A_disconnected_Update_that_is_given_up_does_not_pass_for_stored_by_its_collection()
    {
        await using var app = Create(Store.Sqlite);
        var db = app.Get<FilesDb>();
        Folder folder = new() { Id = 1, Labels = [new()] };
        folder.Raise(new Exported(folder.Name = "given up"));
        db.Update(folder);
        db.Entry(folder).State = EntityState.Unchanged;
        await db.SaveChangesAsync().FailsWith("TRANSACTION_NOT_REPEATABLE");
        Assert.Empty(Messages(app));
    }

    [Fact]
    public async Task A_time_that_is_given_up_after_Update_fails_the_save_beside_a_collection()
    {
        await using var app = Create(Store.Sqlite);
        var db = app.Get<FilesDb>();
        var folder = db.Folders.Single();
        folder.Stamp.At = DateTime.UtcNow;
        folder.Raise(new Exported("given up"));
        db.Update(folder);
        db.Entry(folder).State = EntityState.Unchanged;
        await db.SaveChangesAsync().FailsWith("TRANSACTION_NOT_REPEATABLE");
        Assert.Empty(Messages(app));
    }

    [Theory, EveryCase]
    public async Task A_time_that_is_reloaded_after_Update_does_not_pass_for_stored(Store store)
    {
        await using var app = Create(store);
        var db = app.Get<FilesDb>();
        var scan = db.Scans.Single();
        scan.SentAt = DateTime.UnixEpoch.AddTicks(3);
        await db.SaveChangesAsync();
        scan.SentAt = DateTime.UtcNow;
        scan.Raise(new Exported("given up"));
        db.Update(scan);
        db.Entry(scan).Reload();
        await db.SaveChangesAsync().FailsWith("TRANSACTION_NOT_REPEATABLE");
        Assert.Empty(Messages(app));
    }

    [Fact]
    public async Task A_reset_of_two_changed_collections_fails_the_save()
    {
        await using var app = Create(Store.Sqlite);
        var db = app.Get<FilesDb>();
        Binder binder = new()
        {
            Id = 1,
            Labels = [new()],
            Tags = [new()],
        };
        db.Add(binder);
        await db.SaveChangesAsync();
        binder.Raise(new Exported(binder.Labels[0].Text = binder.Tags[0].Text = "given up"));
        db.ChangeTracker.DetectChanges();
        db.Entry(binder).State = EntityState.Unchanged;
        await db.SaveChangesAsync().FailsWith("TRANSACTION_NOT_REPEATABLE");
        Assert.Empty(Messages(app));
    }

    [Fact]
    public async Task A_tenant_column_that_is_not_loaded_fails_the_save()
    {
        await using var app = Create(Store.Sqlite, tenant: "a");
        var db = app.Get<FilesDb>();
        db.Add(new Drawer { Id = 1, TenantId = "b" });
        db.Add(new Drawer { Id = 2, TenantId = "a" }).Entity.Raise(new Exported("of a"));
        await db.SaveChangesAsync();
        db = app.Get<FilesDb>();
        db.Set<Drawer>().Single(each => each.Id == 1).Raise(new Exported("of b"));
        var error = await Assert.ThrowsAsync<InvalidOperationException>(() => db.SaveChangesAsync());
        Assert.Contains("Drawer.TenantId", error.Message);
        Assert.Single(Messages(app));
    }

    [Fact]
    public async Task A_handler_loses_no_update_that_it_has_read_by_a_column_that_is_not_loaded()
    {
        await using var app = Create(Store.Postgres);
        await HandleAsync(app, db =>
        {
            var title = db.Scans.Where(each => each.Text == "stored").Select(each => each.Title).Single();
            if (app.Calls.Count == 1)
                app.Database.Query("""UPDATE "Scans" SET "Title" = 'theirs'""");
            db.Scans.Single().Title = $"{title}, mine";
        });
        Assert.Equal(["theirs, mine"], app.Database.Query("""SELECT "Title" FROM "Scans" """));
    }

    [Fact]
    public async Task A_merged_conflict_replaces_its_message_although_a_value_was_not_loaded()
    {
        await using var app = Create(Store.Sqlite);
        var db = app.Get<FilesDb>();
        var scan = db.Scans.Single();
        scan.Raise(new Exported(scan.Title = "mine"));
        // Stands for a conflict, because Scan has no concurrency token.
        app.Database.Query("UPDATE Scans SET Title = 'theirs'");
        app.Database.Query("CREATE TRIGGER busy BEFORE UPDATE ON Scans BEGIN SELECT RAISE(ABORT, 'busy'); END");
        await Assert.ThrowsAsync<DbUpdateException>(() => db.SaveChangesAsync());
        app.Database.Query("DROP TRIGGER busy");
        var entry = db.Entry(scan);
        entry.OriginalValues.SetValues(entry.GetDatabaseValues()!);
        scan.Raise(new Exported(scan.Title = "merged"));
        await db.SaveChangesAsync();
        Assert.Equal(["stored"], Texts(app));
        Assert.Single(Messages(app));
    }

    private static void ResetFolder(FilesDb db, Reset how)
    {
        var folder = db.Folders.Single();
        folder.Labels[0].Text = "given up";
        ResetFolder(db, folder, how);
    }

    private static void ResetFolder(FilesDb db, Folder folder, Reset how)
    {
        db.ChangeTracker.DetectChanges();
        if (how == Reset.Reload)
            db.Entry(folder).Reload();
        else if (how == Reset.Attach)
            db.Attach(folder);
        else
            db.Entry(folder).State = EntityState.Unchanged;
    }

    private static List<string> Messages(App app) => app.Database.Query("SELECT 1 FROM outbox_files.outbox_message");

    private static List<string> Texts(App app) => app.Database.Query("""SELECT "Text" FROM "Scans" """);

    private static async Task HandleAsync(App app, Action<FilesDb> handle)
    {
        app.Handle = call =>
        {
            handle(call.Context.Services.GetRequiredService<FilesDb>());
            return Task.CompletedTask;
        };
        var db = app.Get<FilesDb>();
        db.Enqueue(new Approved("a"), new AggregateKey("scan", "1"));
        await db.SaveChangesAsync();
        await app.Tester.DeliverAsync();
    }

    private static App Create(Store store, bool retries = true, string? tenant = null)
    {
        var app = App.Uninstalled(store);
        app.Register = services =>
            services
                .AddTrilhaTesting()
                .AddDbContext<FilesDb>(options =>
                    _ =
                        store == Store.Sqlite
                            ? options.UseSqlite(app.Database.ConnectionString)
                            : options.UseNpgsql(app.Database.ConnectionString, npgsql =>
                                _ = retries ? npgsql.EnableRetryOnFailure() : npgsql
                            )
                )
                .AddTrilha<FilesDb>("files", t =>
                    (tenant is null ? t : t.TenantFrom(_ => tenant))
                        .CollectFrom<Entity>(entity => entity.Events, entity => entity.Events!.Clear())
                        .Message<Exported>("filed", to: "elsewhere")
                        .Message<Approved>("scanned")
                        .Handle<Approved, Scripted>()
                );
        var db = app.Install<FilesDb>();
        db.Add(
            new Folder
            {
                Id = 1,
                Labels = [new()],
                Scans = [new() { Id = 1, Text = "stored" }],
            }
        );
        db.SaveChanges();
        return app;
    }

    private sealed class Folder : Entity
    {
        public int Id { get; set; }
        public string Name { get; set; } = "";
        public List<Label> Labels { get; set; } = [];
        public Stamp Stamp { get; set; } = new();
        public List<Scan> Scans { get; set; } = [];
    }

    private sealed class Cabinet : Entity
    {
        public int Id { get; set; }
        public List<Folder> Folders { get; set; } = [];
    }

    private sealed class Binder : Entity
    {
        public int Id { get; set; }
        public List<Label> Labels { get; set; } = [];
        public List<Label> Tags { get; set; } = [];
    }

    private sealed class Drawer : Entity
    {
        public int Id { get; set; }
        public string? TenantId { get; set; }
    }

    private sealed class Stamp
    {
        public string By { get; set; } = "";
        public DateTime? At { get; set; }
    }

    private sealed class Label
    {
        public string Text { get; set; } = "";
        public DateTime? At { get; set; }
    }

    private sealed class Scan : Entity
    {
        public int Id { get; set; }
        public string Title { get; set; } = "";
        public DateTime? SentAt { get; set; }
        public string? Text { get; set; }
    }

    private sealed class FilesDb(DbContextOptions<FilesDb> options) : DbContext(options)
    {
        public DbSet<Folder> Folders => Set<Folder>();
        public DbSet<Scan> Scans => Set<Scan>();

        protected override void OnModelCreating(ModelBuilder modelBuilder)
        {
            modelBuilder.Entity<Folder>().ComplexCollection(each => each.Labels).ToJson();
            modelBuilder.Entity<Folder>().ComplexProperty(each => each.Stamp);
            modelBuilder.Entity<Scan>().Property(each => each.Text).Metadata.IsAutoLoaded = false;
            modelBuilder.Entity<Scan>().HasIndex(each => each.Text).IsUnique();
            modelBuilder.Entity<Cabinet>();
            modelBuilder.Entity<Drawer>().Property(each => each.TenantId).Metadata.IsAutoLoaded = false;
            modelBuilder.Entity<Binder>().ComplexCollection(each => each.Labels).ToJson();
            modelBuilder.Entity<Binder>().ComplexCollection(each => each.Tags).ToJson();
        }
    }
}
