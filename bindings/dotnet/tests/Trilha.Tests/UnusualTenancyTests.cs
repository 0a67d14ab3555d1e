using System.Net;
using System.Text;
using Microsoft.AspNetCore.Builder;

namespace Trilha.Tests;

/// <summary>A message of the tenant acme meets rows and filters that are not about tenants.</summary>
public class UnusualTenancyTests
{
    [Theory, EveryCase]
    public async Task Middleware_is_enough_beside_other_filters_and_shared_rows(bool hasTenantFrom, bool inserts)
    {
        await using var app = Create<OfficeDb>(t =>
            (hasTenantFrom ? t.TenantFrom(db => db.Tenant) : t).Use<RestoreTenant>()
        );
        app.Handle = async call =>
        {
            var db = call.Context.Services.GetRequiredService<OfficeDb>();
            if (inserts)
                db.Add(new Template());
            else
                await db.Set<Draft>().CountAsync();
        };
        await DeliverAsync<OfficeDb>(app);
        Assert.Single(app.Calls);
    }

    [Theory, EveryCase]
    public async Task Middleware_that_sets_nothing_is_not_enough(bool inserts)
    {
        await using var app = Create<OfficeDb>(t => t.Use<RestoreTenant>());
        app.Handle = async call =>
        {
            var db = call.Context.Services.GetRequiredService<OfficeDb>();
            call.Context.Services.GetRequiredService<CurrentTenant>().Id = null;
            if (inserts)
                db.Add(new Template());
            else
                await db.Set<Template>().CountAsync();
        };
        await DeliverAsync<OfficeDb>(app).IsRefused("lacks its tenant");
    }

    [Fact]
    public async Task Filters_for_deleted_rows_times_and_users_need_no_tenant()
    {
        await using var app = Create<BlogDb>(_ => { });
        app.Handle = async call =>
        {
            var db = call.Context.Services.GetRequiredService<BlogDb>();
            app.Events.Enqueue($"{await db.Set<Post>().CountAsync() + await db.Set<Draft>().CountAsync()}");
            db.AddRange(new Post(), new Draft());
        };
        await DeliverAsync<BlogDb>(app);
        Assert.Single(app.Get<BlogDb>().Set<Post>());
    }

    [Theory]
    [InlineData("shared rows", true)]
    [InlineData("a tenant's rows", false)]
    [InlineData("raw SQL", false)]
    public async Task A_cache_with_its_own_scope_may_read_only_shared_rows(string reads, bool passes)
    {
        await using var app = Create<OfficeDb>(t => t.TenantFrom(db => db.Tenant).Use<RestoreTenant>());
        app.Handle = async _ =>
        {
            await using var scope = app.Host.Services.CreateAsyncScope();
            var db = scope.ServiceProvider.GetRequiredService<OfficeDb>();
            await (
                reads switch
                {
                    "shared rows" => db.Set<Post>().CountAsync(),
                    "raw SQL" => db
                        .Database.SqlQuery<int>($"SELECT Id FROM Template WHERE Tenant = {db.Tenant}")
                        .CountAsync(),
                    _ => db.Set<Template>().CountAsync(),
                }
            );
        };
        var delivery = DeliverAsync<OfficeDb>(app);
        await (passes ? delivery : delivery.IsRefused("inject the OfficeDb of the scope"));
    }

    [Theory, EveryCase]
    public async Task A_webhook_s_handler_needs_its_tenant(bool restores)
    {
        await using var app = Create<OfficeDb>(
            t => _ = restores ? t.TenantFrom(db => db.Tenant).Use<RestoreTenant>() : t.TenantFrom(db => db.Tenant),
            web => web.MapTrilhaInbox("/", "office", Web.Secret)
        );
        app.Handle = call =>
        {
            var db = call.Context.Services.GetRequiredService<OfficeDb>();
            return Task.FromResult(db.Add(new Template { Tenant = db.Tenant }));
        };
        await app.Host.StartAsync();
        MessageContext message = new()
        {
            MessageId = Guid.NewGuid(),
            Name = "filed",
            Origin = "office",
            TenantId = "acme",
            Aggregate = new("item", "1"),
            Sequence = 1,
            Payload = """{"note":"a"}"""u8.ToArray(),
        };
        var (status, _) = await app.Client.PostSigned("/", Encoding.UTF8.GetString(message.ToCloudEvent()));
        Assert.Equal(restores, status < HttpStatusCode.Ambiguous);
        Assert.Equal(!restores, status >= HttpStatusCode.InternalServerError);
        Assert.Equal(restores ? ["acme"] : [], app.Database.Query("SELECT Tenant FROM Template"));
    }

    private static App Create<T>(Action<TrilhaBuilder<T>> configure, Action<WebApplication>? map = null)
        where T : DbContext
    {
        var app = App.Uninstalled(Store.Sqlite);
        app.Map = map;
        app.Register = services =>
            services
                .AddTrilhaTesting()
                .AddDbContext<T>(options => options.UseSqlite(app.Database.ConnectionString))
                .AddTrilha<T>("office", t =>
                    configure(t.Message<Approved>("filed", to: "office").Handle<Approved, Scripted>())
                );
        app.Install<T>();
        return app;
    }

    private static async Task DeliverAsync<T>(App app)
        where T : DbContext
    {
        var db = app.Get<T>();
        db.Enqueue(new Approved("a"), new AggregateKey("item", "1"), new() { TenantId = "acme" });
        await db.SaveChangesAsync();
        await app.Tester.DeliverAsync();
    }

    /// <summary>One without a tenant is for all of them.</summary>
    private sealed class Template
    {
        public int Id { get; set; }
        public string? Tenant { get; set; }
    }

    private sealed class Draft
    {
        public int Id { get; set; }
        public string? UserId { get; set; }
    }

    private sealed class Post
    {
        public int Id { get; set; }
        public string? DeletedBy { get; set; }
        public DateTime PublishedAt { get; set; }
    }

    private sealed record View(bool ShowsDeleted, DateTime Now);

    private sealed class OfficeDb(DbContextOptions<OfficeDb> options, CurrentTenant current) : DbContext(options)
    {
        public string? Tenant => current.Id;
        public string? UserId { get; set; }

        protected override void OnModelCreating(ModelBuilder modelBuilder)
        {
            modelBuilder.Entity<Template>().HasQueryFilter(each => each.Tenant == null || each.Tenant == current.Id);
            modelBuilder.Entity<Draft>().HasQueryFilter(each => UserId == null || each.UserId == UserId);
            modelBuilder.Entity<Post>();
        }
    }

    private sealed class BlogDb(DbContextOptions<BlogDb> options) : DbContext(options)
    {
        public View View { get; } = new(false, DateTime.UtcNow);
        public string? UserId { get; set; }

        protected override void OnModelCreating(ModelBuilder modelBuilder)
        {
            modelBuilder
                .Entity<Post>()
                .HasQueryFilter(each => (View.ShowsDeleted || each.DeletedBy == null) && each.PublishedAt <= View.Now);
            modelBuilder.Entity<Draft>().HasQueryFilter(each => UserId == null || each.UserId == UserId);
        }
    }

    private sealed class RestoreTenant(CurrentTenant tenant) : IMessageMiddleware
    {
        public Task InvokeAsync(MessageContext context, Func<Task> next, CancellationToken cancellationToken)
        {
            tenant.Id = context.TenantId;
            return next();
        }
    }
}
