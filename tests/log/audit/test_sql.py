# audit: a row in the application's own transaction, through SQL, on both stores.
"""Argument: the program."""
import contextlib
import json
import re
import secrets
import sqlite3
from collections.abc import Callable, Iterator

from support import postgres, tap
from support.postgres_store import Database, PostgresStore
from support.program import ROOT, Folder
from support.stores import Store

Run = Callable[[str], object]
RULES = json.loads((ROOT / "sql/errors.json").read_text(encoding="utf-8"))["rules"]
ENTRY = {"entity": "order", "entity_id": "7", "change_type": "Updated", "action": "shop.order.approved", "user_name": None, "metadata": None}
# Returns the SQLSTATE of a statement, or nothing.
ATTEMPT = """CREATE OR REPLACE FUNCTION pg_temp.attempt(statement text) RETURNS text LANGUAGE plpgsql AS $$
BEGIN EXECUTE statement; RETURN NULL; EXCEPTION WHEN OTHERS THEN RETURN SQLSTATE; END $$"""


def arguments(**changes: str | None) -> str:
    return ", ".join("NULL" if value is None else f"'{value}'" for value in {**ENTRY, **changes}.values())


def sqlstate(url: str, function: str, **changes: str | None) -> str:
    return str(postgres.query(url, f"{ATTEMPT}; SELECT pg_temp.attempt($s$SELECT {function}({arguments(**changes)})$s$)")[0][0])


def both_stores() -> Iterator[tuple[Store, Run, Callable[..., str]]]:
    """The last member writes an entry, and returns the code of its error or nothing."""
    with Store() as store, contextlib.closing(sqlite3.connect(store.path / "trilha.db", isolation_level=None)) as db:
        def on_sqlite(**changes: str | None) -> str:
            try:
                db.execute(f"INSERT INTO core_audit_write VALUES ({arguments(**changes)})")
            except sqlite3.IntegrityError as error:
                return str(error).partition(":")[0]
            return ""
        yield store, db.execute, on_sqlite
    with Database() as database, PostgresStore(database.url) as store:
        def on_postgres(**changes: str | None) -> str:
            state = sqlstate(database.url, "core.audit_write", **changes)
            return state and next(rule["code"] for rule in RULES if state.startswith(rule["sqlstate"]))
        yield store, lambda text: postgres.query(database.url, text), on_postgres


def test_a_row_commits_and_rolls_back_with_its_transaction() -> None:
    for store, run, write in both_stores():
        for user, end in (("ana", "COMMIT"), ("undone", "ROLLBACK"), (None, "COMMIT")):
            run("BEGIN")
            assert write(user_name=user, metadata=user and '{"quorum": "2/3"}') == ""
            run(end)
        listed = store.run("audit", "list", "--action", "shop.order.approved", "--json").out
        assert [listed.count(word) for word in ('"ana"', "undone", '"unknown"', "2/3")] == [1, 0, 1, 1], listed


def test_a_row_belongs_to_the_tenant_that_it_was_written_for() -> None:
    for store, run, write in both_stores():
        core = "core." if isinstance(store, PostgresStore) else "core_"
        call = "SELECT core.tenant_audit_write" if core == "core." else "INSERT INTO core_tenant_audit_write VALUES "
        for tenant in ("acme", "globex"):
            run(f"{call}('{tenant}', {arguments(user_name=f'of {tenant}')})")
            assert write() == ""
        rows = run(f"SELECT t.tenant_id, a.user_name FROM {core}audit_tenant t JOIN {core}audit_log a ON a.id = t.audit_id ORDER BY a.id")
        assert list(rows) == [("acme", "of acme"), ("globex", "of globex")]


def test_the_verbs_are_those_of_the_library() -> None:
    source = (ROOT / "src/log/audit/action.c").read_text(encoding="utf-8")
    irregular, not_past = (re.findall(r'"(\w+)"', words) for words in re.findall(r"\[\] = \{(.*?)\}", source, re.S))
    for _, run, write in both_stores():
        run("BEGIN")
        for verb in (*irregular, "used", "rolled-back", "re-sent", "x" * 74 + "ed"):
            assert write(action=f"a.b.{verb}") == "", verb
        for verb in (*not_past, "grant", "ted", "need-more"):
            assert write(action=f"signed.sent.{verb}") == "AUDIT_ACTION_INVALID", verb
        run("ROLLBACK")


def test_both_stores_refuse_the_same_entries() -> None:
    for _, _, write in both_stores():
        for action in (None, "", "a.sent", "a.b.c.sent", "a..sent", "A.b.sent", "a.1.sent", "a.é.sent", 'a.b".sent', "a.b.sent\n", "a.b." + "x" * 75 + "ed",
                       "trilha.hashed-field.searched"):
            assert write(action=action) == "AUDIT_ACTION_INVALID", action
        for name, value in (("entity", ""), ("entity_id", None), ("change_type", "updated"), ("change_type", None), ("metadata", "[]"), ("metadata", "null")):
            assert write(**{name: value}) == "AUDIT_ENTRY_INVALID", name


def test_a_connection_that_distrusts_the_schema_can_still_alter_its_tables() -> None:
    with Store() as store, contextlib.closing(sqlite3.connect(store.path / "trilha.db")) as db:
        db.executescript("PRAGMA trusted_schema = OFF; CREATE TABLE a (x, y); ALTER TABLE a RENAME TO b; ALTER TABLE b DROP COLUMN y")
        assert db.execute("SELECT name FROM pragma_table_info('b')").fetchall() == [("x",)]


def test_an_outbox_needs_the_trail_and_its_roles_need_no_duty_in_the_log() -> None:
    role = "audit_" + secrets.token_hex(6)
    with Database() as database, Folder() as folder:
        def command(*words: str) -> None:
            outcome = folder.run(*words, TRILHA_STORE=database.url)
            assert outcome.status == 0, outcome

        def as_role(function: str) -> str:
            postgres.query(database.url, f"DISCARD TEMP; SET ROLE {role}")
            state = sqlstate(database.url, function)
            postgres.query(database.url, "RESET ROLE")
            return state
        postgres.query(database.url, f"CREATE ROLE {role}")
        try:
            command("outbox", "install", "-S", "shop")
            assert sqlstate(database.url, "shop.outbox_audit_write") == "TL072"
            command("init")
            for duty, expected in (("reader", "42501"), ("producer", ""), ("consumer", "")):
                command("outbox", "grant", role, "--duty", duty, "-S", "shop")
                assert (as_role("shop.outbox_audit_write"), as_role("core.audit_write")) == (expected, "42501"), duty
                command("outbox", "revoke", role, "-S", "shop")
            for duty, expected in (("reader", "42501"), ("writer", "")):
                command("grant", role, "--duty", duty)
                assert as_role("core.audit_write") == expected, duty
            assert postgres.query(database.url, "SELECT count(*) FROM core.audit_log WHERE entity = 'order'") == [("3",)]
            postgres.query(database.url, f"ALTER FUNCTION core.audit_write OWNER TO {role}")
            assert sqlstate(database.url, "shop.outbox_audit_write") == "42501"
        finally:
            postgres.query(database.url, f"DROP OWNED BY {role}; DROP ROLE {role}")


def test_the_shared_error_table_and_the_library_give_a_sqlstate_one_code() -> None:
    library = dict(re.findall(r'\{"(TL\d+)", \w+, "(\w+)"', (ROOT / "src/store/postgres/failure.c").read_text(encoding="utf-8")))
    shared = {rule["sqlstate"]: rule["code"] for rule in RULES if rule["sqlstate"].startswith("TL")}
    assert shared and shared.items() <= library.items()


tap.run(globals())
