# partition: the conversion, what must hold after it, and maintenance.
import itertools
import re
import secrets
import subprocess
import uuid

from months import SPAN, assert_every_id_has_its_key, convert, findings, insert, let_a_month_pass, next_month, partitions, status
from support import postgres, tap
from support.archive import Log, Scene
from support.server import Server
from support.stores import parsed

FIRST_ID = uuid.UUID(int=1)


def test_a_dry_run_names_both_consequences_and_changes_nothing():
    with Scene((2,)) as s:
        out = s.log.run("log", "partition").out
        assert "Sequence numbers jump" in out and "conflict target" in out and "--yes" in out
        assert "no partitions" in s.log.run("log", "maintain").out
        assert status(s.log)["layout"] == "plain" and findings(s.log) == []
        lite = Log(s.folder, "sqlite:lite.db")
        lite.run("init")
        assert "only a PostgreSQL log" in convert(lite, status=1).err


def test_a_conversion_that_is_killed_after_every_step_finishes_without_rewriting_the_table():
    with Scene((7,)) as s:
        s.log.consume("billing", "--type", "pedido.criado", handler="false")
        files = ("SELECT relfilenode FROM pg_class WHERE oid = '{0}'::regclass "
                 "OR oid IN (SELECT indexrelid FROM pg_index WHERE indrelid = '{0}'::regclass) ORDER BY 1")
        before, rows, letters = s.log.sql(files.format("core.event_log")), s.log.rows(), s.log.run("dlq", "list", "--json").out
        kills = 0
        while s.folder.run("log", "partition", "--yes", "--batch", "5", TRILHA_STORE=s.log.url, TRILHA_FAULT="partition.step.committed=kill:1").status:
            kills += 1
            assert kills < 50
            s.log.sql(insert())
            s.log.refuses(insert(FIRST_ID), "event_log_event_id_key")
            if kills == 3:
                assert "unfinished" in findings(s.log)[0][1]
        assert kills >= 11 and partitions(s.log) == [0, 1] and [level for level, _ in findings(s.log)] == ["ok"]
        assert s.log.sql(files.format("core.event_log_0")) == before and s.log.rows()[:len(rows)] == rows
        assert letters and s.log.run("dlq", "list", "--json").out == letters
        assert_every_id_has_its_key(s.log)


def test_the_guarantees_of_the_log_hold_across_partitions():
    with Scene((3,)) as s:
        convert(s.log)
        assert next_month(s.log) == [("opened", "event_log_1"), ("created", "event_log_2"), ("closing", "event_log_0"), ("closed", "event_log_0")]
        assert s.log.publish(1) == [2 * SPAN + 1]
        for table in ("event_log", "event_log_1"):
            s.log.refuses(insert(FIRST_ID, table), "event_log_event_id_key")
            assert s.log.sql(insert(table=table), "SELECT mode FROM pg_locks WHERE relation = 'core.event_log_turn'::regclass AND pid = pg_backend_pid()")
        for table in ("event_log", "event_log_0", "event_log_1", "event_key"):
            s.log.refuses(f"UPDATE core.{table} SET event_id = event_id", "append-only")
            s.log.refuses(f"DELETE FROM core.{table}", "append-only")
            s.log.refuses(f"TRUNCATE core.{table} CASCADE", "append-only")
        s.log.refuses(insert() + " ON CONFLICT (event_id) DO NOTHING", "no unique or exclusion constraint")
        s.log.refuses(insert().replace("now()", "'infinity'"), "event_log_timestamp_range")
        s.log.refuses("INSERT INTO core.dead_letter_queue (event_id, sequence_number, colonia, mensagem_erro) VALUES (gen_random_uuid(), 1, 'c', 'e')",
                      "dead_letter_queue_event_id_fkey")
        wanted = [int(n) for n, in s.log.sql("SELECT sequence_number FROM core.event_log WHERE tipo = 'pedido.criado' ORDER BY 1")]
        assert s.log.consume("billing", "--type", "pedido.criado") == wanted
        assert_every_id_has_its_key(s.log)
        s.log.sql("ALTER TABLE core.event_log_2 DISABLE TRIGGER event_log_append_only")
        assert "event_log_2" in s.log.run("log", "status", status=4).err


def test_grants_views_triggers_indexes_and_publications_move_to_the_new_table():
    role = "reports_" + secrets.token_hex(4)
    with Scene((3,)) as s:
        s.log.sql(f"CREATE ROLE {role}", f"GRANT SELECT (tipo) ON core.event_log TO {role} WITH GRANT OPTION", f"GRANT TRIGGER ON core.event_log TO {role}",
                  "CREATE VIEW public.recent WITH (security_barrier) AS SELECT tipo FROM core.event_log",
                  "CREATE MATERIALIZED VIEW public.totals AS SELECT count(*) FROM core.event_log",
                  "CREATE TABLE public.seen (id uuid REFERENCES core.event_log (event_id))",
                  "CREATE FUNCTION public.see() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO public.seen VALUES (NEW.event_id); RETURN NULL; END'",
                  "CREATE TRIGGER see AFTER INSERT ON core.event_log FOR EACH ROW EXECUTE FUNCTION public.see()",
                  "ALTER TABLE core.event_log REPLICA IDENTITY FULL", "CREATE INDEX by_payload ON core.event_log USING gin (payload jsonb_path_ops)",
                  "CREATE PUBLICATION feed FOR TABLE core.event_log (sequence_number, tipo) WHERE (sequence_number > 2)")
        try:
            out = convert(s.log, status=1).out
            assert out.count("obstacle: ") == 3 and "public.totals" in out and "seen_id_fkey" in out and "publish_via_partition_root" in out, out
            assert status(s.log)["layout"] == "plain"
            s.log.sql("DROP MATERIALIZED VIEW public.totals", "ALTER TABLE public.seen DROP CONSTRAINT seen_id_fkey",
                      "ALTER PUBLICATION feed SET (publish_via_partition_root = true)")
            kept = ("SELECT a::text FROM pg_class c, unnest(coalesce(c.relacl, acldefault('r', c.relowner))) a "
                    "WHERE c.oid = 'core.event_log'::regclass "
                    "UNION SELECT attname || a::text FROM pg_attribute, unnest(attacl) a WHERE attrelid = 'core.event_log'::regclass "
                    "UNION SELECT t::text FROM pg_publication_tables t UNION SELECT reloptions::text FROM pg_class WHERE relname = 'recent' ORDER BY 1")
            before = s.log.sql(kept)
            s.log.sql(f"ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO {role}")
            convert(s.log)
            next_month(s.log)
            s.log.publish(2)
            assert s.log.sql(kept) == before
            assert s.log.sql(f"SELECT has_any_column_privilege('{role}', 'core.event_log_' || n, 'SELECT') FROM generate_series(0, 1) n") == [("f",), ("f",)]
            assert s.log.number("SELECT count(*) FROM public.recent") == 8 and s.log.number("SELECT count(*) FROM public.seen") == 2
            assert s.log.number("SELECT count(*) FROM pg_inherits WHERE inhparent = 'core.by_payload'::regclass") == 3
            assert s.log.sql("SELECT DISTINCT relreplident FROM pg_class WHERE oid = ANY (core.log_tables())") == [("f",)]
        finally:
            s.log.sql(f"DROP OWNED BY {role}", f"DROP ROLE {role}")


def test_a_writer_publishes_reads_and_maintains_but_cannot_convert():
    role = "writer_" + secrets.token_hex(4)
    with Scene((2,)) as s:
        s.log.sql(f"CREATE ROLE {role}", f"SELECT core.trilha_grant('{role}', 'writer')")
        writer = Log(s.folder, s.log.url + ("&" if "?" in s.log.url else "?") + f"options=-crole%3D{role}")
        try:
            assert "owner" in convert(writer, status=1).err
            convert(s.log)
            let_a_month_pass(s.log)
            assert "opened event_log_1" in writer.run("log", "maintain").out
            assert writer.publish(2) == [2 * SPAN + 1, 2 * SPAN + 2]
            writer.run("events", "show", str(FIRST_ID))
            assert writer.consume("billing", "--type", "pedido.criado")[-1] == 2 * SPAN + 2
            assert s.log.sql("SELECT statement FROM core.trilha_rights_differences(NULL)") == []
        finally:
            postgres.disconnect(writer.url)
            s.log.sql(f"DROP OWNED BY {role}", f"DROP ROLE {role}")


def touched(log, statement):
    """The partitions that a statement locks, and so all that it can have read."""
    return [int(n) for n, in log.sql(statement, "SELECT DISTINCT substring(relation::regclass::text, '^core.event_log_([0-9]+)$')::int AS n FROM pg_locks "
                                                "WHERE pid = pg_backend_pid() AND relation::regclass::text ~ '^core.event_log_[0-9]+$' ORDER BY n")]


def test_reads_by_id_sequence_and_time_skip_other_partitions():
    with Scene((4,)) as s:
        convert(s.log)
        for year in (2031, 2032, 2033):
            next_month(s.log)
            s.log.sql(insert(uuid.UUID(int=year)).replace("now()", f"'{year}-06-01'"))
        wanted = uuid.UUID(int=2032)
        assert touched(s.log, f"SELECT * FROM core.events_with_ids('{{{wanted}}}')") == [2]
        assert touched(s.log, f"SELECT * FROM core.event_position_of('{wanted}')") == [2]
        assert touched(s.log, "SELECT * FROM core.events_after(0, 3)") == [0, 1]
        assert s.log.sql("SELECT * FROM core.events_after(0, 100)") == s.log.rows()
        assert touched(s.log, "SELECT * FROM core.newest_event()") == [3, 4]
        assert touched(s.log, f"SELECT * FROM core.events_of_types('{{pedido.criado}}', {4 * SPAN}, 10)") == [3, 4]
        assert touched(s.log, f"SELECT * FROM core.events_after_cursors('{{pedido.criado}}', '{{{3 * SPAN}}}', 1)") == [2]
        positions = [0, 2, 2 * SPAN - 1, 2 * SPAN + 1, 4 * SPAN - 1, 4 * SPAN + 1]
        for created, paid, limit in itertools.product(positions, positions, (1, 4, 100)):
            assert s.log.sql(f"SELECT * FROM core.events_after_cursors('{{pedido.criado,pedido.pago}}', '{{{created},{paid}}}', {limit})") == s.log.sql(
                f"SELECT * FROM core.event_log WHERE sequence_number > CASE tipo WHEN 'pedido.criado' THEN {created} WHEN 'pedido.pago' THEN {paid} END "
                f"ORDER BY 1 LIMIT {limit}"), (created, paid, limit)
        assert s.log.sql("SELECT proname FROM pg_proc WHERE pronamespace = 'core'::regnamespace AND prosrc ~ 'event_(log|position) e WHERE e.event_id =' "
                         "AND proname NOT IN ('events_with_ids', 'partition_variants', 'refuse_archived_id', 'require_dead_letter_event')") == []
        plan = str(s.log.sql("EXPLAIN SELECT * FROM core.event_log WHERE timestamp BETWEEN '2032-01-01' AND '2032-12-31'"))
        assert set(re.findall(r"on event_log_(\d+) ", plan)) == {"2", "3", "4"}, plan  # 3 is open, and 4 the spare


def test_publishing_goes_on_without_maintenance():
    with Scene((2,)) as s:
        convert(s.log)
        let_a_month_pass(s.log)
        let_a_month_pass(s.log)
        s.log.sql(f"SELECT setval('core.event_log_sequence_number_seq', {2 * SPAN - 2})")
        assert s.log.publish(3) == [2 * SPAN - 1, 2 * SPAN, 2 * SPAN + 1]
        assert "overdue" in findings(s.log)[0][1]
        s.log.sql(f"SELECT setval('core.event_log_sequence_number_seq', {50 * SPAN})")
        assert findings(s.log)[0][0] == "problem"
        s.log.run("log", "maintain")
        assert s.log.publish(1) == [50 * SPAN + 1] and findings(s.log)[0][0] == "ok"


def test_a_restore_moves_the_sequence_to_the_clock_during_and_after_a_conversion():
    for interrupted in (False, True):
        with Scene((2,)) as s:
            if interrupted:
                convert(s.log, status=4, TRILHA_FAULT="partition.step.committed=fail:7")
                assert s.log.sql("SELECT FROM pg_constraint WHERE conname = 'event_log_bound'")
            else:
                convert(s.log)
            s.log.restore("begin")
            [after] = s.log.publish(1)
            s.log.restore("finish")
            convert(s.log)
            assert 10**15 < after < s.log.publish(1)[0] < 2**53
            assert [int(event["sequence_number"]) for event in parsed(s.log.replay())] == [int(row[0]) for row in s.log.rows()]


def test_archiving_drops_a_partition_and_restoring_creates_it_again():
    with Scene((5, 4)) as s:
        s.log.consume("billing", "--type", "pedido.criado", handler="false")
        rows = s.log.rows()
        s.log.archive("--before", "2024-02-01")
        convert(s.log)
        next_month(s.log)
        s.log.publish(1)
        rows, replay, letters = rows + s.log.rows()[-1:], s.log.replay(), s.log.run("dlq", "list", "--json").out
        s.log.archive("--before", "2999-01-01")
        assert partitions(s.log) == [1, 2]
        assert s.log.replay() == replay and s.log.run("dlq", "list", "--json").out == letters
        s.log.refuses(insert(FIRST_ID), "event_log_event_id_key")
        s.log.run("archive", "restore", "--all", "--yes")
        assert "event_log_0" in s.log.run("log", "maintain").out
        assert partitions(s.log) == [0, 1, 2] and s.log.rows() == rows
        assert_every_id_has_its_key(s.log)


def test_an_emptied_partition_stays_while_something_is_attached_to_it():
    with Scene((3,)) as s:
        convert(s.log)
        for _ in range(3):
            next_month(s.log)
            s.log.publish(1)
        s.log.sql("CREATE VIEW public.first_month AS SELECT * FROM core.event_log_0", "CREATE POLICY own ON core.event_log_1 USING (true)")
        for words in ((), ("--yes",)):
            err = s.log.run("archive", "run", "--to", "cold", "--before", "2999-01-01", *words).err
            assert "view public.first_month" in err and "policy own" in err, err
        assert "view public.first_month" in s.log.run("log", "maintain").out and "view public.first_month" in s.folder.run("doctor", TRILHA_STORE=s.log.url).out
        assert len(s.log.rows()) == 1 and partitions(s.log) == [0, 1, 3, 4]
        s.log.sql("DROP VIEW public.first_month", "DROP POLICY own ON core.event_log_1")
        assert "warning" not in s.log.run("log", "maintain").out and partitions(s.log) == [3, 4]


def test_the_advice_about_a_foreign_key_to_the_partitioned_log_can_be_followed():
    with Scene((3,)) as s:
        convert(s.log)
        next_month(s.log)
        s.log.publish(1)
        s.log.sql("CREATE VIEW public.first_month AS SELECT * FROM core.event_log_0")
        s.log.archive("--before", "2999-01-01")
        s.log.sql("DROP VIEW public.first_month", "CREATE TABLE invoice (event bigint CONSTRAINT billed REFERENCES core.event_log)")
        assert re.findall(r"constraint (\w+)", s.log.run("log", "maintain").out) == ["billed"] and 0 in partitions(s.log)
        refusal = s.log.run("archive", "run", "--to", "cold", "--before", "2999-01-01", status=1)
        assert "is attached" not in refusal.out + refusal.err
        s.log.sql(re.search(r"^obstacle: .*: run (.*)$", refusal.out + refusal.err, re.MULTILINE)[1])
        s.log.sql("CREATE TABLE item (event bigint CONSTRAINT sold REFERENCES core.event_log_0, shop int) PARTITION BY LIST (shop)",
                  "CREATE TABLE item_1 PARTITION OF item DEFAULT PARTITION BY LIST (event)", "CREATE TABLE item_2 PARTITION OF item_1 DEFAULT")
        assert re.findall(r"constraint \w+ on table (\S+)", s.log.run("log", "maintain").out) == ["public.item"]
        s.log.sql("ALTER TABLE item DROP CONSTRAINT sold")
        assert "dropped" in s.log.run("log", "maintain").out


def test_a_sequence_that_the_plain_log_owned_outlives_the_first_partition():
    with Scene((3,)) as s:
        s.log.sql("CREATE SEQUENCE core.own OWNED BY core.event_log.sequence_number", "SELECT setval('core.own', 41)")
        convert(s.log)
        next_month(s.log)
        s.log.publish(1)
        assert "sequence core.own" in s.log.archive("--before", "2999-01-01").err
        assert "OWNED BY NONE" in s.log.run("log", "maintain").out
        s.log.sql("ALTER SEQUENCE core.own OWNED BY NONE")
        assert "dropped" in s.log.run("log", "maintain").out and s.log.number("SELECT nextval('core.own')") == 42


def test_a_policy_that_reads_a_partition_and_its_constraints_stop_archiving():
    with Scene((3,)) as s:
        convert(s.log)
        s.log.sql("CREATE TABLE doc (event bigint)", "ALTER TABLE core.event_log_0 ADD CONSTRAINT once UNIQUE (payload, timestamp)",
                  "CREATE POLICY unseen ON doc USING (NOT EXISTS (SELECT FROM core.event_log_0 WHERE sequence_number = event))")
        rows = s.log.rows()
        refusal = s.log.run("archive", "run", "--to", "cold", "--before", "2999-01-01", "--yes", status=1).err
        assert "policy unseen on table public.doc reads core.event_log_0" in refusal and "unique constraint once of core.event_log_0" in refusal
        assert s.log.rows() == rows


def test_the_advice_about_a_publication_lets_a_restore_go_on():
    with Scene((3,)) as s:
        convert(s.log)
        rows = s.log.rows()
        s.log.sql("CREATE PUBLICATION feed FOR TABLE core.event_log WITH (publish = 'insert')")
        s.log.archive("--before", "2999-01-01")
        refusal = s.log.run("archive", "restore", "--all", "--yes", status=1).err
        table, option, row_filter = re.search(r"only as FOR (.*), with (.*) and with the row filter (WHERE \(.*?\))", refusal).groups()
        s.log.sql(f"ALTER PUBLICATION feed SET ({option})", f"ALTER PUBLICATION feed SET {table} {row_filter}")
        s.log.run("archive", "restore", "--all", "--yes")
        assert s.log.rows() == rows


def test_maintenance_opens_no_range_without_its_table():
    with Scene((2,)) as s:
        convert(s.log)
        s.log.sql("ALTER TABLE core.event_log DETACH PARTITION core.event_log_1")
        assert findings(s.log)[0][0] == "warning"
        let_a_month_pass(s.log)
        assert "ATTACH PARTITION core.event_log_1" in s.log.run("log", "maintain", status=1).err
        assert s.log.publish(1)[0] < SPAN
        s.log.sql("DROP TABLE core.event_log_1")
        assert next_month(s.log)[:2] == [("created", "event_log_1"), ("opened", "event_log_1")]
        s.log.sql("DROP TABLE core.event_log_1")
        assert findings(s.log)[0][0] == "problem"
        s.log.run("log", "maintain")
        assert s.log.publish(1) == [2 * SPAN + 1] and findings(s.log)[0][0] == "ok"


def test_an_older_snapshot_keeps_its_partition_until_maintenance():
    with Scene((3,)) as s:
        convert(s.log)
        next_month(s.log)
        s.log.publish(1)
        with subprocess.Popen(["psql", "-XAtq", s.log.url], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as psql:
            print("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1;", file=psql.stdin, flush=True)
            psql.stdout.readline()
            s.log.archive("--before", "2999-01-01")
            assert psql.communicate("SELECT count(*) FROM core.event_log;")[0] == "7\n"
        assert "dropped the archived partition event_log_0" in s.log.run("log", "maintain").out


def test_schema_changes_and_a_dump_work_on_a_partitioned_log():
    with Scene((3,)) as s:
        [(plain,)] = s.log.sql("SELECT pg_get_functiondef(oid) FROM pg_proc WHERE proname = 'event_append_one' AND prosrc LIKE '%new_sealed%'")
        convert(s.log)
        s.log.sql("ALTER TABLE core.event_log ADD COLUMN later text", "CREATE INDEX ON core.event_log (later)", "DROP INDEX core.event_log_origem_idx", plain)
        s.log.publish(1)
        assert "adapted" in s.log.run("log", "maintain").out
        next_month(s.log)
        s.log.run("init")
        s.log.publish(1)
        copy = s.database("copy")
        dump = subprocess.run(["pg_dump", s.log.url], check=True, capture_output=True).stdout
        subprocess.run(["psql", "-Xq", "-v", "ON_ERROR_STOP=1", copy.url], input=dump, check=True, stdout=subprocess.DEVNULL)
        assert copy.rows() == s.log.rows()
        next_month(copy)
        assert copy.publish(1)[0] > 10**15  # a reloaded dump is another database, so its numbers jump
        copy.refuses(insert(FIRST_ID), "event_log_event_id_key")


def test_a_backup_of_a_partitioned_and_archived_log_is_restored():
    with Scene((4,)) as s:
        s.log.consume("billing", "--type", "pedido.criado", handler="false")
        convert(s.log)
        next_month(s.log)
        s.log.publish(2)
        s.log.archive("--before", "2999-01-01")
        copy, dump = s.database("copy"), s.folder.path / "log.dump"
        subprocess.run(["pg_dump", "-Fc", "-f", dump, s.log.url], check=True)
        subprocess.run(["pg_restore", "--exit-on-error", "--jobs", "2", "-d", copy.url, dump], check=True)
        assert copy.replay() == s.log.replay() and copy.run("dlq", "list", "--json").out == s.log.run("dlq", "list", "--json").out
        copy.restore("begin")
        [after] = copy.publish(1)
        copy.restore("finish")
        assert copy.consume("billing", "--type", "pedido.criado")[-3:] == [2 * SPAN + 1, 2 * SPAN + 2, after]
        copy.refuses(insert(FIRST_ID), "event_log_event_id_key")
        copy.run("log", "maintain")
        copy.run("archive", "adopt", "--to", "cold", "--take-over", "--yes")
        copy.archive("--before", "2999-01-01")
        copy.run("archive", "restore", "--all", "--yes")
        assert_every_id_has_its_key(copy)


def test_a_step_whose_audit_row_cannot_be_written_does_not_happen():
    with Scene((2,)) as s:
        def refuse(action):
            s.log.sql("ALTER TABLE core.audit_log DROP CONSTRAINT IF EXISTS no",
                      f"ALTER TABLE core.audit_log ADD CONSTRAINT no CHECK (action <> 'trilha.partition.{action}') NOT VALID")

        for action, layout in (("started", "plain"), ("converted", "converting")):
            refuse(action)
            convert(s.log, status=3)
            assert status(s.log)["layout"] == layout
        refuse("opened")
        convert(s.log)
        let_a_month_pass(s.log)
        s.log.run("log", "maintain", status=3)
        assert [each.get("month") for each in status(s.log)["partitions"]][1:] == [None]
        refuse("nothing")
        s.log.run("log", "maintain")
        assert s.log.sql("SELECT action, entity_id FROM core.audit_log WHERE entity = 'partition' AND user_name <> 'unknown' ORDER BY id") == [
            ("trilha.partition.started", "event_log"), ("trilha.partition.converted", "event_log"), ("trilha.partition.opened", "event_log_1")]


def test_the_service_opens_the_month():
    with Server() as server:
        log = Log(server.store, server.database.url)
        convert(log)
        server.stop()
        let_a_month_pass(log)
        server.start()
        server.until(lambda: "closed" in str(server.log("serve.partition_changed")))
        assert log.publish(1) == [2 * SPAN + 1]
        shown = server.get("/api/v1/log").json()
        assert (shown["layout"], shown["maintenance_overdue"], shown["room"], len(shown["partitions"])) == ("partitioned", False, 2 * SPAN - 2, 3), shown
        server.stop()
        server.start()
        server.until(lambda: server.metric("trilha_event_log_partitions") == 3)
        assert (server.metric("trilha_event_log_partition_room"), server.metric("trilha_event_log_maintenance_overdue")) == (2 * SPAN - 2, 0)


tap.run(globals())
