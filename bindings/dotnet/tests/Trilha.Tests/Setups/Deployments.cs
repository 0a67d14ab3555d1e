namespace Trilha.Tests;

/// <summary>Several builds of one application on one database. Each message's note is its aggregate and its number.</summary>
public abstract class Deployments
{
    protected sealed class Site(Store store) : IAsyncDisposable
    {
        private readonly List<App> replicas = [];
        private readonly List<string> sent = [];

        public TestDatabase Database { get; } = TestDatabase.Installed(store);
        public Bug Bug { get; } = new();
        public bool IsOrdered { get; init; }

        public List<string> Handled =>
            Database.Query("SELECT substr(note, 10) FROM reservations WHERE note LIKE 'forecast %' ORDER BY id");

        /// <summary>The module always has one other handler of the message, and a route to it.</summary>
        public async Task<App> StartAsync(
            Func<TrilhaBuilder<BudgetDb>, TrilhaBuilder<BudgetDb>> handlers,
            string? route = null,
            string module = "budget",
            Func<TrilhaBuilder<PurchasingDb>, TrilhaBuilder<PurchasingDb>>? purchasing = null
        )
        {
            App app = new(Database)
            {
                BudgetName = module,
                Purchasing = t => (purchasing?.Invoke(t) ?? t).Message<Approved>("order.approved", to: route ?? module),
                Budget = t => handlers(IsOrdered ? t.UseOrderedInbox() : t),
                Register = services => services.AddSingleton(Bug),
                Handle = call => Task.FromResult(call.Reserve()),
            };
            replicas.Add(app);
            await app.StartRelayAsync(options => options.MaxAttempts = 100_000);
            return app;
        }

        /// <summary>Runs the statement of AddTrilhaRoute or RemoveTrilhaRoute.</summary>
        public void Migrate(string verb, string destination, string message = "order.approved") =>
            Database.Query(
                store == Store.Sqlite
                    ? $"INSERT INTO outbox_purchasing.outbox_route_{verb} (type_pattern, destination_name) VALUES ('{message}', '{destination}')"
                    : $"SELECT outbox_purchasing.outbox_route_{verb}('{message}', '{destination}')::text"
            );

        public void RemoveAsOperator(string destination) =>
            TestDatabase.Run(
                $"{TestDatabase.Folder("Build")}/trilha",
                [
                    "outbox",
                    "route",
                    "order.approved",
                    destination,
                    "--remove",
                    "--store",
                    Database.ConnectionString,
                    "--schema",
                    "outbox_purchasing",
                ]
            );

        public bool HasRoute(string destination) =>
            Database
                .Query(
                    "SELECT destination_name FROM outbox_purchasing.outbox_route_named WHERE type_pattern = 'order.approved'"
                )
                .Contains(destination);

        public Task UntilMovedAsync(string destination) =>
            replicas[^1]
                .UntilAsync(() =>
                    Database
                        .Query(
                            "SELECT destination_name FROM outbox_purchasing.outbox_move_current WHERE type_pattern = 'order.approved'"
                        )
                        .Distinct()
                        .SequenceEqual([destination])
                );

        public async Task SendAsync(App producer, int count)
        {
            for (var i = 0; i < count; i++)
            {
                sent.Add($"{sent.Count % 3} {sent.Count}");
                await producer.SendAsync(new Approved(sent[^1]), sent[^1][..1]);
            }
        }

        /// <summary>Also asserts each aggregate's order, for the module's other handler too.</summary>
        public async Task AssertHandledOnceAsync()
        {
            await replicas[^1].UntilAsync(() => Handled.Count >= sent.Count);
            await replicas[^1].DeliveredAsync();
            Assert.Equal(sent.OrderBy(note => note[0]), Handled.OrderBy(note => note[0]));
            Assert.Equal(
                sent.OrderBy(note => note[0]),
                replicas[^1].Reservations.Where(note => char.IsDigit(note[0])).OrderBy(note => note[0])
            );
        }

        public async ValueTask DisposeAsync()
        {
            foreach (var replica in replicas)
                await replica.DisposeAsync();
            Database.Dispose();
        }
    }

    protected sealed class Bug
    {
        public bool IsPresent { get; set; }
        public int LosesAnswersFrom { get; set; } = int.MaxValue;
    }

    protected class Forecast(BudgetDb db, Bug bug) : IMessageHandler<Approved>
    {
        public Task HandleAsync(Approved message, MessageContext context, CancellationToken cancellationToken) =>
            bug.IsPresent
                ? throw new InvalidOperationException("The forecast has a bug.")
                : Task.FromResult(db.Add(new Reservation { Note = $"forecast {message.Note}" }));
    }

    protected sealed class Prediction(BudgetDb db, Bug bug) : Forecast(db, bug);

    protected sealed class Resting : Idle;

    protected class Idle : IMessageHandler<Approved>
    {
        public Task HandleAsync(Approved message, MessageContext context, CancellationToken cancellationToken) =>
            Task.CompletedTask;
    }
}
