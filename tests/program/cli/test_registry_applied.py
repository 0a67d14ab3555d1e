# cli: applying the same types again, with many versions and after the registry changed.
import contextlib
import json
import os
import sqlite3

import test_postgres
from program import tap
from stores import Store

KIND = os.environ.get("TRILHA_TEST_STORE", "sqlite")
TABLE = "core.event_type_version" if KIND == "postgresql" else "core_event_type_version"


@contextlib.contextmanager
def scene():
    with contextlib.ExitStack() as stack:
        yield stack.enter_context(test_postgres.PostgresStore(stack.enter_context(test_postgres.Database(migrated=True)).url)
                                  if KIND == "postgresql" else Store())


def execute(store, sql):
    if KIND == "postgresql":
        test_postgres.query(store.url, sql)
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


if __name__ == "__main__":
    tap.run(globals())
