# serve: due work that does not move is a problem, with its evidence and without advice that cannot help. Slow work that moves is none.
import contextlib
import json
import os
import sqlite3
import subprocess
import time
from collections.abc import Iterator
from typing import Any

from clinic import ON_POSTGRES, ON_SQLITE, Clinic, consumer, everywhere, kinds, login, overview, relevant
from support import postgres, program, tap, wait_until
from support.server import KIND

SHORT = ", timeout_ms: 5000, lease_ms: 11000"
PATIENCE_S = 180


@contextlib.contextmanager
def running(source: str = SHORT, consumers: str = "") -> Iterator[tuple[Clinic, Any]]:
    with Clinic() as site:
        site.configure(site.erp(), consumers, source=source)
        site.run("init", template=True)
        site.run("outbox", "install", "--source", "billing")
        site.register_type("order.paid")
        instance = site.start()
        instance.until(lambda: instance.get("/api/v1/outbox/billing/workers").json()["linhas"])
        yield site, instance


@contextlib.contextmanager
def left_open(site: Clinic, sql: str) -> Iterator[str]:
    """Leaves a transaction open, and gives its process id."""
    with subprocess.Popen(["psql", "-XqAt", "-v", "ON_ERROR_STOP=1", site.url], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as psql:
        assert psql.stdin and psql.stdout
        print(f"BEGIN; DO $$ BEGIN {sql}; END $$; SELECT pg_backend_pid();", file=psql.stdin, flush=True)
        yield str(int(psql.stdout.readline()))


def problem(site: Clinic, instance: Any, kind: str, word: str) -> Any:
    """Waits until /statusz and doctor have it, and checks that no finding prescribes a start or a reload."""
    began = time.monotonic()
    for read in (lambda: relevant(instance.status("/statusz").json()["health"]["findings"]), site.doctor):
        found = wait_until(lambda read=read: [f for f in read() if (f["kind"], f["level"]) == (kind, "problem") and word in f["text"]],
                           read, began + PATIENCE_S - time.monotonic(), pause_s=1)
        print(f"# {time.monotonic() - began:.0f} s: {found[0]['text']}")
        assert not [f for f in read() if "trilha serve" in (f["fix"] or "") or "More workers" in f["text"]], read()
    return found[0]


@ON_POSTGRES
def test_an_open_index_build_is_named_and_its_fix_resumes_delivery() -> None:
    with running("") as (site, instance), left_open(site, "CREATE INDEX ON billing.outbox_delivery (delivered_at)") as pid:
        site.send(1, 1)
        found = problem(site, instance, "delivery_stalled", f"process {pid} ")
        assert "billing.outbox_delivery" in found["text"] and "psql" in found["text"] and found["headline"] == "delivery to erp is stalled"
        postgres.query(site.url, found["fix"].split("'")[1])
        instance.until(lambda: not site.run("outbox", "lanes", "--json").out, PATIENCE_S)


@ON_POSTGRES
def test_a_locked_lane_is_found_while_others_are_delivered() -> None:
    with running() as (site, instance):
        instance.stop()
        site.send(0, 1)
        with left_open(site, "PERFORM FROM billing.outbox_lane FOR UPDATE") as pid:
            instance = site.start()
            problem(site, instance, "delivery_stalled", f"process {pid} ")
            site.send(1, 1)
            instance.until(lambda: len(site.run("outbox", "lanes", "--json").out.splitlines()) == 1)
            assert kinds(site.doctor()) == ["delivery_stalled"]


@ON_POSTGRES
def test_a_lane_that_another_role_has_locked_is_found_while_others_are_delivered() -> None:
    with running() as (site, instance), login(site, "IN ROLE pg_read_all_data BYPASSRLS") as (name, _):
        instance.stop()
        postgres.query(site.url, f"GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA billing TO {name}")
        site.send(0, 1)
        with left_open(site, "PERFORM FROM billing.outbox_lane FOR UPDATE") as pid:
            instance = site.start()
            instance.until(lambda: instance.parts()["setup/billing"]["state"] == "ended")
            postgres.query(site.url, f"ALTER FUNCTION billing.outbox_stalls OWNER TO {name}")  # which cannot see the transaction's start
            for lane in range(1, PATIENCE_S // 2):
                site.send(lane, 1)
                if f"process {pid} " in str(overview(instance)["findings"]):
                    return
                time.sleep(2)
            raise AssertionError(site.doctor())


@ON_POSTGRES
def test_a_hung_worker_is_not_blamed_on_the_receivers_last_answer() -> None:
    with running() as (site, instance):
        site.receiver.respond = lambda _: 401
        site.send(1, 1)
        instance.until(lambda: "(401)" in str(overview(instance)["findings"]))
        with left_open(site, "LOCK billing.outbox_worker, billing.outbox_lane IN SHARE MODE") as pid:
            problem(site, instance, "delivery_stalled", f"process {pid} ")
            assert kinds(site.doctor()) == ["delivery_stalled"]


@ON_POSTGRES
def test_a_locked_table_is_reported_once() -> None:
    with running() as (site, _), left_open(site, "LOCK core.event_log") as pid:
        blocked, skipped = [f for f in site.doctor() if f["subject"] == "log" and f["check"] != "service"]
        assert blocked["headline"].startswith("another session's lock") and pid in blocked["fix"], blocked
        assert skipped["headline"] == "the remaining checks were skipped"


@ON_POSTGRES
def test_a_locked_delayed_message_names_the_open_transaction() -> None:
    with running() as (site, instance):
        instance.stop()
        postgres.query(site.url, "SELECT billing.outbox_enqueue_delayed('a', 'i', '1', 'invoice.issued', '1.0.0', '{}', 'b', "
                                      "gen_random_uuid(), '2100-01-01', 'k');"
                                      "UPDATE billing.outbox_delayed SET due_at = '2020-01-01', written_at = '2020-01-01'")
        with left_open(site, "PERFORM FROM billing.outbox_delayed FOR UPDATE") as pid:
            assert "Run a worker" not in problem(site, site.start(), "delayed_overdue", f"process {pid} ")["text"]


@ON_SQLITE
def test_a_resumed_consumer_has_time_to_start_and_a_silent_instance_is_named() -> None:
    with running(consumers=consumer("ledger")) as (site, instance):
        everywhere(site, instance)
        instance.until(lambda: site.run("consumers", "list", "--json").out)
        site.run("consumers", "pause", "--colony", "ledger", "--reason", "rebuild")
        instance.until(lambda: json.loads(site.run("consumers", "list", "--json").out)["state"] == "paused")
        site.publish("order.paid")
        instance.process.kill()
        time.sleep(26)  # the event is now old enough for a stall
        site.run("consumers", "resume", "--colony", "ledger", "--reason", "rebuilt")
        assert not [f for f in site.doctor() if f["check"] == "cursors"]
        found = wait_until(lambda: [f for f in site.doctor() if f["kind"] == "consumer_stopped"], site.doctor, PATIENCE_S, pause_s=2)
        assert found[0]["level"] == "problem" and "stop it first" in found[0]["text"], found


@ON_SQLITE
def test_no_start_is_prescribed_while_the_database_takes_no_writes() -> None:
    with running(consumers=consumer("ledger")) as (site, instance):
        instance.until(lambda: site.ask("SELECT 1 FROM core_service_instance"))
        instance.process.kill()
        instance.process.wait()
        for sql in ("UPDATE core_service_instance SET seen_us = seen_us - 60000000", "DELETE FROM billing_outbox_worker", "DELETE FROM core_consumer_lease",
                    "CREATE TRIGGER refuse BEFORE INSERT ON core_service_instance BEGIN SELECT RAISE(ABORT, 'no'); END"):
            site.ask(sql)
        assert kinds(site.doctor()) == ["writes_failing"], site.doctor()


@ON_POSTGRES
def test_a_blocked_consumer_and_a_blocked_purge_name_the_blocker() -> None:
    lock = "LOCK ledger.consumer_offset, billing.outbox_purge_schedule IN SHARE MODE"
    with running(", purge_interval_s: 1", consumer("ledger")) as (site, instance), left_open(site, lock) as pid:
        site.publish("order.paid")
        instance.until(lambda: site.ask("SELECT 1 FROM core.consumer_lease WHERE limit_token = token"))  # written although its writer is blocked
        problem(site, instance, "consumer_stalled", f"process {pid} ")
        assert problem(site, instance, "part_failed", f"process {pid} ")["part"] == "purge/billing"


@ON_POSTGRES
def test_a_full_disk_is_named_although_nothing_can_be_stored() -> None:
    with running() as (site, instance):
        site.receiver.gate.clear()
        site.send(1, 1)
        postgres.query(site.url, "CREATE FUNCTION public.no_space() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE disk_full; END $$")
        for table in ("billing.outbox_lane", "billing.outbox_worker", "core.service_instance"):
            site.ask(f"CREATE TRIGGER no_space BEFORE INSERT OR UPDATE OR DELETE ON {table} FOR EACH ROW EXECUTE FUNCTION public.no_space()")
        site.receiver.gate.set()
        problem(site, instance, "writes_failing", "STORE_FULL")
        problem(site, instance, "delivery_stalled", "disk is full")
        assert instance.parts()["worker/billing/erp"]["retried"]["code"] == "STORE_FULL"
        site.ask("CREATE OR REPLACE FUNCTION public.no_space() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN coalesce(NEW, OLD); END $$")
        everywhere(site, instance)


@ON_POSTGRES
def test_a_full_disk_is_named_for_a_worker_outside_the_service() -> None:
    with running() as (site, instance):
        instance.stop()
        site.send(0, 1)
        assert "no_worker" in kinds(site.doctor())
        postgres.query(site.url, "CREATE FUNCTION public.no_space() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE disk_full; END $$")
        site.ask("CREATE TRIGGER no_space BEFORE INSERT ON core.service_instance FOR EACH ROW EXECUTE FUNCTION public.no_space()")
        found = {finding["kind"]: finding["text"] for finding in site.doctor()}
        assert "no_worker" not in found and "disk is full" in found["delivery_stalled"], found


@ON_SQLITE
def test_a_write_lock_that_is_never_released_is_named() -> None:
    with running() as (site, instance), contextlib.closing(sqlite3.connect(site.folder.path / "app.db", isolation_level=None, timeout=60)) as db:
        site.receiver.gate.clear()
        site.send(1, 1)
        db.execute("BEGIN IMMEDIATE")
        problem(site, instance, "delivery_stalled", "holds a lock")


def test_a_stall_without_any_error_says_that_its_cause_is_unknown() -> None:
    with running(SHORT + ", scan_ms: 100") as (site, instance):
        site.ask("CREATE TRIGGER skip BEFORE UPDATE ON billing_outbox_lane BEGIN SELECT RAISE(IGNORE); END" if KIND == "sqlite" else
                 "CREATE FUNCTION public.skip() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN NULL; END $$;"
                 "CREATE TRIGGER skip BEFORE UPDATE ON billing.outbox_lane FOR EACH ROW EXECUTE FUNCTION public.skip()")
        site.send(1, 1)
        found = problem(site, instance, "delivery_stalled", "cause is unknown")
        assert (found["fix"], found["actions"]) == (None, [])


def test_a_moving_backlog_slow_calls_within_their_limits_and_a_pause_are_no_problem() -> None:
    """TRILHA_BUSY_S sets its length."""
    wait = "sh, -c, 'cat >/dev/null; until test -e go; do sleep 1; done'"
    with Clinic() as site:
        site.configure(f"{site.erp()}, {site.erp().replace('erp,', 'off,')},"
                       f"{{name: crm, types: ['invoice.*'], max_in_flight: 1, exec: {{command: [sleep, '2']}}}},"
                       f"{{name: slow, types: ['invoice.*'], max_in_flight: 1, sources: [patient], exec: {{command: [{wait}]}}}}",
                       consumer("behind", command="sleep, '3'") + ", " + consumer("slow", command=wait, more=", timeout_ms: 3000000"),
                       sources=", {name: patient, store: 'sqlite:patient.db', destinations: [slow], timeout_ms: 3000000, lease_ms: 3100000}")
        site.run("init", template=True)
        site.register_type("order.paid")
        instance = site.start()
        site.callback((site.folder.path / "go").touch)
        everywhere(site, instance)
        site.run("outbox", "pause", "--source", "billing", "-d", "off", "-r", "maintenance")
        with contextlib.closing(sqlite3.connect(site.folder.path / "patient.db", isolation_level=None, timeout=60)) as db:
            db.executemany("INSERT INTO outbox_enqueue (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, correlation_id) "
                           "VALUES ('a', 'i', ?, 'invoice.issued', '1.0.0', '{}', 'b', 'a8767a61-82e6-4978-b826-563ee88b6727')", "12")
        end, lane = time.monotonic() + int(os.environ.get("TRILHA_BUSY_S", "70")), 0
        while time.monotonic() < end:
            for _ in range(5):
                site.send(lane := lane + 1, 1)
            site.publish("order.paid")
            found = relevant(overview(instance)["findings"])
            assert set(kinds(found)) <= {"destination_paused", "backlog_late", "consumer_behind"}, found
            time.sleep(1)
        assert site.status()["problems"] == 0


@ON_POSTGRES
def test_a_reload_takes_a_new_password_and_another_store_gets_the_advice_to_restart() -> None:
    with Clinic() as site, login(site, "SUPERUSER") as (name, url):
        site.configure(site.erp())
        site.start().stop()
        site.configure(site.erp(), store=url)
        instance = site.start()
        postgres.query(site.url, f"ALTER ROLE {name} PASSWORD 'other'")
        site.configure(site.erp(), store=url.replace("=secret", "=other"))
        assert instance.reload()
        site.configure(site.erp())
        assert not instance.reload()
        assert "restart" in problem(site, instance, "reload_refused", "needs a restart")["fix"]
        instance.stop()


def test_nothing_is_left_out_without_a_word() -> None:
    with running() as (site, instance):
        hidden, = relevant(instance.get("/api/v1/findings").json()["findings"])
        assert (hidden["level"], hidden["headline"]) == ("skipped", "the outboxes were not checked")
        instance.stop()
        site.configure(site.erp(), consumer("mailer"))
        assert "consumer mailer" in site.run("status").out
        site.send(1, 1)
        with open("/dev/full", "wb") as full:
            subprocess.run([program.PROGRAM, "worker", "run", "--source", "billing", "-d", "erp", "--stdout", "--once"], cwd=site.folder.path,
                           env=program.environment(), stdout=full, stderr=subprocess.DEVNULL, timeout=program.TIMEOUT_S, check=False)
        assert "standard output cannot be written" in json.loads(site.run("outbox", "lanes", "--json").out)["error_text"]


if __name__ == "__main__":
    tap.run(globals())
