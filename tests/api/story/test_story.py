# story: the chain of an order's messages across outboxes and the log, over HTTP and by the program.
import contextlib
import json
import re
import shlex
import sqlite3
import subprocess
import time
import uuid
from collections.abc import Iterator
from typing import Any

from support import postgres, tap
from support.browse import Checked
from support.outboxes import CORRELATION
from support.server import KIND

Json = dict[str, Any]
POSTGRES = KIND == "postgresql"
STORY = "/api/v1/outbox/story?"
ORDER = "aggregate_key=4711"
OTHER = "0b0b0b0b-0000-4000-8000-000000000001"
ROUTES = {"sales": [("*", "billing")], "billing": [("invoice.issued", "shipping"), ("invoice.*", "mail")]}
CHAIN = [(0, "order.placed", "billing Dispatched"), (1, "invoice.issued", "mail Dispatched, shipping DeadLettered"), (1, "invoice.copied", "mail Dispatched")]


def id_at(ms: int) -> str:
    return str(uuid.UUID(f"{ms:012x}7{uuid.uuid4().hex[13:]}"))


class Shop:
    """Order 4711 is delivered in `sales`, and its invoice is dead in `billing`."""

    def __init__(self, server: Checked) -> None:
        self.server = server
        self.url = server.database.url if server.database else f"sqlite:{server.store.path}/trilha.db"
        for schema, routes in ROUTES.items():
            for words in [("install",), *(("route", *route) for route in routes)]:
                assert server.store.run("outbox", *words, "--store", self.url, "--schema", schema, template=True).status == 0
        self.register()
        self.order = self.enqueue("sales", "order.placed", "4711")
        self.invoice = self.enqueue("billing", "invoice.issued", "i-1", causation_id=self.order)
        self.enqueue("billing", "invoice.copied", "i-2", causation_id=self.order, message_id=id_at(int(time.time() * 1000) + 1))
        self.work("sales", "billing")
        self.work("billing", "mail")
        self.work("billing", "shipping", "echo no tax id >&2; exit 65")

    def register(self, *more: tuple[str, str, str]) -> None:
        sources = [*((schema, self.url, schema) for schema in ROUTES), *more]
        self.server.configure(sources=json.dumps([{"name": name, "store": url, "schema": schema} for name, url, schema in sources]))
        assert self.server.reload()

    def sql(self, text: str) -> list[Any]:
        if POSTGRES:
            return list(postgres.query(self.url, text))
        with contextlib.closing(sqlite3.connect(self.url.removeprefix("sqlite:"), isolation_level=None, timeout=60)) as database:
            return database.execute(re.sub(r"\b(core|sales|billing)\.", r"\1_", text)).fetchall()

    def enqueue_all(self, schema: str, rows: list[dict[str, str]]) -> None:
        rows = [{"tenant_id": "acme", "aggregate_type": row["message_type"].split(".")[0], "version": "1.0.0", "payload": '{"name": "Marialva"}',
                 "origin": schema, "correlation_id": CORRELATION, **row} for row in rows]
        routine = f"{schema}.outbox_enqueue{'_delayed' if 'due_at' in rows[0] else ''}"
        if POSTGRES:
            self.sql(";".join(f"SELECT {routine}({', '.join(f'{name} => {value!r}' for name, value in row.items())})" for row in rows))
        else:
            self.sql(f"INSERT INTO {routine} ({', '.join(rows[0])}) VALUES {', '.join(repr(tuple(row.values())) for row in rows)}")

    def enqueue(self, schema: str, message_type: str, key: str, **more: str) -> str:
        row = {"message_type": message_type, "aggregate_key": key, "message_id": id_at(int(time.time() * 1000)), **more}
        self.enqueue_all(schema, [row])
        return row["message_id"]

    def work(self, source: str, destination: str, script: str = "true") -> None:
        self.server.succeed("worker", "run", "--source", source, "--destination", destination, "--once", "--exec", "sh", "-c", f"cat >/dev/null; {script}")

    def story(self, query: str = ORDER, **more: object) -> Json:
        return dict(self.server.ask(STORY + query, **more))

    def printed(self, *words: str) -> str:
        return str(self.server.succeed("outbox", "show", *words, "--story"))


@contextlib.contextmanager
def open_shop() -> Iterator[Shop]:
    with Checked(access=", tenant_claim: tenant") as server:
        server.token = server.issue("--tenant", "*")
        yield Shop(server)


def outline(story: Json) -> list[tuple[int, str, str]]:
    return [(step["depth"], step["type"], ", ".join(f"{one['destination']} {one['status']}" for one in step["deliveries"])) for step in story["steps"]]


def gaps(story: Json) -> list[tuple[str, str | None]]:
    return [(gap["kind"], gap["source"]) for gap in story["gaps"]]


def stuck(story: Json) -> dict[str, Json]:
    return {step["id"]: one for step in story["steps"] for one in step["deliveries"] if one["stuck"]}


def short(whole: str) -> str:
    return f"{whole[:8]}-{whole[-8:]}"


def test_a_key_a_message_and_a_correlation_id_lead_to_one_chain() -> None:
    with open_shop() as shop:
        shop.enqueue("sales", "order.placed", "4712", correlation_id=OTHER, message_id="4713abcd" + OTHER[8:])
        ids = [shop.order, shop.invoice.upper(), short(shop.invoice), CORRELATION, short(CORRELATION)]
        queries = [ORDER, ORDER + "&source=sales&tenant=acme&aggregate_type=order", "aggregate_key=i-2", f"source=sales&id={shop.invoice}"]
        stories = [shop.story(query) for query in queries + [f"id={text}" for text in ids]]
        stories += [json.loads(shop.printed(*words, "--json")) for words in [*([text] for text in ids), ["4711", "--store", shop.url, "--schema", "sales"]]]
        for story in stories:
            assert (outline(story), story["stuck"], story["waiting"], story["gaps"]) == (CHAIN, 1, 0, []), story
            assert not re.search("Marialva|tax id", json.dumps(story))
        assert json.loads(shop.printed("4711", "--json")) == shop.story()
        for text in (CORRELATION, short(CORRELATION)):
            found = shop.server.rows("/api/v1/outbox/find?text=" + text)
            assert [(row["source"], row["by_correlation"]) for row in found] == [("sales", True), ("billing", True), ("billing", True)]
        for query in ("aggregate_key=none", ORDER + "&source=billing", ORDER + "&aggregate_type=invoice", "id=none", f"id={uuid.uuid4()}"):
            assert (outline(story := shop.story(query)), story["gaps"]) == ([], []), query
        shop.enqueue("billing", "invoice.copied", "i-3", message_id="4713abce" + OTHER[8:])
        assert outline(shop.story("aggregate_key=i-3")) == [(0, "invoice.copied", "mail Pending"), *CHAIN]
        for query, status in (("", 400), ("id=", 400), ("aggregate_key=%00", 400), (ORDER + "&scan=0", 400), (ORDER + "&source=none", 404), ("id=4713", 409)):
            shop.story(query, status=status)
        for line, status, text in (("4713 --story", 1, "found no message"), ("4711 --story --attempts", 2, "--attempts"),
                                   ("4711 --story --schema none", 2, "no outbox"), (f"{shop.order} --source sales --scan 5", 2, "needs --story")):
            outcome = shop.server.store.run("outbox", "show", *line.split())
            assert outcome.status == status and text in outcome.err, outcome


def test_the_printed_commands_reveal_and_repair_the_stuck_message() -> None:
    with open_shop() as shop:
        shop.sql("UPDATE billing.outbox_attempt SET error_class = 'TypeError', error_location = 'ship (ship.js:4)'")
        assert shop.server.ask("/api/v1/outbox/billing/messages")["failures"] == [
            {"message_id": shop.invoice, "destination": "shipping", "error_code": "COMMAND_REFUSED",
             "error_class": "TypeError", "error_location": "ship (ship.js:4)"}]
        text = shop.printed("4711", "--source", "sales")
        assert "1 of 3 stuck" in text and "invoice.issued for invoice/i-1 (acme) to shipping failed: TypeError in ship (ship.js:4)." in text, text
        reveal, retry = map(shlex.split, re.findall(r"\$ trilha (.*)", text))
        assert "no tax id" in shop.server.succeed(*reveal)
        shop.server.succeed(*retry)
        assert "1 of 3 waiting" in shop.printed("4711"), shop.story()
        shop.work("billing", "shipping")
        assert "Nothing is stuck" in shop.printed("4711")


def test_a_message_is_stuck_behind_the_head_of_another_story_or_a_pause() -> None:
    with open_shop() as shop:
        behind = shop.enqueue("billing", "invoice.issued", "i-1", correlation_id=OTHER)
        shop.enqueue("billing", "invoice.overdue", "i-9", correlation_id=OTHER, causation_id=behind, due_at="2100-01-01T00:00:00Z")
        story = shop.story(f"id={OTHER}")
        assert outline(story) == outline(shop.story("aggregate_key=i-9")) == [
            (0, "invoice.issued", "mail Pending, shipping Pending"), (1, "invoice.overdue", "mail delayed")]
        waiting = stuck(story)[behind]
        assert [waiting[name] for name in ("destination", "head_id", "head_status", "can_retry")] == ["shipping", shop.invoice, "DeadLettered", True]
        assert f"retry {shop.invoice}" in shop.printed(OTHER) and shop.printed("i-1").count("trilha retry") == 1
        shop.server.ask(f"/api/v1/outbox/billing/messages/{shop.invoice}/discard", {"destination": "shipping", "reason": "test", "override": True})
        assert outline(story := shop.story("aggregate_key=i-1"))[1][2] == "mail Dispatched, shipping Discarded" and stuck(story) == {}, story
        shop.server.ask("/api/v1/outbox/billing/destinations/mail/pause", {"reason": "test"})
        assert [(one["held"], one["can_retry"]) for one in stuck(shop.story(f"id={OTHER}")).values()] == [("DESTINATION_PAUSED", False)]


def test_events_join_the_story_and_a_tenant_sees_only_its_own_messages() -> None:
    with open_shop() as shop:
        theirs = shop.enqueue("sales", "order.placed", "4711", tenant_id="zeta")
        shop.enqueue("sales", "order.expired", "4711", tenant_id="zeta", due_at="2100-01-01T00:00:00Z")
        shop.sql(f"INSERT INTO core.event_log (event_id, tipo, origem, correlacao_id, payload) VALUES ('{shop.invoice}', 'invoice.issued', 'billing', "
                 f"'{CORRELATION}', '{{}}'), ('{OTHER}', 'order.noted', 'sales', NULL, '{{}}')")
        shop.sql("INSERT INTO core.dead_letter_queue (event_id, sequence_number, colonia, handler_nome, mensagem_erro) "
                 "SELECT event_id, sequence_number, 'ledger', 'book', 'closed' FROM core.event_log WHERE origem = 'billing'")
        acme = shop.server.issue("--tenant", "acme")
        for query in (ORDER, f"id={CORRELATION}", f"id={short(CORRELATION)}"):
            assert outline(shop.story(query, token=acme)) == CHAIN
        assert "zeta" not in json.dumps(shop.story(f"id={CORRELATION}&scan=1", token=acme))
        for text in (theirs, short(theirs), OTHER):
            assert shop.story(f"id={text}", token=acme)["steps"] == []
        shop.story(ORDER + "&tenant=zeta", token=acme, status=403)
        shop.story(token=shop.server.issue(), status=403)
        viewed = "SELECT entity_id FROM core.audit_log WHERE action = 'trilha.outbox-message.viewed' ORDER BY 1"
        assert shop.sql(viewed) == []
        story = shop.story()
        assert outline(story)[:4] == [*CHAIN[:2], (2, "invoice.issued", "ledger pendente"), CHAIN[2]] and (len(story["steps"]), story["stuck"]) == (6, 2)
        assert shop.sql(viewed) == [("billing",), ("sales",)]
        assert outline(shop.story(f"id={OTHER}")) == [(0, "order.noted", "")]
        assert "trilha retry 1 " in shop.printed("4711")


def test_a_source_that_is_down_or_not_migrated_and_a_purge_are_named() -> None:
    with open_shop() as shop:
        shop.register(("down", f"sqlite:{shop.server.store.path}/none/down.db", "sales"), ("empty", shop.url, "nothing"))
        assert (outline(story := shop.story()), gaps(story)) == (CHAIN, [("unsearched", "down"), ("unsearched", "empty")])
        outcome = shop.server.store.run("outbox", "show", "4711", "--story")
        assert outcome.status == 4 and "1 of 3 stuck" in outcome.out and "empty (OUTBOX_NOT_INSTALLED)" in outcome.out, outcome
        shop.register()
        shop.server.succeed("purge", "run", "--messages", "0s", "--restore", "0s", "--reason", "old", "--source", "sales")
        assert (outline(story := shop.story()), gaps(story)) == ([], [("start_purged", "sales")])
        story = shop.story(f"id={CORRELATION}")
        assert (list(stuck(story)), gaps(story)) == ([shop.invoice], [("purged", "sales"), ("cause_missing", None)])
        shop.sql("DROP FUNCTION billing.outbox_story_messages" if POSTGRES else "ALTER TABLE billing.outbox_attempt RENAME error_class TO absent")
        code = "OUTBOX_NOT_INSTALLED" if POSTGRES else "STORE_SCHEMA_DIFFERS"
        assert shop.story(f"id={CORRELATION}")["gaps"] == [{"kind": "unsearched", "source": "billing", "code": code}]
        assert len(shop.server.rows("/api/v1/outbox/billing/messages")) == 2


@tap.only_if(POSTGRES)
def test_a_locked_source_hides_no_other_and_is_not_called_healthy() -> None:
    with open_shop() as shop:
        with subprocess.Popen(["psql", "-XqAt", shop.url], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as psql:
            assert psql.stdin and psql.stdout
            print("BEGIN; LOCK billing.outbox_message; SELECT 1;", file=psql.stdin, flush=True)
            psql.stdout.readline()
            outcome = shop.server.store.run("outbox", "show", "4711", "--story")
        assert outcome.status == 4 and "order.placed" in outcome.out and "searched: billing" in outcome.out and "Nothing is" not in outcome.out, outcome


def test_causes_in_a_cycle_and_an_outbox_with_two_names_show_each_message_once() -> None:
    with open_shop() as shop:
        first, second, third = (str(uuid.uuid4()) for _ in range(3))
        for own, cause in ((first, second), (second, first), (third, third)):
            shop.enqueue("sales", "order.looped", "loop", correlation_id=OTHER, message_id=own, causation_id=cause)
        alias = shop.url + ("&" if "?" in shop.url else "?") + "application_name=alias" if POSTGRES else shop.url.replace("/trilha.db", "/./trilha.db")
        shop.register(("returns", alias, "sales"))
        assert [(step["id"], step["depth"]) for step in shop.story(f"id={OTHER}")["steps"]] == [(first, 0), (second, 1), (third, 0)]


def test_the_scan_is_bounded_and_still_finds_a_stuck_message_of_any_age() -> None:
    with open_shop() as shop:
        old = shop.enqueue("billing", "invoice.issued", "old", message_id=id_at(1))
        delivered = shop.enqueue("billing", "invoice.copied", "old", message_id=id_at(2))
        behind = shop.enqueue("billing", "invoice.issued", "old", message_id=id_at(3))
        shop.work("billing", "mail")
        shop.work("billing", "shipping", "exit 65")
        for _ in range(2):
            shop.enqueue_all("billing", [{"message_type": "invoice.copied", "aggregate_key": "noise", "correlation_id": OTHER, "message_id": id_at(10 + i)}
                                         for i in range(600)])
            story = shop.story(ORDER + "&scan=50")
            assert (story["windows"], gaps(story), set(stuck(story))) == (5, [("scan_limit", "billing")], {shop.invoice, old, behind}), story
            assert delivered not in json.dumps(story)
        for scan in (1200, 1201, 1202, 1203, 1000000):  # a window's edge at each of the old messages
            assert (len((story := shop.story(f"{ORDER}&scan={scan}"))["steps"]), story["gaps"]) == (6, []), scan
        last = shop.enqueue("billing", "invoice.issued", "last", correlation_id=OTHER, message_id=id_at(5000))
        shop.work("billing", "shipping", "exit 65")
        story = shop.story(f"id={OTHER}")
        assert (gaps(story), list(stuck(story))) == ([("too_many", "billing")], [last]) and len(story["steps"]) <= 1000
        assert ("start_limit", "billing") in gaps(shop.story("aggregate_key=noise"))
        if POSTGRES:
            count = ("(SELECT sum(pg_stat_get_xact_tuples_returned(oid)) FROM pg_class WHERE relnamespace = 'billing'::regnamespace "
                     "AND relname LIKE 'outbox_message%')")
            for upwards in (True, False):
                (read,), = shop.sql(f"SELECT set_config('test.before', {count}::text, true);"
                                    f"SELECT billing.outbox_story_window('[\"{CORRELATION}\"]', NULL, 501, '{id_at(300)}', {upwards}, 50);"
                                    f"SELECT {count} - current_setting('test.before')::int")
                assert 100 <= int(read) < 200, read


if __name__ == "__main__":
    tap.run(globals())
