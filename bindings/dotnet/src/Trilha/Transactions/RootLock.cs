namespace Trilha;

/// <summary>Locks the rows of aggregate roots on PostgreSQL, before an enqueue locks their aggregates.</summary>
/// <remarks>
/// A save that updates a root locks the row and then the aggregate. A transaction that enqueues first and updates the
/// root later would take them in the other order, and deadlock. The lock must not fail a save, so it is left out where
/// the login may not update the table, and above READ COMMITTED, where it could raise a serialization failure.
/// A handler takes it at any level, because that failure only repeats the handler.
/// It is given up after any other error, such as a row security policy's. It is also given up if it has to wait while another
/// transaction waits for this one: that one may hold the root and want a child's row, which would be a new deadlock.
/// </remarks>
internal static class RootLock
{
    // One wait is far below the default deadlock_timeout of a second.
    private const int WaitMs = 100;
    private const int WaitsMax = 50;

    /// <summary>Statements that return no row. A DO block takes no parameter, so a local setting carries it.</summary>
    /// <param name="parameter">Names a JSON object. Its "rows" each have a schema, a table, and a key by column. Its "repeats" is true for a handler with a snapshot.</param>
    public static string Sql(string parameter) =>
        $"""
            SELECT 1 WHERE pg_catalog.set_config('trilha.dotnet_roots', {parameter}, true) IS NULL;
            DO $lock$
            DECLARE
                roots json := current_setting('trilha.dotnet_roots');
                repeats boolean := roots ->> 'repeats';
                root json;
                target regclass;
                own_timeout text := current_setting('lock_timeout');
            BEGIN
                IF current_setting('transaction_isolation') <> 'read committed' AND NOT repeats THEN
                    RETURN;
                END IF;
                FOR wait IN 1..{WaitsMax} LOOP
                    BEGIN
                        PERFORM set_config('lock_timeout', '{WaitMs}', true);
                        FOR root IN SELECT json_array_elements(roots -> 'rows') LOOP
                            SELECT oid INTO target FROM pg_catalog.pg_class
                            WHERE relname = (root ->> 'table')::name AND relkind IN ('r', 'p')
                                AND CASE WHEN root ->> 'schema' IS NULL THEN pg_table_is_visible(oid)
                                    ELSE relnamespace = to_regnamespace(quote_ident(root ->> 'schema')) END
                                AND has_schema_privilege(relnamespace, 'USAGE')
                                AND has_table_privilege(oid, 'SELECT') AND has_any_column_privilege(oid, 'UPDATE');
                            CONTINUE WHEN NOT FOUND;
                            EXECUTE format('SELECT FROM %s WHERE %s FOR NO KEY UPDATE', target,
                                (SELECT string_agg(format('%I = %L', key, value), ' AND ') FROM json_each_text(root -> 'key')));
                        END LOOP;
                        PERFORM set_config('lock_timeout', own_timeout, true);
                        RETURN;
                    EXCEPTION
                        WHEN lock_not_available THEN
                            EXIT WHEN EXISTS (SELECT FROM pg_catalog.pg_locks
                                WHERE NOT granted AND pg_backend_pid() = ANY (pg_blocking_pids(pid)));
                        WHEN OTHERS THEN
                            IF repeats AND SQLSTATE = '40001' THEN
                                RAISE;
                            END IF;
                            RETURN;
                    END;
                END LOOP;
            END $lock$
            """;
}
