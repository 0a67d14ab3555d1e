# serve: an outbox's failures are listed and repaired by cause, in the API and on the command line.
from typing import Any

from support import tap
from support.dead_lanes import PERIOD, TAX, add_dead_lanes
from support.lifecycle import Database
from support.outboxes import Outbox
from support.restores import BILLING, Scene, on_postgresql
from support.server import Server
from support.stores import parsed

BASE = "/api/v1/outbox/billing"
WHERE = (*BILLING, "--destination", "erp", "--reason", "test")


def groups(database: Database) -> dict[str, int]:
    rows = parsed(database.run("outbox", "lanes", *BILLING, "--by-cause", "--wait-reason", "lanes_dead", "--json").out)
    return {row["cause"]: row["lanes"] for row in rows}


def post(server: Server, verb: str, status: int = 200, **body: Any) -> Any:
    answer = server.call("POST", f"{BASE}/{verb}", body={"destination": "erp", "reason": "test", **body})
    assert answer.status == status, answer
    return answer.json()


def test_a_bulk_action_takes_exactly_the_group_and_codes_keep_their_meaning() -> None:
    with Server() as server:
        app = Database(server.store, Outbox(server).url)
        for first, cause in enumerate((TAX, PERIOD, None), 1):
            add_dead_lanes(app, range(first, 10, 3), cause)
        assert [(row["lanes"], "cause" in row) for row in server.get(f"{BASE}/blocked").json()["linhas"]] == [(9, False)]
        assert [(row["cause"], row.get("error_class")) for row in server.get(f"{BASE}/blocked?by=cause").json()["linhas"]] == [
            (TAX, "Rejected"), (PERIOD, "Rejected"), ("none", None)]
        lanes = server.get(f"{BASE}/lanes?cause={PERIOD}&limite=2").json()["linhas"]
        assert [row["aggregate_key"] for row in lanes] == ["2", "5"]
        assert server.get(f"{BASE}/messages/{lanes[0]['message_id']}/attempts").json()["linhas"][0]["cause"] == PERIOD
        assert post(server, "discard", code="MESSAGE_REJECTED")["unreconciled"] == 9
        assert post(server, "discard", cause=TAX, tenant="other")["count"] == 0
        assert server.get(f"{BASE}/blocked?by=text").status == server.get(f"{BASE}/lanes?cause=Rejected").status == 400
        first_page = post(server, "retry", cause=TAX, after="0", limit=2)
        last_page = post(server, "retry", cause=TAX, after=first_page["next"], limit=2)
        assert [row["aggregate_key"] for row in first_page["linhas"] + last_page["linhas"]] == ["1", "4", "7"] and "next" not in last_page
        post(server, "discard", cause="none", override=True, dry_run=False)
        app.run("outbox", "discard", *WHERE, "--cause", "", "--override", "--yes", status=2)
        assert groups(app) == {TAX: 3, PERIOD: 3}
        app.run("outbox", "discard", *WHERE, "--cause", TAX, "--override", "--yes")
        assert groups(app) == {PERIOD: 3}
        for words in (("lanes",), ("lanes", "--by-cause"), ("show", lanes[0]["message_id"])):
            assert "Rejected in Bill.Handle" in app.run("outbox", *words, *BILLING).out, words


def test_a_failure_without_a_class_ends_the_earlier_cause() -> None:
    with Scene() as scene:
        app = scene.app
        app.install()
        add_dead_lanes(app, range(1, 3), TAX)
        app.run("retry", *WHERE, "--cause", TAX, "--yes")
        assert "cause" not in app.run("outbox", "lanes", *BILLING, "--json").out
        app.run("worker", "run", *BILLING, "--destination", "erp", "--once", "--exec", "sh", "-c", "exit 65")
        assert groups(app) == {"none": 2}


def test_a_group_is_taken_past_a_page_of_old_messages() -> None:
    with Scene() as scene:
        app = scene.app
        app.install()
        add_dead_lanes(app, range(1, 1003), TAX, days=40)
        add_dead_lanes(app, range(1003, 1006), TAX)
        by_code = ("outbox", "discard", *WHERE, "--code", "MESSAGE_REJECTED")
        assert "add --all" in app.run(*by_code).err and "have 1005 of these" in app.run(*by_code, "--all").out
        tally = parsed(app.run("retry", *WHERE, "--cause", TAX, "--yes", "--json").out)[-1]
        assert (tally["done"], tally["old"]) == (3, 1002), tally


def test_a_paged_resend_takes_each_message_once_and_no_old_one_without_consent() -> None:
    with Server() as server:
        app = Database(server.store, Outbox(server).url)
        add_dead_lanes(app, range(1, 501), TAX, delivered=40)
        add_dead_lanes(app, range(501, 503), TAX, days=40)

        def resend(**body: Any) -> Any:
            return server.call("POST", f"{BASE}/destinations/erp/resend", body={"since": "100d", "reason": "test", "dry_run": False, **body}).json()

        assert resend(dry_run=True)["messages"] == 20_002 and resend()["code"] == "MESSAGE_TOO_OLD"
        first = resend(after="0")
        rest = {"after": first["next"], "since": first["since"]}
        assert first["messages"] == 20_000 and first["since"].endswith("Z") and resend(**rest)["code"] == "MESSAGE_TOO_OLD"
        last = resend(**rest, allow_old=True)
        assert last["messages"] == 2 and "next" not in last
        assert app.number("SELECT count(*) FROM {p}outbox_operation") == 502


@on_postgresql
def test_a_dismissal_goes_on_after_its_first_batch() -> None:
    with Scene() as scene:
        app = scene.app
        app.install_log()
        app.sql("INSERT INTO core.event_log (event_id, tipo, origem, correlacao_id, payload)"
                " SELECT gen_random_uuid(), 'a.b', 'o', gen_random_uuid(), '{}' FROM generate_series(1, 20001)",
                "INSERT INTO core.dead_letter_queue (event_id, sequence_number, colonia, handler_nome, mensagem_erro)"
                " SELECT event_id, sequence_number, 'a', 'h', 'no' FROM core.event_log")
        for count in (20_001, 0):
            assert parsed(app.run("dlq", "dismiss", "--colony", "a", "--reason", "test", "--yes", "--json").out)[0]["dismissed"] == count


@on_postgresql
def test_a_read_that_loses_its_connection_reports_no_unknown_commit_and_a_write_does() -> None:
    with Scene() as scene:
        app = scene.app
        app.install()
        add_dead_lanes(app, range(1, 2), TAX)
        discard = ("outbox", "discard", *WHERE, "--cause", TAX)
        for routine, words in (("operate", (*discard, "--override", "--yes")), ("unreconciled", discard), ("status", ("outbox", "status", *BILLING))):
            [(arguments, result)] = app.sql("SELECT pg_get_function_arguments(oid), pg_get_function_result(oid) FROM pg_proc"
                                            f" WHERE proname = 'outbox_{routine}' ORDER BY pronargs DESC LIMIT 1")
            app.sql(f"CREATE OR REPLACE FUNCTION {{p}}outbox_{routine}({arguments}) RETURNS {result} LANGUAGE plpgsql"
                    " AS 'BEGIN PERFORM pg_terminate_backend(pg_backend_pid()), pg_sleep(60); END'")
            outcome = app.folder.run(*words, TRILHA_STORE=app.url)
            assert outcome.status != 0 and "[STORE_" in outcome.err and ("COMMIT_UNKNOWN" in outcome.err) == (routine == "operate"), outcome


if __name__ == "__main__":
    tap.run(globals())
