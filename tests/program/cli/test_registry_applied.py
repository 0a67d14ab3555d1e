# cli: applying the same types again, with many versions and after the registry changed.
import contextlib
import json
import os
import sqlite3
import time

from support import postgres, postgres_store, tap, wait_until
from support.program import TIMEOUT_S
from support.stores import Store

KIND = os.environ.get("TRILHA_TEST_STORE", "sqlite")
TABLE = "core.event_type_version" if KIND == "postgresql" else "core_event_type_version"


@contextlib.contextmanager
def scene():
    with contextlib.ExitStack() as stack:
        yield stack.enter_context(postgres_store.PostgresStore(stack.enter_context(postgres_store.Database(migrated=True)).url)
                                  if KIND == "postgresql" else Store())


def execute(store, sql):
    if KIND == "postgresql":
        postgres.query(store.url, sql)
        return
    with contextlib.closing(sqlite3.connect(store.path / "trilha.db", isolation_level=None)) as db:
        db.execute(sql)


def versions(count, **more):
    return [{"tipo": f"t{i % 50}", "versao": f"1.{i // 50}.0", "schema": {"x-redacao": "manter"}, **more} for i in range(count)]


def apply(store, given, *words):
    done = store.run("registry", "apply", "--json", *words, "-", stdin=json.dumps(given))
    return [json.loads(line)["change"] for line in done.out.splitlines()]


def test_more_than_a_thousand_versions_are_applied():
    with scene() as store:
        assert apply(store, versions(999)) == ["added"] * 999
        assert apply(store, versions(1002)) == ["unchanged"] * 999 + ["added"] * 3
        assert apply(store, versions(1002)) == ["unchanged"] * 1002
        assert apply(store, versions(2100)).count("added") == 1098


@tap.only_if(KIND == "sqlite")
def test_a_folder_is_read_by_name_through_links_and_without_cycles():
    with scene() as store:
        for name, version in zip(("types/b/x.json", "types/a.json", "elsewhere/c.json", "types/..data/d.json"), versions(4), strict=True):
            (store.path / name).parent.mkdir(parents=True, exist_ok=True)
            store.write(name, json.dumps(version))
        for name, target in (("c", "../elsewhere"), ("b/again", ".."), ("d.json", "..data/d.json"), ("notes", "gone")):
            (store.path / "types" / name).symlink_to(target)
        done = store.run("registry", "apply", "--json", "types/")
        assert [json.loads(line)["tipo"] for line in done.out.splitlines()] == ["t1", "t0", "t2", "t3"], done
        (store.path / "types/b/broken.json").symlink_to("gone")
        done = store.run("registry", "apply", "types/")
        assert done.status != 0 and "cannot read types/b/broken.json" in done.err, done


def test_a_running_publisher_follows_a_version_that_is_registered_again_after_a_restore():
    """SQL takes the registry back to an earlier state, as a failover to a lagging standby does."""
    def register(rule):
        field = {"type": "string", "x-redacao": rule}
        referring = {"id": {"x-redacao": "manter"}, "name": {"$ref": "urn:trilha:name:1.0.0"}}
        apply(store, [{"tipo": "name", "versao": "1.0.0", "schema": field},
                      {"tipo": "direct", "versao": "1.0.0", "schema": {"type": "object", "properties": {"name": field}}},
                      {"tipo": "referring", "versao": "1.0.0", "schema": {"type": "object", "properties": referring}}])

    def publish():
        for tipo in ("direct", "referring"):
            publisher.stdin.write(json.dumps({"tipo": tipo, "origem": "test", "payload": {"name": "Ana"}}).encode() + b"\n")
            publisher.stdin.flush()
            assert "code" not in json.loads(publisher.stdout.readline())
        return [json.loads(line)["payload"] for line in store.run("events", "replay", "--json").out.splitlines()][-2:]

    with scene() as store:
        register("manter")
        with store.start("publish", "--ndjson", "--json") as publisher:
            assert publish() == [{"name": "Ana"}] * 2
            execute(store, f"DELETE FROM {TABLE}")
            execute(store, f"UPDATE {TABLE.replace('event_type_version', 'registry_revision')} SET revision = 0")
            register("remover")
            time.sleep(1.1)  # a publisher's view of the registry may be one second old
            assert publish() == [{}] * 2


def test_a_set_that_was_applied_is_compared_again_after_any_change():
    active = versions(1, status="ativo", descricao="a")
    with scene() as store:
        assert apply(store, active, "--dry-run") == apply(store, active) == ["added"] and apply(store, active) == ["unchanged"]
        assert store.run("registry", "deprecate", "t0").status == 0
        assert apply(store, active) == ["status_changed"]
        execute(store, f"UPDATE {TABLE} SET descricao = 'b'")
        assert apply(store, active) == ["status_changed"]
        execute(store, f"DELETE FROM {TABLE}")
        assert apply(store, active) == ["added"]
        assert apply(store, versions(1)) == ["unchanged"] and apply(store, versions(1, descricao="")) == ["status_changed"]
        assert apply(store, versions(1, schema={"x-redacao": "remover"})) == ["refused"]


@tap.only_if(KIND == "postgresql")
def test_the_unchanged_types_of_several_applications_are_applied_without_reading_a_version():
    sets = [versions(n) for n in (100, 10, 20)]
    with scene() as store:
        for given in sets:
            apply(store, given)
        execute(store, f"BEGIN; LOCK TABLE {TABLE} IN ACCESS EXCLUSIVE MODE")
        for given in sets:
            assert apply(store, given) == ["unchanged"] * len(given)
        execute(store, "ROLLBACK")


def at_once(store, *commands):
    """Each command has read the registry before the first one writes, and they write in this order. Returns their exit statuses."""
    waiting = "SELECT pg_stat_clear_snapshot(); SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'"
    processes, end = [], time.monotonic() + TIMEOUT_S
    execute(store, "BEGIN; SELECT FROM core.registry_revision FOR UPDATE")
    try:
        for words in commands:
            processes.append(store.start("registry", *words))
            wait_until(lambda: int(postgres.query(store.url, waiting)[0][0]) >= len(processes), "the command waits for the lock", end - time.monotonic())
    finally:
        execute(store, "ROLLBACK")
        for process in processes:
            process.communicate(timeout=TIMEOUT_S)
    return [process.returncode for process in processes]


@tap.only_if(KIND == "postgresql")
def test_changes_at_the_same_time_are_checked_against_each_other():
    def version(minor, descricao="a", **fields):
        schema = {"x-trilha": {"compatibilidade": "exigir"}, "x-redacao": "manter", "properties": fields}
        return {"tipo": "t", "versao": f"1.{minor}.0", "descricao": descricao, "schema": schema}

    def command(given):
        return "apply", store.write(f"{given['versao']}.json", json.dumps(given))

    with scene() as store:
        apply(store, version(0))
        assert at_once(store, command(version(1, n={"type": "string"})), command(version(2, n={"type": "integer"}))) == [0, 3]
        assert at_once(store, ("deprecate", "t", "1.0.0"), command(version(0, "b"))) == [0, 0]
        assert postgres.query(store.url, f"SELECT status, descricao FROM {TABLE} WHERE tipo = 't' AND versao = '1.0.0'") == [("deprecated", "b")]
        assert at_once(store, command(version(3, n={"type": "string"})), ("deprecate", "t")) == [0, 0]
        assert postgres.query(store.url, f"SELECT DISTINCT status FROM {TABLE} WHERE tipo = 't'") == [("deprecated",)]


if __name__ == "__main__":
    tap.run(globals())
