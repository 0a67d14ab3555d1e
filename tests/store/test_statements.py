# store: both databases compile every declared statement, and their parameters and columns are the declared ones.
import contextlib
import ctypes
import ctypes.util
import dataclasses
import re
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from sql_statements import declarations
from sql_statements.declarations import Field, Shape, Statement
from support import tap
from support.postgres_store import Database
from support.program import Folder

ROOT = Path(__file__).resolve().parents[2]

STATEMENTS = {each.name: each for each in declarations.read(sorted((ROOT / "sql/postgres/queries").glob("*.sql")))}
NAME, INT8, INT4, TEXT, VARCHAR, TIMESTAMPTZ, VOID, UUID = 19, 20, 23, 25, 1043, 1184, 2278, 2950
# The declared types that an adapter can read from each type of column.
READABLE = {INT8: "int bool", INT4: "int bool", TEXT: "text json", VARCHAR: "text json", NAME: "text", TIMESTAMPTZ: "time", UUID: "uuid",
            b"INTEGER": "int bool time text", b"TEXT": "text json uuid time"}
CLOCKS = {20, 21, 22}
Columns = list[tuple[str, Any]]  # name, and type if it is known
Check = Callable[[Statement], Iterator[str]]


class Pointer(ctypes.c_void_p):
    """ctypes does not turn a subclass into an int."""


def library(name: str, **results: Any) -> ctypes.CDLL:
    loaded = ctypes.CDLL(ctypes.util.find_library(name))
    for function, result in results.items():
        getattr(loaded, function).restype = result
    return loaded


def compare(statement: Statement, columns: Columns) -> Iterator[str]:
    """A column may have any name, except that of another declared one."""
    fields = statement.row.fields
    if len(columns) != len(fields):
        yield f"{len(columns)} columns, but {len(fields)} are declared"
        return
    names = [name for name, _ in columns]
    displaced = {field.name for field, name in zip(fields, names, strict=True) if field.name != name}
    for field, (name, kind) in zip(fields, columns, strict=True):
        if kind is not None and field.type not in READABLE.get(kind, "").split():
            yield f"{field.name} has the type {kind}, but is declared as {field.type}"
        if name in displaced:
            yield f"{name} stands in the place of {field.name}"


def steps_of(store: str) -> dict[str, list[str]]:
    """The statements that an adapter runs in several steps, all with the same parameters."""
    source = (ROOT / f"src/store/{store}/statements.c").read_text()
    found = {name: re.findall(rf"trilha_sql_{store}_(?:subjects_)?(\w+)", steps)
             for name, steps in re.findall(r"\[TRILHA_STATEMENT_(\w+)\] = \{(.*?)\}", source, re.DOTALL)}
    assert all(found[name] == [name, each.then] for name, each in STATEMENTS.items() if each.then), found
    return found


def sections_of(store: str) -> dict[str, str]:
    files = {ROOT / f"sql/{store}/queries" / each.path.name for each in STATEMENTS.values()}
    return {name: declarations.without_comments(text) for path in files if path.exists() for name, text in declarations.sections(path).items()}


def install(folder: Any, url: str) -> None:
    for words in (["init"], ["outbox", "install", "--schema", "billing"]):
        outcome = folder.run(*words, "--store", url)
        assert outcome.status == 0, outcome


@contextlib.contextmanager
def postgres(migration: str = "") -> Iterator[Check]:
    pq = library("pq", PQconnectdb=Pointer, PQexec=Pointer, PQprepare=Pointer, PQdescribePrepared=Pointer, PQfname=ctypes.c_char_p,
                 PQerrorMessage=ctypes.c_char_p)
    scripts, steps = sections_of("postgres"), steps_of("postgres")

    def check(statement: Statement) -> Iterator[str]:
        types = [{"int": INT8, "bool": INT8, "time": TIMESTAMPTZ}.get(field.type, TEXT) for field in statement.params.flat()]
        for name in steps.get(statement.name, [statement.name]):
            sql = scripts[name].replace("{{p}}", "billing.").encode()
            pq.PQclear(pq.PQprepare(connection, b"", sql, len(types), (ctypes.c_uint * len(types))(*types)))
            if error := pq.PQerrorMessage(connection):
                yield error.decode()
                return
        result = pq.PQdescribePrepared(connection, b"")
        columns = [(pq.PQfname(result, i).decode(), pq.PQftype(result, i)) for i in range(pq.PQnfields(result))]
        pq.PQclear(result)
        yield from compare(statement, [] if [kind for _, kind in columns] == [VOID] else columns)

    with Database(migrated=True) as database, Folder() as folder:
        install(folder, database.url)
        connection = pq.PQconnectdb(database.url.encode())
        try:
            pq.PQclear(pq.PQexec(connection, migration.encode()))
            assert not pq.PQerrorMessage(connection), pq.PQerrorMessage(connection)
            yield check
        finally:
            pq.PQfinish(connection)


@contextlib.contextmanager
def sqlite(migration: str = "") -> Iterator[Check]:
    lite = library("sqlite3", sqlite3_errmsg=ctypes.c_char_p, sqlite3_column_name=ctypes.c_char_p, sqlite3_column_decltype=ctypes.c_char_p)
    scripts, steps = sections_of("sqlite"), steps_of("sqlite")
    db = Pointer()

    def check(statement: Statement) -> Iterator[str]:
        if statement.postgres_only:
            return
        script = "".join(scripts[name] for name in steps.get(statement.name, [statement.name])).replace("{{p}}", "billing_")
        for number in set(map(int, re.findall(r"\?(\d+)", script))) - CLOCKS:
            if number > len(statement.params.flat()):
                yield f"?{number} is not declared"
        results, rest = [], script.encode()
        lite.sqlite3_exec(db, b"BEGIN", None, None, None)
        while rest := rest.strip():
            step, tail = Pointer(), ctypes.c_char_p()
            if lite.sqlite3_prepare_v2(db, rest, -1, ctypes.byref(step), ctypes.byref(tail)) != 0:
                yield lite.sqlite3_errmsg(db).decode()
                break
            if rest.startswith((b"CREATE", b"DROP")):  # later steps depend on it
                for index in range(lite.sqlite3_bind_parameter_count(step)):
                    lite.sqlite3_bind_int(step, index + 1, 0)
                lite.sqlite3_step(step)
            elif not rest.startswith(b"PRAGMA") and (count := lite.sqlite3_column_count(step)):
                results.append([(lite.sqlite3_column_name(step, i).decode(), lite.sqlite3_column_decltype(step, i)) for i in range(count)])
            lite.sqlite3_finalize(step)
            rest = tail.value or b""
        lite.sqlite3_exec(db, b"ROLLBACK", None, None, None)
        for columns in results or [[]]:
            yield from compare(statement, columns)

    with Folder() as folder:
        install(folder, "sqlite:app.db")
        assert lite.sqlite3_open(bytes(folder.path / "app.db"), ctypes.byref(db)) == 0
        never_called = ctypes.CFUNCTYPE(None)(lambda: None)  # the adapter defines this function, and statements are only compiled here
        assert lite.sqlite3_create_function(db, b"error_shape", 1, 1, None, never_called, None, None) == 0
        try:
            assert lite.sqlite3_exec(db, migration.encode(), None, None, None) == 0, lite.sqlite3_errmsg(db)
            yield check
        finally:
            lite.sqlite3_close(db)


def verify(check: Check) -> None:
    """Also with wrong declarations, to show that the check can fail."""
    faults = [f"{name}: {fault}" for name, each in STATEMENTS.items() for fault in check(each)]
    assert not faults, "\n".join(faults)
    right = STATEMENTS["retirements"]
    colonia, grupo, tipo = right.row.fields
    for fields, word in (((colonia, grupo), "3 columns"), ((grupo, colonia, tipo), "in the place"), ((colonia, grupo, Field("tipo", "int")), "type")):
        assert word in " ".join(check(dataclasses.replace(right, row=Shape(right.name, fields))))


def test_postgresql_agrees_with_every_declaration() -> None:
    with postgres() as check:
        verify(check)


def test_sqlite_agrees_with_every_declaration() -> None:
    with sqlite() as check:
        verify(check)
        assert list(check(dataclasses.replace(STATEMENTS["retirements"], params=Shape("none")))) == ["?1 is not declared"]


def test_every_statement_bears_a_column_that_a_later_release_adds() -> None:
    """Finds a SELECT * whose width matters. A migration that widens a table which a trigger fills by position must replace that trigger."""
    for store, compiler in (("postgres", postgres), ("sqlite", sqlite)):
        schema = "".join(path.read_text(encoding="utf-8") for path in (ROOT / "sql" / store).glob("*schema.sql"))
        tables = set(re.findall(r'(?m)^CREATE TABLE "?((?:core|billing)[._]\w+)', schema))
        if store == "sqlite":
            tables -= set(re.findall(r"INTO (\w+)\s+(?:VALUES|SELECT)", schema))
        assert len(tables) > 50
        with compiler("".join(f"ALTER TABLE {table} ADD COLUMN added_later integer;" for table in tables)) as check:
            verify(check)


def test_a_wrong_declaration_is_refused_with_its_place() -> None:
    reads = "-- statement: reads\n"
    for text, word in (("-- statement: guesses", "ACCESS"), ("-- row: a int", "ACCESS"), (reads + "-- row: a float", "one of the types"),
                       (reads + "-- row: a audit", "one of the types"), (reads + "-- row: a int,\n-- row: a text", "twice"),
                       (reads + "-- row: as other", "'other' declares no row"), (reads + "-- params: l lease\nSELECT $4", "$4 is not declared"),
                       (reads + "-- params: a text\nSELECT $1::int8", "cast to int8"),
                       (reads + "-- params: a audit, b audit, c audit, d lease", "more than 19")):
        with tempfile.TemporaryDirectory() as folder:
            path, refusal = Path(folder, "q.sql"), ""
            path.write_text(f"-- name: one\n{text}\n", encoding="utf-8")
            try:
                declarations.read([path])
            except declarations.Refused as error:
                refusal = str(error)
            assert "q.sql: one: " in refusal and word in refusal, (text, refusal)


if __name__ == "__main__":
    tap.run(globals())
