using Microsoft.EntityFrameworkCore.Infrastructure;

namespace Trilha.Tests;

/// <summary>One context that works for several tenants.</summary>
public class TenantSwitchTests
{
    private const string Advice = "call SaveChanges before you switch to the next";
    private static readonly string[] Tenants = ["acme", "globex"];

    public enum Job
    {
        LoadsForEach,
        LoadsFirst,
        Adds,
        LastHasNothing,
    }

    public enum Way
    {
        Raise,
        Enqueue,
        EnqueueNow,
    }

    [Theory, EveryCase]
    public async Task A_job_that_saves_two_tenants_events_at_once_is_refused(Store store, Job job)
    {
        await using var app = await WithOrdersAsync(store);
        var db = app.Db();
        var loaded = job == Job.LoadsFirst ? Tenants.ToDictionary(tenant => tenant, Load) : [];
        foreach (var tenant in Tenants)
        {
            db.Tenant = tenant;
            if (job == Job.Adds)
                db.Add(Order.Approved(tenant));
            else if (job == Job.LastHasNothing && tenant == "globex")
                Assert.Empty(db.Orders.Where(each => each.Name == "none"));
            else
                Change(loaded.GetValueOrDefault(tenant) ?? Load(tenant));
        }
        await db.SaveChangesAsync().IsRefused(Advice);
        await db.SaveChangesAsync().IsRefused(Advice);
        Assert.Empty(app.Messages);
        Assert.Empty(app.Events);

        Order Load(string tenant)
        {
            db.Tenant = tenant;
            return db.Orders.Single(each => each.Name == tenant);
        }
    }

    [Theory, EveryCase]
    public async Task The_rows_show_a_switch_that_no_query_follows(bool hasFallback, bool restores, bool dispatches)
    {
        await using var app = WithAccounts();
        var db = app.Db();
        db.Tenant = hasFallback ? "main" : null;
        var accounts = db.Set<Account>().IgnoreQueryFilters().OrderBy(each => each.Id).ToList();
        foreach (var account in accounts)
        {
            db.Tenant = account.TenantId;
            if (!dispatches)
                account.Raise(new Approved(account.TenantId));
        }
        if (restores && hasFallback && !dispatches)
            db.Tenant = "main";
        if (dispatches)
            db.BeforeSave = self => accounts.ForEach(each => self.Enqueue(new Approved(each.TenantId), each));
        await db.Save(async: true).IsRefused(Advice);
        Assert.Empty(app.Messages);
    }

    [Fact, Trait("Tier", "core")]
    public async Task A_row_that_was_changed_before_the_tenant_is_restored_is_refused()
    {
        await using var app = WithAccounts();
        var db = app.Db();
        db.Tenant = "acme";
        db.Set<Account>().Single().Raise(new Approved("acme"));
        db.Tenant = "main";
        await db.SaveChangesAsync().IsRefused(Advice);
        db.Tenant = "acme";
        await db.SaveChangesAsync();
        AssertOwnTenants(app, "acme");
    }

    [Fact]
    public async Task The_event_of_a_failed_save_does_not_go_with_the_next_tenant()
    {
        await using var app = await WithOrdersAsync(Store.Sqlite);
        var db = app.Db();
        var orders = db.Orders.OrderBy(each => each.Id).ToList();
        db.Tenant = "acme";
        Change(orders[0]);
        await CarelessSaveTests.Conflict(app, db, "version = 5 WHERE name = 'acme'");
        db.Tenant = "globex";
        Change(orders[1]);
        await db.SaveChangesAsync().IsRefused(Advice);
    }

    [Fact]
    public async Task A_switch_of_the_company_is_refused_too()
    {
        string? company = null;
        await using App app = new(Store.Sqlite) { Purchasing = t => t.CompanyFrom(_ => company) };
        var db = app.Db();
        foreach (var each in new[] { "north", "south" })
            db.Add(Order.Approved(company = each));
        await db.SaveChangesAsync().IsRefused("another company");
    }

    [Theory, EveryCase, Trait("Tier", "core")]
    public async Task A_context_may_save_once_for_each_tenant(Store store, bool loadsFirst, bool queriesBeforeSave)
    {
        await using var app = await WithOrdersAsync(store);
        var db = app.Db();
        var loaded = loadsFirst ? db.Orders.ToList() : null;
        foreach (var tenant in Tenants)
        {
            db.Tenant = tenant;
            Change(loaded?.Find(each => each.Name == tenant) ?? db.Orders.Single(each => each.Name == tenant));
            if (queriesBeforeSave)
                Assert.True(db.Orders.Any());
            db.Add(Order.Approved(tenant));
            await db.SaveChangesAsync();
        }
        AssertOwnTenants(app, "acme", "acme", "globex", "globex");
    }

    [Theory, EveryCase]
    public async Task The_tenant_may_be_set_between_the_load_and_the_change(bool hasFallback, bool hasColumn)
    {
        await using var app = hasColumn ? WithAccounts() : await WithOrdersAsync(Store.Sqlite);
        var db = app.Db();
        db.Tenant = hasFallback ? "main" : null;
        Entity row = hasColumn
            ? db.Set<Account>().IgnoreQueryFilters().Single(each => each.Id == 1)
            : db.Orders.First();
        db.Tenant = "acme";
        row.Raise(new Approved("acme"));
        Assert.Empty(db.Set<Line>());
        await db.Save(hasColumn ? Order.Approved("acme") : new Order());
        AssertOwnTenants(app, hasColumn ? ["acme", "acme"] : ["acme"]);
    }

    [Fact]
    public async Task A_function_that_throws_without_a_tenant_stops_no_query()
    {
        await using App app = new(Store.Sqlite)
        {
            Purchasing = t => t.TenantFrom(db => db.Tenant ?? throw new InvalidOperationException()),
        };
        var db = app.Db();
        Assert.Empty(db.Orders);
        db.Add(Order.Approved("acme"));
        db.Tenant = "acme";
        await db.SaveChangesAsync();
        AssertOwnTenants(app, "acme");
    }

    [Fact]
    public async Task A_context_that_tracks_nothing_is_not_asked_for_its_tenant()
    {
        var calls = 0;
        await using App app = new(Store.Sqlite)
        {
            Purchasing = t =>
                t.TenantFrom(_ =>
                {
                    calls++;
                    return "acme";
                }),
        };
        await app.Db().Save(new Order());
        calls = 0;
        Assert.Single(app.Db().Orders.AsNoTracking());
        Assert.Equal(0, calls);
        Assert.Single(app.Db().Orders);
        Assert.Equal(1, calls);
    }

    [Theory, EveryCase(AllCombinations = true)]
    public async Task A_message_of_another_tenant_s_row_is_refused(Way way, bool columnHasOtherKey, bool isOwnRow)
    {
        await using var app = WithAccounts();
        if (columnHasOtherKey)
            app.Purchasing = t => t.TenantFrom(db => $"{db.Tenant}.example");
        var db = app.Db();
        db.Tenant = isOwnRow ? "globex" : "acme";
        var account = db.Set<Account>().IgnoreQueryFilters().Single(each => each.TenantId == "globex");
        var sending = db.ExecuteInTransactionAsync(async token =>
        {
            if (way == Way.Raise)
                account.Raise(new Approved("a"));
            else if (way == Way.Enqueue)
                db.Enqueue(new Approved("a"), account);
            else
                await db.EnqueueNowAsync(new Approved("a"), account, cancellationToken: token);
        });
        await (isOwnRow ? sending : sending.IsRefused("EnqueueOptions.TenantId"));
        Assert.Equal(isOwnRow ? [columnHasOtherKey ? "globex.example" : "globex"] : [], app.Stored("tenant_id"));
    }

    [Theory]
    [InlineData(typeof(ByCompanyId), true)]
    [InlineData(typeof(ByTenantAndBranch), true)]
    [InlineData(typeof(ByEquals), true)]
    [InlineData(typeof(ByCombinedFilter), true)]
    [InlineData(typeof(OfAnotherBranch), false)]
    [InlineData(typeof(Unfiltered), true)]
    [InlineData(typeof(ByUserUnlessManager), false)]
    [InlineData(typeof(Lease), false)]
    [InlineData(typeof(Deal), false)]
    [InlineData(typeof(ByRole), false)]
    public async Task Under_tenant_1_a_row_with_the_number_2_is_refused_if_that_is_its_tenant(
        Type entity,
        bool isRefused
    )
    {
        await using var app = WithAccounts();
        var db = app.Db();
        db.Tenant = "1";
        var create = entity.GetConstructors()[0];
        var row = create.Invoke([.. create.GetParameters().Select(each => each.DefaultValue)]);
        var error = Record.Exception(() => db.Enqueue(new Approved("a"), db.Attach(row).Entity));
        await db.SaveChangesAsync();
        Assert.Equal(isRefused, error?.Message.Contains("another tenant") == true);
        Assert.Equal(isRefused ? [] : ["1"], app.Stored("tenant_id"));
    }

    [Theory, EveryCase(AllCombinations = true)]
    public async Task A_row_that_the_filter_hides_is_refused_whatever_its_column_is_called(Way way, bool isOwnRow)
    {
        await using var app = WithAccounts();
        app.Purchasing = t => t.TenantFrom(db => db.Tenant == "1" ? "acme" : "globex");
        app.Database.Query("CREATE TABLE Project (Id INTEGER PRIMARY KEY, OrgId); INSERT INTO Project VALUES (1, 2)");
        var db = app.Db();
        db.Tenant = isOwnRow ? "2" : "1";
        var project = db.Set<Project>().IgnoreQueryFilters().Single();
        var sending = db.ExecuteInTransactionAsync(async token =>
        {
            if (way == Way.Raise)
                project.Raise(new Approved("a"));
            else if (way == Way.Enqueue)
                db.Enqueue(new Approved("a"), project);
            else
                await db.EnqueueNowAsync(new Approved("a"), project, cancellationToken: token);
        });
        await (isOwnRow ? sending : sending.IsRefused("EnqueueOptions.TenantId"));
        Assert.Equal(isOwnRow ? ["globex"] : [], app.Stored("tenant_id"));
    }

    [Fact]
    public async Task A_new_row_for_another_user_passes_where_rows_have_no_tenant_column()
    {
        await using var app = WithAccounts();
        app.Purchasing = t => t.TenantFrom(_ => "acme");
        app.Database.Query("CREATE TABLE Assignment (Id INTEGER PRIMARY KEY, UserId)");
        var db = app.Db();
        db.Tenant = "ana";
        db.Enqueue(new Approved("acme"), db.Add(new Assignment(1, "bia")).Entity);
        await db.SaveChangesAsync();
        AssertOwnTenants(app, "acme");
    }

    [Fact]
    public async Task Another_user_s_row_passes_if_a_column_holds_its_tenant()
    {
        await using var app = WithAccounts();
        var db = app.Db();
        db.Tenant = "acme";
        db.Enqueue(new Approved("acme"), db.Attach(new Reminder(1, "acme", "another user")).Entity);
        await db.SaveChangesAsync();
        AssertOwnTenants(app, "acme");
    }

    [Fact]
    public async Task Naming_the_tenant_does_not_excuse_another_company_s_row()
    {
        await using var app = WithAccounts();
        app.Purchasing = t => t.TenantFrom(_ => "acme").CompanyFrom(db => db.Tenant);
        var db = app.Db();
        db.Tenant = "1";
        var row = db.Attach(new ByCompanyId()).Entity;
        Assert.Contains(
            "another company",
            Record.Exception(() => db.Enqueue(new Approved("a"), row, new() { TenantId = "acme" }))!.Message
        );
        db.Enqueue(new Approved("a"), row, new() { TenantId = "acme", CompanyId = "2" });
        await db.SaveChangesAsync();
        Assert.Equal(["acme|2"], app.Stored("tenant_id, company_id"));
    }

    [Fact]
    public async Task A_new_row_may_get_its_tenant_after_its_enqueue()
    {
        await using var app = WithAccounts();
        var (db, account) = (app.Db(), new Account { TenantId = "unknown" });
        db.Tenant = "acme";
        db.Enqueue(new Approved("acme"), db.Add(account).Entity);
        account.TenantId = "acme";
        await db.SaveChangesAsync();
        AssertOwnTenants(app, "acme");
    }

    [Fact]
    public async Task An_enqueue_may_name_the_tenant_of_another_tenant_s_row()
    {
        await using var app = WithAccounts();
        var db = app.Db();
        db.Tenant = "main";
        foreach (var account in db.Set<Account>().IgnoreQueryFilters().ToList())
            db.Enqueue(new Approved(account.TenantId), account, new() { TenantId = account.TenantId });
        await db.SaveChangesAsync();
        AssertOwnTenants(app, Tenants);
    }

    [Fact]
    public async Task A_new_row_that_gets_another_tenant_after_its_enqueue_is_refused()
    {
        await using var app = WithAccounts();
        var (db, account) = (app.Db(), new Account());
        db.Tenant = "acme";
        db.Enqueue(new Approved("a"), db.Add(account).Entity);
        account.TenantId = "globex";
        await db.SaveChangesAsync().IsRefused("EnqueueOptions.TenantId");
        Assert.Empty(app.Messages);
    }

    [Theory, EveryCase(AllCombinations = true)]
    public async Task A_new_row_is_checked_against_the_tenant_of_its_enqueue(
        bool isOwnRow,
        bool endsWithoutTenant,
        bool columnHasOtherKey
    )
    {
        await using var app = WithAccounts();
        if (columnHasOtherKey)
            app.Purchasing = t => t.TenantFrom(db => db.Tenant?.Insert(0, "www."));
        var db = app.Db();
        db.Tenant = "acme";
        db.Enqueue(new Approved("a"), db.Add(new Account { TenantId = isOwnRow ? "acme" : "globex" }).Entity);
        db.Tenant = endsWithoutTenant ? null : "globex";
        await (isOwnRow ? db.SaveChangesAsync() : db.SaveChangesAsync().IsRefused("another tenant"));
        Assert.Equal(isOwnRow ? [columnHasOtherKey ? "www.acme" : "acme"] : [], app.Stored("tenant_id"));
    }

    [Theory, EveryCase, Trait("Tier", "core")]
    public async Task Enqueue_and_Audit_take_the_tenant_of_their_call(Store store)
    {
        await using App app = new(store, audited: true) { Purchasing = t => t.TenantFrom(db => db.Tenant).WithAudit() };
        var db = app.Db();
        foreach (var tenant in Tenants)
        {
            db.Tenant = tenant;
            db.Enqueue(new Approved(tenant), db.Add(new Order()).Entity);
            db.Audit(AuditEntry.Builder("Order", tenant).WithAction("purchasing.order.approved").Build());
        }
        await db.SaveChangesAsync();
        AssertOwnTenants(app, Tenants);
        foreach (var tenant in Tenants)
            Assert.Equal(tenant, Assert.Single(await AuditTests.Query(app, tenant)).EntityId);
    }

    private static void Change(Order order)
    {
        order.Version++;
        order.Raise(new Approved(order.Name));
    }

    private static void AssertOwnTenants(App app, params string[] tenants)
    {
        Assert.Equal(tenants, app.Messages.Order());
        Assert.Equal(app.Messages, app.Stored("tenant_id"));
    }

    private static async Task<App> WithOrdersAsync(Store store)
    {
        App app = new(store) { Purchasing = t => t.TenantFrom(db => db.Tenant) };
        foreach (var tenant in Tenants)
            await app.Db().Save(new Order { Name = tenant });
        return app;
    }

    private static App WithAccounts()
    {
        App app = new(Store.Sqlite)
        {
            Purchasing = t => t.TenantFrom(db => db.Tenant),
            Options = options => options.ReplaceService<IModelCustomizer, WithAccount>(),
        };
        app.Database.Query("CREATE TABLE Account (Id INTEGER PRIMARY KEY, TenantId)");
        app.Database.Query("INSERT INTO Account VALUES (1, 'acme'), (2, 'globex')");
        return app;
    }

    private sealed class Account : Entity
    {
        public int Id { get; set; }
        public string TenantId { get; set; } = "";
    }

    private sealed class Project : Entity
    {
        public int Id { get; set; }
        public string OrgId { get; set; } = "";
    }

    private sealed record Assignment(int Id, string UserId);

    private sealed record Reminder(int Id, string OrgId, string UserId);

    private sealed record Deal(int Id = 1, string BuyingTenant = "2", string SellingTenant = "1");

    private sealed record ByRole(int Id = 1, string Buyer = "2", string Seller = "1");

    private sealed record ByCombinedFilter(int Id = 1, string OrgId = "2");

    private sealed record OfAnotherBranch(int Id = 1, string TenantId = "1", string BranchId = "2");

    private sealed record ByCompanyId(int Id = 1, string CompanyId = "2");

    private sealed record ByTenantAndBranch(int Id = 1, string TenantId = "2", string BranchId = "1");

    private sealed record ByEquals(int Id = 1, string TenantId = "2");

    private sealed record Unfiltered(int Id = 1, int TenantId = 2);

    private sealed record Lease(int Id = 1, string OrgId = "1", int TenantId = 2);

    private sealed record ByUserUnlessManager(int Id = 1, string UserId = "2");

    private sealed class WithAccount(ModelCustomizerDependencies dependencies) : ModelCustomizer(dependencies)
    {
        public override void Customize(ModelBuilder modelBuilder, DbContext context)
        {
            base.Customize(modelBuilder, context);
            if (context is not PurchasingDb db)
                return;
            modelBuilder.Entity<Account>().HasQueryFilter(each => each.TenantId == db.Tenant);
            modelBuilder.Entity<ByCompanyId>().HasQueryFilter(each => each.CompanyId == db.Tenant);
            modelBuilder
                .Entity<ByTenantAndBranch>()
                .HasQueryFilter(each => each.TenantId == db.Tenant && each.BranchId == db.Tenant);
            modelBuilder.Entity<ByEquals>().HasQueryFilter(each => each.TenantId.Equals(db.Tenant));
            modelBuilder.Entity<Unfiltered>();
            modelBuilder.Entity<ByCombinedFilter>().HasQueryFilter(each => each.OrgId == db.Tenant & each.Id > 0);
            modelBuilder
                .Entity<ByRole>()
                .HasQueryFilter(each => db.AcceptsChanges ? each.Seller == db.Tenant : each.Buyer == db.Tenant);
            modelBuilder
                .Entity<OfAnotherBranch>()
                .HasQueryFilter(each => each.TenantId == db.Tenant && each.BranchId == db.Tenant);
            modelBuilder.Entity<Assignment>().HasQueryFilter(each => each.UserId == db.Tenant);
            modelBuilder.Entity<Project>().HasQueryFilter(each => each.OrgId == db.Tenant);
            modelBuilder
                .Entity<Reminder>()
                .HasQueryFilter(each => each.OrgId == db.Tenant && each.UserId == db.Tenant!.ToUpperInvariant());
            modelBuilder
                .Entity<Deal>()
                .HasQueryFilter(each => each.BuyingTenant == db.Tenant || each.SellingTenant == db.Tenant);
            modelBuilder.Entity<Lease>().HasQueryFilter(each => each.OrgId == db.Tenant);
            modelBuilder
                .Entity<ByUserUnlessManager>()
                .HasQueryFilter(each => db.AcceptsChanges || each.UserId == db.Tenant);
        }
    }
}
