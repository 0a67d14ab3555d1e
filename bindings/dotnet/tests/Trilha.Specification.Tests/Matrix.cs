namespace Trilha.Specification.Tests;

// Each suite in each setup. xunit finds only classes that are not generic.

public sealed class SqlitePlain() : Setup(Store.Sqlite, Mode.Plain)
{
    public class Concurrency(Concurrency.Data data) : Concurrency<SqlitePlain>(data);

    public class KeyFixup(KeyFixup.Data data) : KeyFixup<SqlitePlain>(data);

    public class SaveInterception(SaveInterception.Data data) : SaveInterception<SqlitePlain>(data);

    public class StoreGenerated(StoreGenerated.Data data) : StoreGenerated<SqlitePlain>(data);

    public class TransactionInterception(TransactionInterception.Data data)
        : TransactionInterception<SqlitePlain>(data);

    public class Transactions(Transactions.Data data) : Transactions<SqlitePlain>(data);
}

public sealed class SqliteIdle() : Setup(Store.Sqlite, Mode.Idle)
{
    public class Concurrency(Concurrency.Data data) : Concurrency<SqliteIdle>(data);

    public class KeyFixup(KeyFixup.Data data) : KeyFixup<SqliteIdle>(data);

    public class SaveInterception(SaveInterception.Data data) : SaveInterception<SqliteIdle>(data);

    public class StoreGenerated(StoreGenerated.Data data) : StoreGenerated<SqliteIdle>(data);

    public class TransactionInterception(TransactionInterception.Data data) : TransactionInterception<SqliteIdle>(data);

    public class Transactions(Transactions.Data data) : Transactions<SqliteIdle>(data);
}

public sealed class SqliteMessages() : Setup(Store.Sqlite, Mode.Messages)
{
    public class Concurrency(Concurrency.Data data) : Concurrency<SqliteMessages>(data);

    public class KeyFixup(KeyFixup.Data data) : KeyFixup<SqliteMessages>(data);

    public class SaveInterception(SaveInterception.Data data) : SaveInterception<SqliteMessages>(data);

    public class StoreGenerated(StoreGenerated.Data data) : StoreGenerated<SqliteMessages>(data);

    public class TransactionInterception(TransactionInterception.Data data)
        : TransactionInterception<SqliteMessages>(data);

    public class Transactions(Transactions.Data data) : Transactions<SqliteMessages>(data);
}

public sealed class PostgresPlain() : Setup(Store.Postgres, Mode.Plain)
{
    public class Concurrency(Concurrency.Data data) : Concurrency<PostgresPlain>(data);

    public class KeyFixup(KeyFixup.Data data) : KeyFixup<PostgresPlain>(data);

    public class SaveInterception(SaveInterception.Data data) : SaveInterception<PostgresPlain>(data);

    public class StoreGenerated(StoreGenerated.Data data) : StoreGenerated<PostgresPlain>(data);

    public class TransactionInterception(TransactionInterception.Data data)
        : TransactionInterception<PostgresPlain>(data);

    public class Transactions(Transactions.Data data) : Transactions<PostgresPlain>(data);
}

public sealed class PostgresIdle() : Setup(Store.Postgres, Mode.Idle)
{
    public class Concurrency(Concurrency.Data data) : Concurrency<PostgresIdle>(data);

    public class KeyFixup(KeyFixup.Data data) : KeyFixup<PostgresIdle>(data);

    public class SaveInterception(SaveInterception.Data data) : SaveInterception<PostgresIdle>(data);

    public class StoreGenerated(StoreGenerated.Data data) : StoreGenerated<PostgresIdle>(data);

    public class TransactionInterception(TransactionInterception.Data data)
        : TransactionInterception<PostgresIdle>(data);

    public class Transactions(Transactions.Data data) : Transactions<PostgresIdle>(data);
}

public sealed class PostgresMessages() : Setup(Store.Postgres, Mode.Messages)
{
    public class Concurrency(Concurrency.Data data) : Concurrency<PostgresMessages>(data);

    public class KeyFixup(KeyFixup.Data data) : KeyFixup<PostgresMessages>(data);

    public class SaveInterception(SaveInterception.Data data) : SaveInterception<PostgresMessages>(data);

    public class StoreGenerated(StoreGenerated.Data data) : StoreGenerated<PostgresMessages>(data);

    public class TransactionInterception(TransactionInterception.Data data)
        : TransactionInterception<PostgresMessages>(data);

    public class Transactions(Transactions.Data data) : Transactions<PostgresMessages>(data);
}
