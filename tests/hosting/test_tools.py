# hosting: other tools run Trilha's migrations.
import contextlib
import json
import re
import shutil
import sqlite3
import subprocess

from cluster import APPEND, ENQUEUE, ROOT, SHOP, Cluster, default_privileges
from support import tap
from support.program import TIMEOUT_S, Folder

TOOL = ROOT / "tools/node/node_modules/node-pg-migrate/bin/node-pg-migrate.js"
INSTALLS = (("init",), ("outbox", "install", *SHOP))
SESSION = """SELECT name, setting FROM pg_settings UNION ALL SELECT relname, '' FROM pg_class WHERE relpersistence = 't'
    UNION ALL SELECT name, '' FROM pg_prepared_statements UNION ALL SELECT 'role', current_user ORDER BY 1"""


def migrate_up(c, *options):
    if shutil.which("node") is None or not TOOL.exists():
        tap.skip("node-pg-migrate is not installed (tools/install-tools test)")
    return subprocess.run([shutil.which("node"), TOOL, "up", "--no-verbose", *options], cwd=c.path, env={"DATABASE_URL": c.url("owner")},
                          capture_output=True, text=True, timeout=TIMEOUT_S, check=False)


def states(outcome):
    assert outcome.status == 0, outcome
    return {row["migration"]: row["what"] for row in map(json.loads, outcome.out.splitlines())}


def pending(run, words):
    return [name for name, what in states(run(*words, "--dry-run", "--json")).items() if what == "pending"]


def assert_complete(c):
    for words in INSTALLS:
        outcome = c.trilha("owner", *words, "--json")
        assert set(states(outcome).values()) == {"present"} and "rights.differ" not in outcome.err, outcome


def test_node_pg_migrate_runs_the_files_between_the_applications_own_in_one_transaction():
    with Cluster() as c:
        c.write("migrations/1700000000000_before.sql", "CREATE TABLE customer (id int);")
        for words in INSTALLS:
            written = states(c.run(*words, "--store", "postgresql:", "--write-sql", "migrations", "--json"))
            assert list(written) == list(states(c.trilha("owner", *words, "--dry-run", "--json")))
            again = c.run(*words, "--store", "postgresql:", "--write-sql", "migrations")
            assert again.status == 0 and again.out == "" and "no migration is missing" in again.err, again
        assert (c.path / "migrations/1700000000001_trilha_20260808112047_init_core.sql").exists()
        c.write("migrations/1800000000000_after.sql", "INSERT INTO customer VALUES (1); SELECT 1 / 0;")
        failed = migrate_up(c, "--single-transaction")
        assert "division by zero" in failed.stderr, failed
        assert c.privileges() == set() and c.sql("owner", "SELECT to_regclass('customer')") == [("",)]
        c.write("migrations/1800000000000_after.sql", "INSERT INTO customer VALUES (1);")
        done = migrate_up(c, "--single-transaction")
        assert done.returncode == 0, done
        assert_complete(c)
        c.publish("owner")


def test_node_pg_migrate_upgrades_the_release_with_only_the_missing_files():
    with Cluster("app") as c:
        c.install_release()
        c.sql("owner", "SELECT shop.outbox_grant('app', 'producer'), shop.outbox_route_add('*', 'erp')")
        for words in INSTALLS:
            missing = pending(lambda *more: c.trilha("owner", *more), words)
            assert missing and min(missing) > "202612"
            assert list(states(c.trilha("owner", *words, "--pending", "--write-sql", "migrations", "--json"))) == missing
        done = migrate_up(c, "--no-single-transaction")
        assert done.returncode == 0, done
        assert_complete(c)
        assert c.may("app", ENQUEUE)
        assert c.trilha("owner", "init", "--print-sql", "--pending").out == ""


def test_no_file_leaves_session_state_or_an_open_object_behind():
    with Cluster("anon") as c:
        c.sql("owner", default_privileges("anon") + "SET search_path = 'my schema', public")
        for words in INSTALLS:
            c.trilha("owner", *words, "--write-sql", "migrations")
        c.sql("owner", "DO $$ BEGIN END $$")  # loading PL/pgSQL defines its settings
        session = c.sql("owner", SESSION)
        for path in sorted((c.path / "migrations").iterdir()):
            c.sql("owner", "BEGIN; SAVEPOINT tool")
            assert c.sql("owner", path.read_text(encoding="utf-8") + SESSION) == session, path
            c.sql("owner", "RELEASE tool; COMMIT")  # fails if the file ended the transaction
            assert c.held_by("anon") == set(), (path, c.held_by("anon"))
        assert_complete(c)


def test_the_whole_printed_script_upgrades_and_can_be_repeated():
    with Cluster() as c:
        c.install_release()
        for words in INSTALLS:
            script = c.run(*words, "--print-sql", "--store", "postgresql:").out
            c.server.client("psql", "-Xq", "-v", "ON_ERROR_STOP=1", c.url("owner"), stdin=script + script)
            bare = c.run(*words, "--print-sql", "--no-transaction", "--store", "postgresql:").out
            c.sql("owner", f"BEGIN; {bare}; {APPEND}; ROLLBACK")
            assert not re.search(r"^(BEGIN ISOLATION|COMMIT;)", bare, re.M)
        assert_complete(c)


def test_sqlite_files_run_in_the_callers_transaction_and_only_the_missing_are_printed():
    with Folder() as folder, contextlib.closing(sqlite3.connect(folder.path / "trilha.db", isolation_level=None)) as db:
        for words in INSTALLS:
            written = folder.run(*words, "--write-sql", "migrations", "--json")
            files = [json.loads(line) for line in written.out.splitlines()]
            for file in files[:-2]:
                db.executescript("BEGIN;" + (folder.path / file["file"]).read_text(encoding="utf-8"))
                assert db.in_transaction and db.execute("SELECT * FROM temp.sqlite_schema").fetchall() == []
                db.execute("COMMIT")
            assert pending(folder.run, words) == [file["migration"] for file in files[-2:]]
            db.executescript(folder.run(*words, "--print-sql", "--pending").out)
            assert not db.in_transaction and pending(folder.run, words) == []
        assert folder.run("events", "list").status == 0 and folder.run("outbox", "status", *SHOP).status == 0


def test_file_names_follow_the_tools_convention():
    with Folder() as folder:
        name = "trilha_20260808112047_init_core"
        for existing, pattern, first in (("V9__a.sql", "V{version}__{name}.sql", f"V10__{name}.sql"),
                                         ("000041_a.up.sql", "{version}_{name}.up.sql", f"000042_{name}.up.sql"),
                                         ("20270101000000_a/migration.sql", "{version}_{name}/migration.sql", f"20270101000001_{name}/migration.sql")):
            folder.write("m/" + existing, "")
            assert folder.run("init", "--write-sql", "m", "--file-name", pattern, "--dry-run").out.startswith(f"m/{first}: would be written")
            assert not (folder.path / "m" / first).exists()
            assert folder.run("init", "--write-sql", "m", "--file-name", pattern).status == 0
            assert "CREATE TABLE core_event_log" in (folder.path / "m" / first).read_text(encoding="utf-8")
            assert folder.run("init", "--write-sql", "m", "--file-name", pattern).out == ""
            shutil.rmtree(folder.path / "m")
        for words in (("--pending",), ("--no-transaction",), ("--print-sql", "--write-sql", "m"), ("--write-sql", ""),
                      ("--write-sql", "m", "--file-name", "{name}.sql"), ("--print-sql", "--file-name", "x")):
            assert folder.run("init", *words).status == 2, words
        assert list(folder.path.iterdir()) == []
        folder.write("file", "")
        outcome = folder.run("init", "--write-sql", "file")
        assert outcome.status == 1 and "cannot open the folder file" in outcome.err, outcome


if __name__ == "__main__":
    tap.run(globals())
