# races: the catalog routine that finds the locks in a handler's statements. PostgreSQL only.
"""test_pattern.py PROGRAM"""
import contextlib
import json
import pathlib
import re
import shutil
import sys
from collections.abc import Iterator

from release.deployment import OUTBOX, Deployment
from support import tap, wait_until

HERE = pathlib.Path(__file__).resolve().parent


@contextlib.contextmanager
def installed() -> Iterator[Deployment]:
    with Deployment("postgresql", sys.argv[1]) as site:
        site.run("init")
        site.run("outbox", "install", *OUTBOX)
        site.execute((HERE / "schema.sql").read_text(encoding="utf-8"))
        site.execute(f"SELECT {{p}}outbox_grant('{site.role('consumer')}', 'consumer'), core.trilha_grant('{site.role('writer')}', 'writer')")
        yield site


def pattern_of(site: Deployment) -> str:
    return site.query("SELECT {p}inbox_lock_pattern() AS pattern", "consumer")[0]["pattern"]


def lock_in(pattern: str, sql: str) -> str | None:
    return next((found[1].strip(' ";(') for found in re.finditer(pattern, sql, re.I) if found[1]), None)


def test_the_pattern_finds_the_lock_of_each_statement():
    with installed() as site:
        pattern = pattern_of(site)
        for case in json.loads((HERE / "cases.json").read_text(encoding="utf-8"))["statements"]:
            assert lock_in(pattern, case["sql"].replace("{outbox}", "billing")) == case["lock"], case


def test_the_log_has_the_same_routine():
    with installed() as site:
        assert site.query("SELECT core.lock_pattern() AS pattern", "writer") == [{"pattern": pattern_of(site)}]
        assert len(site.query("SELECT DISTINCT prosrc FROM pg_proc WHERE proname IN ('lock_pattern', 'inbox_lock_pattern')")) == 1


def test_only_the_routines_of_trilha_are_left_out_of_its_schemas():
    with installed() as site:
        site.execute("""CREATE FUNCTION core.next_code() RETURNS integer LANGUAGE sql AS 'SELECT public.hold_account(0)';
            CREATE FUNCTION {p}next_bill() RETURNS integer LANGUAGE sql AS 'SELECT core.next_code()';
            CREATE FUNCTION announce() RETURNS void LANGUAGE plpgsql AS 'BEGIN PERFORM {p}outbox_enqueue(); END'""")
        pattern = pattern_of(site)
        assert [lock_in(pattern, f"SELECT {name}()") for name in ("billing.next_bill", "announce")] == ["next_bill", None]


def test_it_does_not_wait_for_a_migration_that_holds_a_table_of_a_view():
    with installed() as site:
        holder = site.start("holder", "-XqAt", site.url(), program=shutil.which("psql"))
        holder.stdin.write(b"BEGIN; LOCK TABLE orders, booking, balance, held_balance; SELECT 'locked';\n")
        wait_until(lambda: "locked" in site.read("holder.out"), "the tables are locked")
        site.execute("SET LOCAL lock_timeout = '5s'; SELECT {p}inbox_lock_pattern()", "consumer")


tap.run(globals())
