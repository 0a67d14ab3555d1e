# outbox: sql/STORE/outbox_schema.sql shows what the migrations make. TRILHA_UPDATE_SCHEMA=1 rewrites it.
import os
import subprocess

from support import program, tap
from support.restores import Scene

HEADING = "-- What the migrations make of an outbox `billing`, for review; a test compares it with a fresh one.\n"


def dump(database):
    if database.is_sqlite:
        rows = database.sql("SELECT sql FROM sqlite_master WHERE sql IS NOT NULL AND name LIKE 'billing%' "
                            "ORDER BY tbl_name, type = 'trigger', type = 'index', name")
        return "".join(f"\n{sql};\n" for sql, in rows)
    if database.number("SELECT current_setting('server_version_num')::int / 10000") != 15:
        tap.skip("the snapshot is that of PostgreSQL 15")
    return "-- The omitted bodies of routines are in routines/outbox.\n" + subprocess.check_output(
        [program.ROOT / "tools/dump-schema", "outbox", "--no-privileges", "--schema=billing", database.url], encoding="utf-8")


def runs_on_another_version_on_purpose():
    """Chosen with TRILHA_POSTGRES_BIN. If the default server is not version 15, the test is reported as skipped."""
    folder = os.environ.get("TRILHA_POSTGRES_BIN")
    if not folder or os.environ.get("TRILHA_TEST_STORE") == "sqlite":
        return False
    return "(PostgreSQL) 15." not in subprocess.check_output([f"{folder}/postgres", "--version"], text=True)


@tap.only_if(not runs_on_another_version_on_purpose())
def test_the_snapshot_is_what_the_migrations_make():
    with Scene() as scene:
        database = scene.app
        database.run("outbox", "install", "--schema", "billing")
        made = HEADING + dump(database)
        path = program.ROOT / "sql" / ("sqlite" if database.is_sqlite else "postgres") / "outbox_schema.sql"
    if "TRILHA_UPDATE_SCHEMA" in os.environ:
        path.write_text(made, encoding="utf-8")
    assert "outbox_message" in made
    assert path.read_text(encoding="utf-8") == made, f"{path.name} differs: run this test with TRILHA_UPDATE_SCHEMA=1 and review"


def test_a_function_that_disables_a_plan_method_also_disables_jit():
    """A disabled method that a plan needs all the same adds 1e10 to its cost, far above the threshold for compiling it."""
    with Scene() as scene:
        scene.app.install_log()
        scene.app.run("outbox", "install", "--schema", "billing")
        functions = scene.app.sql("SELECT oid::regprocedure, proconfig FROM pg_proc WHERE proconfig::text ~ 'enable_[a-z]+=off'")
        assert len(functions) > 40 and [name for name, settings in functions if "jit=off" not in settings] == []


if os.environ.get("TRILHA_TEST_STORE") == "sqlite":
    del test_a_function_that_disables_a_plan_method_also_disables_jit

if __name__ == "__main__":
    tap.run(globals())
