# support: the result of `trilha init` or `trilha outbox install`, copied instead of migrated again.
"""A test program runs each of these commands once, on an empty database, and its later cases get a copy. What cannot be
copied exactly is left to the program: a log beside other tables, a store from a configuration file, another server."""
import atexit
import contextlib
import functools
import os
import pathlib
import secrets
import sqlite3
import tempfile
import urllib.parse

from support import postgres

SERVER = os.environ.get("TRILHA_TEST_POSTGRES_URL", "")
SQLITE_OUTBOX_ID = "(random() & 0x0fffffffffffffff) + 1"
POSTGRES_OUTBOX_ID = "(random() * 1e18)::int8 + 1"
UNTOUCHED = """SELECT 1 FROM pg_database d WHERE datname = current_database() AND datacl IS NULL AND datconnlimit = -1
    AND pg_get_userbyid(datdba) = current_user AND (encoding, datcollate) = (SELECT encoding, datcollate FROM pg_database WHERE datname = 'template0')
    AND NOT EXISTS (SELECT FROM pg_db_role_setting WHERE setdatabase = d.oid)
    AND NOT EXISTS (SELECT FROM pg_depend WHERE objid >= 16384) AND NOT EXISTS (SELECT FROM pg_namespace WHERE oid >= 16384)
    AND NOT EXISTS (SELECT FROM pg_default_acl)
    AND NOT EXISTS (SELECT FROM pg_stat_activity WHERE datid = d.oid AND pid <> pg_backend_pid() AND backend_type = 'client backend')"""


def copy(run, folder, words, env):
    """Has the effect of the command, or returns False. `run` is program.run."""
    words, url = list(words), env.get("TRILHA_STORE")
    if "--store" in words:
        url = words.pop(words.index("--store") + 1)
        words.remove("--store")
    if url is None and "TRILHA_CONFIG" not in env and not list(folder.glob("trilha.y*ml")):
        url = "sqlite:trilha.db"
    if words == ["init"]:
        schema = None
    elif words[:2] == ["outbox", "install"] and len(words) == 4 and words[2] in ("--schema", "-S"):
        schema = words[3]
    else:
        return False
    if url is None or "?" in url:
        return False
    return copy_file(run, folder / url.removeprefix("sqlite:"), schema) if url.startswith("sqlite:") else copy_database(run, url, schema)


def install(run, url, schema):
    outcome = run(*(("init",) if schema is None else ("outbox", "install", "--schema", schema)), "--store", url)
    assert outcome.status == 0, outcome


@functools.cache
def sqlite_template(run, schema):
    """The file's bytes and mode, and the script that makes its content. Triggers keep their order, which is that of firing."""
    with tempfile.TemporaryDirectory() as folder:
        path = pathlib.Path(folder, "template.db")
        install(run, f"sqlite:{path}", schema)
        with contextlib.closing(sqlite3.connect(path)) as db:
            db.execute("PRAGMA wal_checkpoint(TRUNCATE)")
            objects = db.execute("SELECT type, sql FROM sqlite_master WHERE sql IS NOT NULL AND name NOT LIKE 'sqlite%' ORDER BY rowid").fetchall()
            rows = [line for line in db.iterdump() if line.startswith("INSERT INTO") and "sqlite_sequence" not in line]
        script = [sql for kind, sql in objects if kind == "table"] + rows + [sql for kind, sql in objects if kind != "table"]
        return path.read_bytes(), path.stat().st_mode, ";\n".join(script)


def copy_file(run, path, schema):
    existed = path.exists()
    if existed and schema is None:
        return False
    content, mode, script = sqlite_template(run, schema)
    if not existed:
        path.write_bytes(content)
        path.chmod(mode)
    if schema is None:
        return True
    with contextlib.closing(sqlite3.connect(path, timeout=180)) as db:
        if existed:
            installed = db.execute("SELECT 1 FROM sqlite_master WHERE name = ?", (f"{schema}_outbox_migration",)).fetchall()
            if installed or db.execute("PRAGMA journal_mode").fetchone() != ("wal",):
                return False
        db.executescript(f"BEGIN IMMEDIATE; {script if existed else ''}; UPDATE {schema}_outbox_state SET outbox_id = {SQLITE_OUTBOX_ID}; COMMIT")
    return True


def url_of(server, name):
    return urllib.parse.urlsplit(server)._replace(path="/" + name).geturl()


def drop_template(server, name):
    with contextlib.suppress(postgres.Error):  # a test may have stopped this server
        postgres.query(server, f"DROP DATABASE {name} WITH (FORCE)")


@functools.cache
def postgres_template(run, server, schema):
    name = "template_" + secrets.token_hex(6)
    postgres.query_patiently(server, f"CREATE DATABASE {name} TEMPLATE template0")
    atexit.register(drop_template, server, name)
    install(run, url_of(server, name), schema)
    return name


def create_database(run, server, name, schema):
    """A database with the outbox of that schema, or with a log."""
    url = url_of(server, name)
    postgres.query_patiently(server, f"CREATE DATABASE {name} TEMPLATE {postgres_template(run, server, schema)}")
    # Trilha would take the copy for a restored database.
    p = "core." if schema is None else f"{schema}.outbox_"
    guard = "restore_step_append_only" if schema is None else "outbox_restore_step_insert_only"
    new_id = "" if schema is None else f"; UPDATE {p}state SET outbox_id = {POSTGRES_OUTBOX_ID}"
    postgres.query(url, f"ALTER TABLE {p}restore_step DISABLE TRIGGER {guard}; UPDATE {p}restore_step SET identity = {p}restore_identity(), at = now(); "
                        f"ALTER TABLE {p}restore_step ENABLE ALWAYS TRIGGER {guard}{new_id}")
    postgres.disconnect(url)


def copy_database(run, url, schema):
    name = urllib.parse.urlsplit(url).path[1:]
    if not SERVER or url == SERVER or url != url_of(SERVER, name):
        return False
    untouched = postgres.query(url, UNTOUCHED)
    postgres.disconnect(url)
    if untouched:
        postgres.query_patiently(SERVER, f"DROP DATABASE {name} WITH (FORCE)")
        create_database(run, SERVER, name, schema)
    return bool(untouched)
