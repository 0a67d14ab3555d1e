# partition: sql/postgres/routines has exactly what a database holds, in every layout, and tools/routines keeps it so.
import contextlib
import hashlib
import runpy
import shutil
import subprocess
import sys

from months import convert, next_month
from support import postgres, program, tap
from support.archive import Scene

TOOL = runpy.run_path(str(program.ROOT / "tools/routines"))
tokens = TOOL["tokens"]
ELSEWHERE = r"^((trilha|outbox)_(grant|revoke|rights_differences|rights_repair)|partition_variants)$"


def sources(part):
    return [each for definitions in TOOL["read_routines"](program.ROOT, part).values() for each in definitions]


def assert_catalog_matches(log, layout, part="core", schema="core"):
    """Running the source files must rewrite every routine and change none."""
    def catalog():
        return postgres.query(log.url, "SELECT proname, xmin, pg_get_functiondef(oid) FROM pg_proc "
                                       f"WHERE pronamespace = '{schema}'::regnamespace AND proname !~ '{ELSEWHERE}' ORDER BY oid")
    assert log.sql("SELECT core.partition_layout()") == [(layout,)]
    before = catalog()
    postgres.query(log.url, "BEGIN;" + "".join(each.sql for each in sources(part) if each.layout in ("plain", layout)).replace("{{p}}", f'"{schema}".'))
    after = catalog()
    postgres.query(log.url, "ROLLBACK")
    assert len(before) > 150 and after[len(before):] == []
    for (name, version, stored), (_, new_version, source) in zip(before, after, strict=True):
        assert version != new_version, f"{name} has no source"
        assert tokens(stored) == tokens(source) or (name, layout) == ("partition_open_from", "partitioned"), f"{name} differs from its source"


def convert_until(log, last_step):
    while log.sql("SELECT step FROM core.partition_convert(100)") != [(last_step,)]:
        pass


def test_a_new_database_has_the_routines_of_the_sources():
    with Scene((), today=0) as s:
        log = s.database("new")
        log.run("init")
        log.run("outbox", "install", "--schema", "billing")
        assert_catalog_matches(log, "plain", "outbox", "billing")
        assert_catalog_matches(log, "plain")
        variants = postgres.query(log.url, "SELECT layout, routine, definition FROM core.partition_variants()")
        assert [(layout, name, tokens(sql)) for layout, name, sql in variants] == [
            (each.layout, each.name, tokens(each.sql)) for each in sources("core") if each.layout != "plain"]
        convert_until(log, "tracking")
        assert_catalog_matches(log, "converting")
        convert(log)
        next_month(log)
        assert_catalog_matches(log, "partitioned")
        assert log.sql("SELECT core.partition_open_from(), core.partition_adapt_routines()") == [("2000000000", "f")]


def test_a_log_that_an_earlier_release_converted_has_them_after_the_upgrade():
    for release, before, step, layout in (("two", "20261227", "done", "partitioned"), ("three", "20261228", "done", "partitioned"),
                                          ("halfway", "20261228", "tracking", "converting")):
        with Scene((), today=0) as s:
            log = s.database(release)
            log.sql("SET client_min_messages = warning", "CREATE SCHEMA core",
                    "CREATE TABLE core.trilha_migration (name text PRIMARY KEY, checksum text NOT NULL, applied_at timestamptz NOT NULL DEFAULT now())")
            for path in sorted((program.ROOT / "sql/postgres/migrations").iterdir()):
                if path.name < before:
                    postgres.query_patiently(log.url, path.read_text(encoding="utf-8"))
                    log.sql(f"INSERT INTO core.trilha_migration VALUES ('{path.stem}', '{hashlib.sha256(path.read_bytes()).hexdigest()}')")
            convert_until(log, step)
            log.run("init")
            assert_catalog_matches(log, layout)


def test_the_variants_of_an_append_differ_only_in_their_lock_and_their_look_up():
    appends = [each for each in sources("core") if each.name.startswith("event_append")]
    bodies = {(each.name, each.head,
               " ".join(tokens(each.body)).replace("PERFORM FROM ONLY core . event_log WHERE false ; ", "").replace("event_key e", "event_log e"))
              for each in appends}
    assert len(appends) == 3 * len(bodies) >= 6, "make the same change in all three layouts"


def routines(root, *words):
    """The tool's error text."""
    done = subprocess.run([sys.executable, root / "tools/routines", *words], capture_output=True, text=True, check=False)
    assert bool(done.returncode) == bool(done.stderr), done
    return done.stderr


@contextlib.contextmanager
def copy_of_the_sources():
    with program.Folder() as folder:
        shutil.copytree(program.ROOT / "sql/postgres", folder.path / "sql/postgres")
        (folder.path / "tools").mkdir()
        shutil.copy(program.ROOT / "tools/routines", folder.path / "tools")
        yield folder.path, folder.path / "sql/postgres"


def define(sql, name, body):
    definition = f"-- A sample.\nCREATE OR REPLACE FUNCTION core.{name}() RETURNS int LANGUAGE sql AS $${body}$$;\n"
    (sql / f"routines/core/{name}.sql").write_text(f"-- Samples.\n\n{definition}")


def test_the_generated_migrations_are_current():
    assert routines(program.ROOT, "--check") == "", "run tools/routines"


def test_a_change_goes_into_the_unreleased_migration_and_never_into_a_released_one():
    with copy_of_the_sources() as (root, sql):
        define(sql, "a_caller", "SELECT core.z_called()")
        define(sql, "z_called", "SELECT 1")
        assert "out of date" in routines(root, "--check")
        assert routines(root) == routines(root, "--check") == ""
        generated = max(sql.glob("migrations/*_routines.sql"))
        text = generated.read_text()
        assert text.index("FUNCTION core.z_called") < text.index("FUNCTION core.a_caller")

        (root / "tests/release/9.0.0").mkdir(parents=True)
        (root / "tests/release/9.0.0/migrations.sha256").write_text(f"0  {generated.relative_to(root)}\n")
        assert routines(root, "--check") == ""
        define(sql, "z_called", "\nSELECT -- one\n    1\n")
        assert routines(root, "--check") == "", "layout and comments need no migration"
        define(sql, "z_called", "SELECT 2")
        assert "is released" in routines(root)
        later = sql / "migrations/29990101000000_routines.sql"
        later.touch()
        assert routines(root) == "" and generated.read_text() == text
        assert later.read_text().count("CREATE OR REPLACE") == 1 and "SELECT 2" in later.read_text()


def test_only_layout_and_comments_are_left_out_of_a_comparison():
    assert tokens("RAISE 'it''s a ' \n  'text' -- why\n;") == tokens("RAISE 'it''s a text';")
    for one, other in (("'a  b'", "'a b'"), ("'--a'", "'--b'"), ('"a b"', '"a  b"'), ("a <= b", "a < = b"), ("a b", "ab"), ("'a''\n''b'", "'a''b'")):
        assert tokens(one) != tokens(other), one


def test_a_routine_in_two_topics_is_refused():
    with copy_of_the_sources() as (root, sql):
        define(sql, "audit_write", "SELECT 1")
        assert "is also in audit.sql" in routines(root)


def test_a_text_patch_or_a_definition_in_another_migration_is_refused():
    patch = "EXECUTE replace(pg_get_functiondef('core.lease_begin'::regproc), 'a', 'b')"
    with copy_of_the_sources() as (root, sql):
        for statement, fix in ((f"DO $$ BEGIN {patch}; END $$", "do not patch"), ("ALTER FUNCTION f() SET jit = off", "define the routine in"),
                               ("create or replace function f()", "define the routine in")):
            (sql / "outbox/29990101000000_sample.sql").write_text(statement)
            assert fix in routines(root)
        define(sql, "patcher", patch)
        assert "patcher.sql" in routines(root)


tap.run(globals())
