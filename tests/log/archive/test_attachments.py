# archive: moving events has no effect on what an application has attached to the log.
import contextlib
import secrets
import sqlite3
import uuid

from support import postgres, tap
from support.archive import KIND, Log, Scene, on_postgresql, paused, resumed
from support.stores import parsed

SQLITE = KIND == "sqlite"
ALL = ("--before", "2100-01-01")
RUN = ("archive", "run", "--to", "cold", *ALL)
RESTORE = ("archive", "restore", "--all")
KEY = "INTEGER" if SQLITE else "bigint"


def lines(outcome, prefix):
    return [line for line in (outcome.out + outcome.err).splitlines() if line.startswith(prefix)]


def refused(log, words, *names):
    """The dry run and the run name each object once, and change nothing. Returns the lines."""
    before = log.rows(), log.parts()
    dry, real = log.run(*words, status=1), log.run(*words, "--yes", status=1)
    found = lines(dry, "obstacle: ")
    assert found == lines(real, "obstacle: ") and len(found) == len(names), found
    assert all(any(name in line for line in found) for name in names), found
    assert (log.rows(), log.parts()) == before
    return found


def findings(log):
    return [(f["level"], f["text"]) for f in parsed(log.folder.run("doctor", "--json", TRILHA_STORE=log.url).out) if f["check"] == "attachments"]


def add_trigger(log, name, event, table="event_log", when=""):
    """The trigger counts its calls in the table `fired`."""
    log.sql("CREATE TABLE IF NOT EXISTS fired (n integer)")
    if SQLITE:
        log.sql(f"CREATE TRIGGER {name} AFTER {event} ON core_{table} {when} BEGIN INSERT INTO fired VALUES (1); END")
        return
    log.sql("CREATE OR REPLACE FUNCTION fire() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO public.fired VALUES (1); RETURN NULL; END'",
            f"CREATE TRIGGER {name} AFTER {event} ON core.{table} FOR EACH ROW {when} EXECUTE FUNCTION fire()")


def drop_trigger(log, name, table="event_log"):
    log.sql(f"DROP TRIGGER {name}" + ("" if SQLITE else f" ON core.{table}"))


def add_invoices(log, name, action):
    log.sql(f"CREATE TABLE {name} (event {KEY} REFERENCES {{core}}event_log (sequence_number) ON DELETE {action})",
            f"INSERT INTO {name} SELECT sequence_number FROM {{core}}event_log")


@contextlib.contextmanager
def role_of(scene, log):
    role = "role_" + secrets.token_hex(4)
    as_role = Log(scene.folder, log.url + ("&" if "?" in log.url else "?") + f"options=-crole%3D{role}")
    log.sql(f"CREATE ROLE {role}")
    try:
        yield role, as_role
    finally:
        postgres.disconnect(as_role.url)
        log.sql(f"DROP OWNED BY {role} CASCADE", f"DROP ROLE {role}")


def test_all_obstacles_are_named_at_once_and_their_fixes_work():
    with Scene((7,)) as s:
        log = s.log
        for name, action in (("invoice", "CASCADE"), ("receipt", "SET NULL"), ("shipment", "NO ACTION")):
            add_invoices(log, name, action)
        add_trigger(log, "on_delete", "DELETE")
        add_trigger(log, "on_side_table", "INSERT", "archived_event")
        # On a partitioned log, PostgreSQL allows such an index only on a partition.
        table = log.sql("SELECT tableoid::regclass FROM core.event_log LIMIT 1")[0][0] if KIND == "partitioned" else "{core}event_log"
        log.sql(f"CREATE UNIQUE INDEX once ON {table} (coalesce(causation_id, event_id))", "ALTER TABLE {core}event_log ADD COLUMN mine TEXT")
        names = ("invoice", "receipt", "shipment", "on_delete", "on_side_table", "once", "mine")
        found = refused(log, RUN, *names)
        assert not s.files() and findings(log) == []
        assert [row["step"] for row in parsed(log.run(*RUN, "--json", status=1).out)] == ["obstacle"] * len(names)
        s.folder.write("trilha.yaml", "archive: {to: cold}\n")
        assert findings(log) == [("problem", line.replace("obstacle: ", "archiving is refused: ")) for line in found]

        for name in names[:3]:
            assert log.number(f"SELECT count(event) FROM {name}") == 10
            log.sql(f"DROP TABLE {name}" if SQLITE else next(line for line in found if name in line).partition(": run ")[2])
        drop_trigger(log, "on_delete")
        drop_trigger(log, "on_side_table", "archived_event")
        log.sql("DROP INDEX " + ("once" if SQLITE else "core.once"), "ALTER TABLE {core}event_log DROP COLUMN mine")
        log.archive(*ALL)
        assert len(log.rows()) == 1 and findings(log) == [] and log.number("SELECT count(*) FROM fired") == 0


def test_what_keeps_its_meaning_is_not_refused():
    with Scene((7,)) as s:
        log = s.log
        when = ("WHEN NOT EXISTS (SELECT 1 FROM core_archived_event WHERE sequence_number = {}.sequence_number)" if SQLITE
                else "WHEN (current_setting('trilha.archiving', true) IS DISTINCT FROM 'on')")
        add_trigger(log, '"delete me"', "INSERT", when=when.format("NEW"))
        add_trigger(log, "on_delete", "DELETE", when=when.format("OLD"))
        add_trigger(log, "/* DELETE */ on_update", "UPDATE")
        log.sql("CREATE VIEW report AS SELECT tipo FROM {core}event_log", "CREATE VIEW everything AS SELECT tipo FROM {core}event_position",
                "CREATE INDEX by_tenant ON {core}event_log (tenant_id)",
                "CREATE UNIQUE INDEX by_both ON {core}event_log (tenant_id, " + ("sequence_number)" if KIND == "partitioned" else "event_id)"),
                "CREATE TABLE customer (id integer PRIMARY KEY)",
                "CREATE TABLE note (customer integer REFERENCES customer, core_event_log text DEFAULT 'references core_event_log' "
                "-- REFERENCES core_event_log\n)",
                "ALTER TABLE note RENAME TO remark",
                "ALTER TABLE {core}event_log ADD COLUMN size integer GENERATED ALWAYS AS (length(tipo)) " + ("VIRTUAL" if SQLITE else "STORED"))
        rows = log.rows()
        for outcome in (log.run(*RUN), log.archive(*ALL)):
            [warning] = lines(outcome, "trilha: warning: ")
            assert "report" in warning
        assert len(log.rows()) == 1 and findings(log) == []
        log.sql("ALTER TABLE {core}event_log ADD COLUMN later integer NOT NULL DEFAULT 7")
        log.run(*RESTORE, "--yes")
        assert log.rows() == [(*row, "7") for row in rows] and log.number("SELECT count(*) FROM fired") == 0
        log.publish(1)
        assert log.number("SELECT count(*) FROM fired") == 1


def test_a_trigger_is_accepted_only_if_its_condition_skips_all_moved_events():
    skips = ("NOT EXISTS (SELECT 1 FROM core_archived_event WHERE sequence_number = OLD.sequence_number)" if SQLITE
             else "current_setting('trilha.archiving', true) IS DISTINCT FROM 'on'")
    inverted = skips.removeprefix("NOT ").replace("IS DISTINCT FROM", "=")
    other = "OLD.tipo <> 'a or b'"
    firing = (inverted, f"NOT ({skips})", f"{skips} OR {other}", f"{other} OR {other} AND {skips}", f"{skips} AND {other} OR {other}",
              f"({other} AND {skips}) IS FALSE", f"NOT ({other} AND {skips})", skips.replace("OLD.sequence_number", "0").replace("'on'", "'off'"))
    skipping = (skips, f"{skips} AND ({other} OR {other})", f"{other} AND {skips}")
    with Scene((2,)) as s:
        for name, conditions in (("fires", firing), ("skips", skipping)):
            for n, condition in enumerate(conditions):
                add_trigger(s.log, f"{name}_{n}", "DELETE", when=f"WHEN {condition}" if SQLITE else f"WHEN ({condition})")
        refused(s.log, RUN, *(f"fires_{n}" for n in range(len(firing))))
        for n in range(len(firing)):
            drop_trigger(s.log, f"fires_{n}")
        s.log.archive(*ALL)
        assert len(s.log.rows()) == 1 and s.log.number("SELECT count(*) FROM fired") == 0


def test_recovering_names_the_triggers_that_fire_and_fails_if_one_discards_events():
    with Scene((2,)) as s:
        backup = s.copy()
        s.log.publish(4)
        s.log.archive(*ALL)
        add_trigger(backup, "on_insert", "INSERT")
        add_trigger(backup, "on_delete", "DELETE")
        recover = ("archive", "recover", "--from", "cold")
        [warning] = lines(backup.run(*recover), "trilha: warning: ")
        assert "on_insert" in warning
        backup.sql("CREATE TRIGGER discard BEFORE INSERT ON core_event_log BEGIN SELECT RAISE(IGNORE); END" if SQLITE
                   else "CREATE TRIGGER discard BEFORE INSERT ON core.event_log FOR EACH ROW EXECUTE FUNCTION fire()")
        assert "discarded 3 events" in backup.run(*recover, "--yes", status=1).err
        drop_trigger(backup, "discard")
        backup.sql("DELETE FROM fired")
        assert "events taken back: 3" in backup.run(*recover, "--yes").out and backup.number("SELECT count(*) FROM fired") == 3


@on_postgresql
def test_an_event_trigger_that_refuses_the_drop_keeps_only_the_empty_partition():
    with Scene((2,)) as s:
        log = s.log
        log.run("log", "partition", "--yes")
        log.sql("UPDATE core.event_log_partition SET month = month - interval '1 month'")
        log.run("log", "maintain")
        log.publish(1)
        log.sql("CREATE FUNCTION refuse() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN RAISE feature_not_supported; END'",
                "CREATE EVENT TRIGGER no_drops ON sql_drop WHEN TAG IN ('DROP TABLE') EXECUTE FUNCTION refuse()")
        assert not lines(log.run(*RUN), "trilha: warning: ")
        log.archive(*ALL)
        log.run("log", "maintain")
        [(level, text)] = findings(log)
        assert len(log.rows()) == 1 and level == "warning" and "no_drops" in text and "event_log_0" in text
        log.sql("DROP EVENT TRIGGER no_drops")
        assert "dropped" in log.run("log", "maintain").out


@on_postgresql
def test_row_security_on_the_tables_of_the_archive_never_shortens_a_result():
    def secure(change, *tables):
        s.log.sql(*(f"ALTER TABLE core.{table} {change} ROW LEVEL SECURITY" for table in tables))

    reads = (("events", "replay"), ("events", "list", "--type", "pedido.criado"), ("events", "show", str(uuid.UUID(int=1))))
    with Scene((5,)) as s, role_of(s, s.log) as (role, reader):
        s.log.sql(f"SELECT core.trilha_grant('{role}', 'writer')", "CREATE POLICY own ON core.event_log USING (true)")
        everything = [s.log.run(*words).out for words in reads]
        secure("ENABLE", "event_log", "archive_part", "archived_event")
        assert [reader.run(*words).out for words in reads] == everything, "nothing is archived yet"
        secure("DISABLE", "event_log", "archive_part", "archived_event")
        s.log.archive()
        secure("ENABLE", "archive_part")
        assert [reader.run(*words).out for words in reads] == everything
        secure("ENABLE", "archived_event")
        assert "ARCHIVE_ROW_SECURITY" in reader.run(*reads[2], status=1).err
        secure("ENABLE", "event_log")
        for words in reads:
            assert "ARCHIVE_ROW_SECURITY" in reader.run(*words, status=1).err
        assert reader.publish(1) and findings(s.log)[0][0] == "problem"
        s.log.run(*RESTORE, "--yes")
        assert reader.replay() == s.log.replay()


def test_a_restore_fires_no_trigger_and_deletes_nothing_of_the_application():
    with Scene((7,)) as s:
        log = s.log
        add_trigger(log, "on_insert", "INSERT")
        log.archive()
        add_trigger(log, "on_side_table", "DELETE", "archived_event")
        log.sql(f"CREATE TABLE label (event {KEY} REFERENCES {{core}}archived_event ON DELETE CASCADE)", "INSERT INTO label VALUES (1)",
                "ALTER TABLE {core}archived_event ADD COLUMN remark TEXT")
        refused(log, RESTORE, "on_insert", "on_side_table", "label", "remark")
        assert log.number("SELECT count(*) FROM label") == 1 and log.number("SELECT count(*) FROM fired") == 0

        drop_trigger(log, "on_insert")
        drop_trigger(log, "on_side_table", "archived_event")
        log.sql("DROP TABLE label", "ALTER TABLE {core}archived_event DROP COLUMN remark",
                "CREATE UNIQUE INDEX strict ON core_event_log (tipo) WHERE sequence_number < 7" if SQLITE
                else "ALTER TABLE core.event_log ADD CONSTRAINT strict CHECK (sequence_number >= 7)")
        for outcome in (log.run(*RESTORE), log.run(*RESTORE, "--yes", status=3)):
            [warning] = lines(outcome, "trilha: warning: ")
            assert "strict" in warning
        log.sql("DROP INDEX strict" if SQLITE else "ALTER TABLE core.event_log DROP CONSTRAINT strict")
        log.run(*RESTORE, "--yes")
        assert len(log.rows()) == 10


def test_an_object_that_is_attached_during_a_run_stops_the_next_step():
    with Scene((620,)) as s:
        log, replay = s.log, s.log.replay()
        for step in ("archive.move.compared", "archive.move.confirmed", "archive.move.removed_some"):
            process = paused(s, step, *RUN, "--yes")
            add_invoices(log, "invoice", "CASCADE")
            before = log.rows(), log.parts(), log.sql("SELECT * FROM invoice")
            status, err = resumed(process)
            assert status == 1 and "ARCHIVE_OBSTACLE" in err and "invoice" in err, (step, err)
            assert (log.rows(), log.parts(), log.sql("SELECT * FROM invoice")) == before, step
            log.sql("DROP TABLE invoice")
        process = paused(s, "archive.restore.inserted_some", *RESTORE, "--yes")
        add_trigger(log, "on_insert", "INSERT")
        status, err = resumed(process)
        assert status == 1 and "on_insert" in err and log.number("SELECT count(*) FROM fired") == 0, err
        assert log.replay() == replay


@tap.only_if(SQLITE)
def test_every_spelling_of_a_foreign_key_or_trigger_is_recognised():
    with Scene((2,)) as s:
        spellings = ('"core_event_log"', "[core_event_log]", "`CORE_EVENT_LOG`", "'core_event_log'", "/* x */ core_event_log",
                     "\n\t-- x\ncore_event_log(event_id)")
        s.log.sql(*(f"CREATE TABLE t{n} (e, FOREIGN KEY (e) references {each} DEFERRABLE)" for n, each in enumerate(spellings)), "CREATE TABLE added (a)",
                  "ALTER TABLE added ADD COLUMN e REFERENCES core_event_log ON DELETE SET DEFAULT",
                  'create trigger "insert" delete on "CORE_EVENT_LOG" begin select raise(ignore) from core_archived_event; end')
        refused(s.log, RUN, *(f"table t{n} " for n in range(len(spellings))), "table added", "trigger insert")
        with contextlib.closing(sqlite3.connect(s.log.path)) as db:
            db.execute("PRAGMA trusted_schema = OFF")
            db.execute("ALTER TABLE added RENAME TO renamed")
            assert db.execute("SELECT count(*) FROM core_log_attachment").fetchall() == [(8,)]


@tap.only_if(KIND == "postgresql")
def test_rules_policies_inheritance_and_publications_are_named():
    with Scene((4,)) as s:
        log = s.log
        log.sql("CREATE RULE keep AS ON DELETE TO core.event_log DO INSTEAD NOTHING", "CREATE TABLE secret (id uuid)",
                "CREATE POLICY once_seen ON secret USING (NOT EXISTS (SELECT FROM core.event_log e WHERE e.event_id = id))",
                "CREATE TABLE origin (name text PRIMARY KEY)", "INSERT INTO origin SELECT DISTINCT origem FROM core.event_log",
                "ALTER TABLE core.event_log ADD CONSTRAINT known_origin FOREIGN KEY (origem) REFERENCES origin",
                "CREATE TABLE older () INHERITS (core.event_log)", "CREATE PUBLICATION feed FOR TABLE ONLY core.event_log",
                "CREATE PUBLICATION mirror FOR TABLES IN SCHEMA core", "CREATE MATERIALIZED VIEW totals AS SELECT count(*) FROM core.event_log")
        refused(log, RUN, "rule keep", "policy once_seen", "known_origin", "older", "publication feed")
        refused(log, ("log", "partition"), "rule keep", "policy once_seen", "known_origin", "older", "feed", "mirror", "totals")
        log.sql("DROP RULE keep ON core.event_log", "DROP TABLE secret, origin, older CASCADE", "ALTER PUBLICATION feed SET (publish = 'insert')")
        add_trigger(log, "switched_off", "DELETE")
        log.sql("ALTER TABLE core.event_log DISABLE TRIGGER switched_off")
        [view, mirror] = lines(log.archive(), "trilha: warning: ")
        assert "materialized view public.totals" in view and "publication mirror" in mirror
        [advice] = refused(log, RESTORE, "publication feed")
        log.sql("ALTER PUBLICATION feed SET TABLE core.event_log " + advice.partition("row filter ")[2])
        log.run(*RESTORE, "--yes")
        assert len(log.rows()) == 7


@on_postgresql
def test_row_security_is_never_bypassed_through_the_archive():
    with Scene((12,)) as s, role_of(s, s.log) as (role, acme):
        log = s.log
        log.sql(f"SELECT core.trilha_grant('{role}', 'reader')", "ALTER TABLE core.event_log ENABLE ROW LEVEL SECURITY",
                "CREATE POLICY own ON core.event_log USING (tenant_id IS DISTINCT FROM 'beta')")
        own, everything = acme.replay(), log.replay()
        assert "beta" in everything and "beta" not in own
        refused(log, RUN, "row level security")

        log.sql("ALTER TABLE core.event_log DISABLE ROW LEVEL SECURITY")
        log.archive()
        log.sql("ALTER TABLE core.event_log ENABLE ROW LEVEL SECURITY")
        for words in (("events", "replay"), ("events", "list"), ("events", "list", "--type", "pedido.criado"), ("events", "list", "--where", "total=3"),
                      ("events", "show", str(uuid.UUID(int=1))), ("archive", "verify")):
            outcome = acme.run(*words, status=1)
            assert "ARCHIVE_ROW_SECURITY" in outcome.err and "beta" not in outcome.out, outcome
        assert log.replay() == everything
        for asking in (log, acme):
            assert findings(asking)[0][0] == "problem" and "archive restore --all --yes" in findings(asking)[0][1]
        log.run(*RESTORE, "--yes")
        assert acme.replay() == own and findings(log) == []

        log.sql("ALTER TABLE core.event_log DISABLE ROW LEVEL SECURITY", f"REVOKE SELECT ON core.event_log FROM {role}",
                f"GRANT SELECT (sequence_number, event_id, tipo) ON core.event_log TO {role}")
        log.archive()
        assert acme.run("events", "replay", status=1).out == ""


@on_postgresql
def test_a_restricted_consumer_or_replay_never_skips_archived_events() -> None:
    of_type = ("--type", "pedido.criado")
    with Scene((12,)) as s, role_of(s, s.log) as (role, acme):
        log = s.log
        log.sql(f"SELECT core.trilha_grant('{role}', 'writer')", "CREATE POLICY odd ON core.event_log USING (sequence_number % 2 = 1)")
        for colony in ("current", "reference"):
            log.consume(colony, *of_type)
        log.consume("late", "--type", "other")
        log.archive()
        log.sql("ALTER TABLE core.event_log ENABLE ROW LEVEL SECURITY")
        assert "ARCHIVE_ROW_SECURITY" in acme.run("events", "replay", *of_type, status=1).err
        assert acme.consume("late", *of_type, status=1) == []
        for count in (0, 1, 1, 1, 6):
            if count:
                log.publish(count)
            assert acme.consume("current", *of_type) == [number for number in log.consume("reference", *of_type) if number % 2]
        assert log.consume("late", *of_type) == log.consume("whole", *of_type)


@on_postgresql
def test_a_file_that_forced_row_security_has_thinned_is_never_used():
    with Scene((1,)) as s:
        admin = s.database("owned")
        with role_of(s, admin) as (role, log):
            admin.sql(f"GRANT CREATE ON DATABASE {admin.sql('SELECT current_database()')[0][0]} TO {role}")
            log.install_log()
            log.fill((12,))
            log.publish(1)
            replay = log.replay()
            log.sql("CREATE POLICY own ON core.event_log USING (sequence_number <> 5)", "ALTER TABLE core.event_log FORCE ROW LEVEL SECURITY")
            enable, disable = (f"ALTER TABLE core.event_log {word} ROW LEVEL SECURITY" for word in ("ENABLE", "DISABLE"))
            log.sql(enable)
            refused(log, RUN, "row level security")
            log.refuses("SELECT core.archive_plan(0, 1, 12, '2024-01')", "row level security")

            # What an archiver without these checks does, when the policy hides a row only while it reads.
            log.sql(disable, "SELECT core.archive_plan(0, 1, 12, '2024-01')")
            log.refuses("UPDATE core.archive_part SET state = 'verified', events = 11", "only 11 of their 12 rows")
            log.sql("DELETE FROM core.archive_part", "INSERT INTO core.archive_part (first_sequence, last_sequence, month, state, events, sha256) "
                                                     "VALUES (1, 12, '2024-01', 'verified', 11, 'x')")
            log.refuses("SELECT core.archive_remove(1, 500)", "only 11 of their 12 rows")
            assert "ARCHIVE_EVENTS_LEFT_BEHIND" in log.archive(status=1).err
            log.run(*RESTORE, "--yes")

            log.archive()
            log.sql(enable)
            refused(log, RESTORE, "NO FORCE")
            admin.run(*RESTORE, "--yes")
            assert admin.replay() == replay


def test_events_that_an_archiver_left_behind_are_reported_and_repaired():
    with Scene((4, 4)) as s:
        log, rows, replay = s.log, s.log.rows(), s.log.replay()
        log.sql("CREATE TABLE saved AS SELECT * FROM {core}event_log WHERE sequence_number = 11")
        log.archive()
        if SQLITE:  # as after a trigger with RAISE(IGNORE): the row is in both tables
            log.sql("DROP TRIGGER core_event_log_refuse_archived_id", "INSERT INTO core_event_log SELECT * FROM saved")
        else:
            log.sql("DELETE FROM core.archived_event WHERE sequence_number = 11", "INSERT INTO core.event_log SELECT * FROM saved")
        for words in (("archive", "verify"), ("events", "replay"), RUN):
            err = log.run(*words, status=1).err
            assert "ARCHIVE_EVENTS_LEFT_BEHIND" in err and "event 11 " in err and "archive restore --month 2024-02 --yes" in err, err
        [(level, text)] = findings(log)
        assert level == "problem" and "event 11 " in text
        log.run("archive", "restore", "--month", "2024-02", "--yes")
        assert log.rows() == rows[4:] and log.replay() == replay and findings(log) == []
        log.archive()
        log.run("archive", "verify")
        assert log.replay() == replay


def test_an_event_whose_time_holds_back_later_ones_is_named():
    with Scene((2,)) as s:
        for stored in ("2062-01-01T00:00:00.00Z", "2024-06-01T00:00:00.00Z"):
            log = s.database("log" + stored[:4])
            log.install_log()
            log.fill((2,))
            log.sql("INSERT INTO {core}event_log (event_id, tipo, origem, payload, criado_em) "
                    f"VALUES ('{uuid.UUID(int=999)}', 'pedido.criado', 'sql', '{{}}', '{stored}')")
            log.fill((3,))
            words = ("archive", "run", "--to", "cold" + stored[:4], "--before", "2024-05-01")
            for outcome in (log.run(*words), log.run(*words, "--yes"), log.run(*words, "--yes")):
                [warning] = lines(outcome, "trilha: warning: ")
                assert str(uuid.UUID(int=999)) in warning and stored in warning and "no event but the newest" not in outcome.out
            assert [str(uuid.UUID(int=999)) in text for _, text in findings(log)] == ([True] if stored > "2062" else [])
            assert log.run(*words[:4], *ALL, "--yes").err == "" and len(log.rows()) == 1 and findings(log) == []


tap.run(globals())
