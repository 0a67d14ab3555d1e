# serve: what operators and their scripts see of probes, audit trails, scheduled consumers and interrupted work.
import contextlib
import json
import sqlite3
import time
import uuid

from shop import CONSUME, SOURCE, WORKER, Shop
from support import postgres, program, tap, wait_until
from support.server import KIND
from support.service import Site


def execute(site: Site, on_sqlite: str, on_postgresql: str) -> None:
    if KIND == "postgresql":
        postgres.query(site.url, on_postgresql)
        return
    with contextlib.closing(sqlite3.connect(site.folder.path / "app.db")) as database:
        database.executescript(on_sqlite)


def await_lines(site: Site, name: str, count: int) -> None:
    wait_until(lambda: len(site.lines(name)) >= count, f"{name} has {count} lines")


def test_a_probe_ends_a_backoff_although_no_tenant_is_failing() -> None:
    with Shop() as shop:
        shop.webhook()
        shop.answer = 500
        shop.deliver(*SOURCE)
        execute(shop, "UPDATE billing_outbox_lane SET due_us = due_us + 3600000000", "UPDATE billing.outbox_lane SET due_at = due_at + interval '1 hour'")
        shop.answer = 204
        shop.deliver(*SOURCE)
        assert len(shop.rows("outbox", "lanes", *SOURCE)) == 1
        assert "will probe" in shop.run("outbox", "probe", *SOURCE, "-d", "erp").out
        shop.run(*WORKER, *SOURCE)
        assert not shop.rows("outbox", "lanes", *SOURCE) and "nothing to probe" in shop.run("outbox", "probe", *SOURCE, "-d", "erp").out


def test_a_summary_leaves_out_the_dead_letters_that_were_revived() -> None:
    with Shop() as shop:
        shop.webhook()
        shop.answer = 400
        for lane in range(12):
            shop.send(lane, 1)
        said = shop.run(*WORKER, *SOURCE, "--batch", "1").err
        dead = len(shop.rows("outbox", "lanes", *SOURCE, "--status", "DeadLettered"))
        assert "held again" in said and f"dead letters {dead}\n" in said, said


def test_audit_list_shows_actions_on_outboxes_with_and_without_a_log() -> None:
    with Site() as site:
        def reasons(*words: str) -> list[str]:
            return [json.loads(line).get("reason") for line in site.run("audit", "list", "--json", *words).out.splitlines()]

        site.configure()
        site.run("outbox", "install", *SOURCE)
        site.run("outbox", "route", *SOURCE, "*", "erp")
        for verb in ("pause", "resume"):
            site.run("outbox", verb, *SOURCE, "-d", "erp", "--reason", verb)
        assert reasons() == reasons("--store", site.url) == ["pause", "resume"] and reasons("--newest-first") == ["resume", "pause"]
        assert reasons("--limit", "1") == ["resume"] and reasons("--to", "1h") == reasons("--entity-id", "other") == []
        said = site.folder.run("subject", "report", "ana").err
        assert "trilha init" in said and ".WithAudit()" in said, said
        site.run("init")
        site.register_type("invoice.issued")
        assert "paused" in site.run("audit", "list").out and set(reasons()) == {None}, "scripts get only entries with ids"
        assert reasons("--outboxes") == ["pause", "resume"] and reasons("--action", "trilha.outbox-destination.paused") == ["pause"]


def test_doctor_gives_a_scheduled_consumer_five_minutes() -> None:
    with Shop() as shop:
        handler = ("--type", "invoice.issued", "--each", "--shell")

        def level_after(seconds: int) -> str:
            columns = "(event_id, tipo, versao_schema, origem, payload, timestamp, criado_em)"
            values = f"'{uuid.uuid4()}', 'invoice.issued', '1.0.0', 't', '{{}}'"
            at = time.strftime("'%Y-%m-%dT%H:%M:%S.00Z'", time.gmtime(time.time() - seconds))
            execute(shop, *(f"INSERT INTO {table} {columns} VALUES ({values}, {at}, {at})" for table in ("core_event_log", "core.event_log")))
            return str(next(row["level"] for row in shop.rows("doctor") if row.get("kind") == "consumer_stopped"))

        for seconds, level in ((40, "warning"), (310, "problem"), (40, "warning")):
            shop.run(*CONSUME, *handler, "cat >/dev/null")
            assert level_after(seconds) == level
        shop.run("consume", "--colony", "mail", *handler, "cat >/dev/null; kill $PPID")
        assert level_after(40) == "problem"


def test_a_reprocessing_counts_the_work_of_a_consumer_that_stopped_meanwhile() -> None:
    with Shop() as shop:
        handler = ("--colony", "mail", "--type", "invoice.issued", "--from", "start", "--each", "--shell")
        shop.publish(4)
        shop.run("consume", "--once", *handler, """grep -q '"sequence_number":"4"'""")
        shop.publish()
        first = shop.folder.start("consume", *handler, "cat >> got; if [ $(wc -l < got) = 2 ]; then kill $PPID; sleep 1; fi")
        shop.callback(first.kill)
        await_lines(shop, "got", 1)
        request = shop.folder.start("dlq", "reprocess", "--colony", "mail", "--wait", "170", "--json")
        first.communicate(timeout=program.TIMEOUT_S)
        shop.run("consume", "--once", *handler, "cat >> got")
        result = json.loads(request.communicate()[0])
        assert result["reprocessados"] == 3, result


def test_a_stop_does_not_cut_a_batch_that_would_outlast_the_grace_period() -> None:
    with Shop() as shop:
        shop.publish(60)
        entry = {"colony": "mail", "types": ["invoice.issued"], "command": ["sh", "-c", "cat >> got; sleep 0.5"], "each": True, "from": "start"}
        shop.configure(consumers=json.dumps({**entry, "batch": 60, "timeout_ms": 10000}))
        service = shop.start()
        service.until(lambda: len(shop.lines("got")) > 1)
        assert service.stop() == 0 and not service.log("serve.stop_forced")
        shop.run("consume", "--once", "--colony", "mail", "--type", "invoice.issued", "--each", "--shell", "cat >> got")
        assert len(shop.lines("got")) == 60


@tap.only_if(KIND == "postgresql")
def test_the_service_exits_after_its_grace_period_while_the_database_holds_it() -> None:
    with Shop() as shop:
        shop.configure("{name: erp, exec: {command: [cat]}}", source=", timeout_ms: 1000", serve=", limits: {stop_ms: 0}")
        service = shop.start()
        service.until(lambda: shop.rows("worker", "list"))
        postgres.query(shop.url, "BEGIN; LOCK billing.outbox_worker, core.service_instance")
        assert service.stop() == 0 and service.log("serve.stop_forced")
        postgres.query(shop.url, "ROLLBACK")


if __name__ == "__main__":
    tap.run(globals())
