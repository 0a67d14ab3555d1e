# cli: what saves an operator's typing: sources from the file, prefixes of ids, narrow lanes, and the newest rows first.
import json

from known_ids import IDS, KIND, enqueue, ok, scene
from support import postgres, tap
from support.stores import CORRELATION, Store, order, parsed


def test_a_missing_schema_means_the_only_outbox_and_a_wrong_one_is_answered_with_the_choices():
    with scene() as store:
        where = ("--store", store.source)
        assert "already has" not in store.run("outbox", "lanes", *where).err
        ok(store, "outbox", "install")
        for words in (("outbox", "lanes"), ("outbox", "status"), ("outbox", "show", IDS[0], "--errors", "--reason", "x"),
                      ("outbox", "show", "abcd1111"), ("outbox", "probe", "--destination", "erp"), ("worker", "list"), ("inbox", "list")):
            outcome = store.run(*words, *where, "--schema", "biling")
            assert outcome.status != 0 and outcome.err.endswith("already has, pass --schema billing\n"), outcome
            named, unnamed = store.run(*words, *where, "--schema", "billing"), store.run(*words, *where)
            assert (unnamed.status, unnamed.out) == (named.status, named.out) and "only outbox, billing" in unnamed.err, unnamed
        assert "already has" not in store.run("outbox", "install", *where, "--schema", "shop").err
        several = store.run("outbox", "lanes", *where)
        assert several.status != 0 and several.err.endswith("pass --schema billing, --schema shop\n"), several
        assert "already has" not in store.run("outbox", "install", *where, "--print-sql").err
        assert "pass --schema billing, --schema shop\n" in store.run("outbox", "install", *where).err
        if KIND == "sqlite":
            assert "already has" not in store.run("outbox", "install", *where).err
            assert "no --schema" in store.run("outbox", "lanes", *where, "--schema", "biling").err


def test_a_report_on_the_default_store_names_it():
    with Store() as store:
        for command in ("status", "doctor"):
            assert "about trilha.db" in store.run(command).err
            assert store.run(command, "--json").err == ""
            assert store.run(command, "--store", "sqlite:trilha.db").err == ""
            assert store.run(command, TRILHA_STORE="sqlite:trilha.db").err == ""


def test_the_only_source_is_the_default_and_several_must_be_chosen_from():
    with scene() as store:
        ok(store, "outbox", "install")
        ok(store, "outbox", "route", "*", "erp")
        enqueue(store, IDS[0], "1")
        assert "erp" in ok(store, "outbox", "status", "--store", store.source, "--schema", "billing")
        store.write("two.yaml", f"sources: [{{name: shop, store: 'sqlite:none.db'}}, {{name: billing, store: '{store.source}', schema: billing}}]\n")
        for words in (("outbox", "lanes"), ("outbox", "status"), ("outbox", "show", IDS[0]), ("outbox", "breakers"), ("worker", "list"),
                      ("inbox", "list"), ("service", "list"), ("purge", "plan")):
            assert ok(store, *words) == ok(store, *words, "--config", "two.yaml", "--source", "billing")
        assert "billing" in ok(store, "restore", "status", "--source", "billing")
        for words, status, text in ((("--config", "two.yaml"), 2, "--source NAME: shop, billing"), (("--source", "x"), 1, "SOURCE_NOT_FOUND"),
                                    (("--source", "billing", "--schema", "a"), 2, "remove --schema")):
            outcome = store.run("outbox", "lanes", *words)
            assert outcome.status == status and text in outcome.err, outcome
        assert json.loads(ok(store, "worker", "run", "-d", "erp", "--stdout", "--once"))["message_id"] == IDS[0]


@tap.only_if(KIND == "sqlite")
def test_an_outbox_without_a_prefix_in_the_store_keeps_its_commands_and_any_command_takes_config():
    with scene() as store:
        for words in (("install",), ("route", "*", "own")):
            ok(store, "outbox", *words, "--store", "sqlite:trilha.db")
        assert parsed(ok(store, "outbox", "routes", "--json")) == [{"type_pattern": "*", "destination": "own"}]
        store.write("other.yaml", "store: sqlite:other.db\n")
        ok(store, "init", "--config", "other.yaml")
        assert (store.path / "other.db").exists()


@tap.only_if(KIND == "postgresql")
def test_the_relay_duty_passes_source_check():
    with scene() as store:
        role = "relay_" + store.source.rsplit("/", 1)[1].partition("?")[0]
        ok(store, "outbox", "install")
        ok(store, "outbox", "route", "*", "erp")
        postgres.query(store.source, f"CREATE ROLE {role} LOGIN PASSWORD 'relay'")
        try:
            ok(store, "outbox", "grant", role, "--duty", "relay")
            url = store.source + ("&" if "?" in store.source else "?") + f"user={role}&password=relay"
            store.write("relay.yaml", f"sources: [{{name: billing, store: '{url}', schema: billing, destinations: [erp]}}]\n")
            ok(store, "source", "check", "--config", "relay.yaml")
        finally:
            postgres.query(store.source, f"DROP OWNED BY {role}; DROP ROLE {role}")


def test_lanes_fit_100_columns_and_the_ids_shown_repair_them():
    with scene() as store:
        ok(store, "outbox", "install")
        ok(store, "outbox", "route", "*", "erp")
        for number, message_id in enumerate(IDS):
            enqueue(store, message_id, f"{number}" + "k" * 80, tenant="t" * 60)
        ok(store, "worker", "run", "-d", "erp", "--once", "--exec", "sh", "-c", "echo no such customer >&2; exit 65")
        lines = ok(store, "outbox", "lanes").splitlines()
        assert max(map(len, lines)) <= 100 and sum("exit status 65" in line for line in lines) == 3, lines
        shown = sorted(line.split()[-1] for line in lines if line.startswith("DeadLettered"))
        assert shown == [f"{one[:8]}-{one[-8:]}" for one in IDS]
        assert len(ok(store, "outbox", "lanes", "--wide").splitlines()) == 4
        assert IDS[2] in ok(store, "retry", shown[2], "-d", "erp", "-r", "fixed")
        assert ok(store, "outbox", "show", "ABCD2") == ok(store, "outbox", "show", IDS[2])
        ambiguous = store.run("outbox", "discard", "abcd1111", "-d", "erp", "-r", "fixed", "--override")
        assert ambiguous.status == 2 and IDS[0] in ambiguous.err and IDS[1] in ambiguous.err and IDS[2] not in ambiguous.err, ambiguous
        assert len(parsed(ok(store, "outbox", "lanes", "--status", "DeadLettered", "--json"))) == 2
        assert "no message" in store.run("outbox", "show", "abcd3").err


def test_a_prefix_names_an_event_a_correlation_and_a_worker():
    with scene() as store:
        assert store.ndjson([order(n, event_id=IDS[n], correlacao_id=CORRELATION) for n in range(3)]).status == 0
        assert json.loads(ok(store, "events", "show", "abcd2", "--json"))["event_id"] == IDS[2]
        assert store.run("events", "show", "abcd").status == 2
        assert json.loads(ok(store, "events", "trace", CORRELATION[:6], "--json"))["total"] == 3
        assert store.events("--correlation-id", CORRELATION[:6])["total"] == 3
        ok(store, "outbox", "install")
        ok(store, "outbox", "route", "*", "erp")
        with store.start("worker", "run", "-d", "erp", "--stdout") as worker:
            try:
                while not (listed := parsed(ok(store, "worker", "list", "--json"))):
                    assert worker.poll() is None
                assert listed[0]["worker"] in ok(store, "worker", "drain", listed[0]["worker"][:-4], "-r", "deploy")
            finally:
                worker.terminate()


def test_events_dead_letters_and_audit_rows_are_listed_newest_first():
    with scene() as store:
        assert store.ndjson([order(n) for n in range(7)]).status == 0
        oldest = [event["event_id"] for event in store.events()["linhas"]]
        for offset, expected in (("0", oldest[:3:-1]), ("3", oldest[3:0:-1]), ("6", oldest[:1]), ("9", [])):
            page = store.events("--newest-first", "--limit", "3", "--offset", offset)
            assert [event["event_id"] for event in page["linhas"]] == expected and (page["total"], page["limite"]) == (7, 3), page
        ok(store, "consume", "-c", "a", "-t", "pedido.criado", "--from", "start", "--once", "--each", "--exec", "false")
        for _ in range(3):
            ok(store, "token", "issue", "dev.pem")
        for words in (("dlq", "list"), ("audit", "list"), ("audit", "list", "--action", "trilha.token.issued")):
            rows = parsed(ok(store, *words, "--json"))
            assert len(rows) > 2, words
            assert parsed(ok(store, *words, "--json", "--newest-first", "--limit", "2")) == rows[:-3:-1]
            assert parsed(ok(store, *words, "--json", "--newest-first")) == rows[::-1]


if __name__ == "__main__":
    tap.run(globals())
