# release: this version on an outbox of the previous release, before its migration.
"""test_not_upgraded.py STORE PROGRAM OWN_CONNECTION"""
import contextlib
import http.client
import re
import signal
import sys
from collections.abc import Iterator

from release import format_two, scenario
from release.deployment import OUTBOX, RELEASES, Deployment, Server, records
from release.scenario import identifier, worker_for
from support import tap, wait_until

STORE, PROGRAM, OWN_CONNECTION = sys.argv[1:4]
PREVIOUS = list(RELEASES)[-1]
REASON = ("--reason", "test")
ERP = ("--destination", "erp")
FIX = "trilha outbox install"


@contextlib.contextmanager
def outdated(release: str = PREVIOUS) -> Iterator[Deployment]:
    with Deployment(STORE, PROGRAM) as site:
        site.load_fixture(release)
        yield site


def migrate(site: Deployment) -> None:
    site.run("outbox", "install", *OUTBOX)
    if site.postgres:  # the fixture is a dump with erasures, so its delivery also waits for the ledger
        format_two.use_ledger(site)
        site.run("init")
        site.run("outbox", "install", "--schema", "shipping")
        site.run("restore", "acknowledge", "--reason", "loaded from a dump")


def contents(site: Deployment) -> dict[str, list[str]]:
    tables = [table for table in site.tables() if table.startswith("billing")]
    return {table: sorted(map(str, rows)) for table, rows in zip(tables, site.queries([f"SELECT * FROM {table}" for table in tables]), strict=True)}


def refused(site: Deployment, *words: str, role: str) -> None:
    done = site.run(*words, status=None, role=role)
    assert done.returncode > 0 and FIX in done.stderr and "billing" in done.stderr and "[OUTBOX_OUTDATED]" in done.stderr, (words, done.stderr)


def get(port: int, path: str) -> tuple[int, str]:
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
        connection.request("GET", path)
        answer = connection.getresponse()
        return answer.status, answer.read().decode()


def test_a_single_run_and_the_repairs_name_the_command_and_change_nothing() -> None:
    dead = identifier("dead")
    with outdated() as site:
        before = contents(site)
        refused(site, *worker_for(site, "erp"), "--once", "--stdout", role="relay")
        for words in (("retry", dead, *ERP), ("outbox", "discard", dead, *ERP, "--reconciliation", "erp does not know it"),
                      ("outbox", "correct", dead, site.write("fixed.json", "{}")), ("outbox", "resend", identifier("dispatched"), *ERP, "--yes"),
                      ("outbox", "probe", *ERP), ("outbox", "pause", *ERP), ("outbox", "resume", *ERP),
                      ("purge", "run", "--messages", "1s", "--restore", "1s")):
            refused(site, *words, *OUTBOX, *REASON, role="operator")
        for command in ("status", "doctor"):
            done = site.run(command, status=None)
            assert done.returncode > 0 and FIX in done.stdout, done
        assert contents(site) == before


def test_a_single_run_refuses_the_outbox_of_every_earlier_release() -> None:
    for release in list(RELEASES)[:-1]:
        with outdated(release) as site:
            before = contents(site)
            refused(site, *worker_for(site, "erp"), "--once", "--stdout", role="owner")
            done = site.run(*worker_for(site, "erp"), "--once", "--stdout", status=None, role="relay")
            assert done.returncode > 0 and FIX in done.stderr, (release, done.stderr)
            assert contents(site) == before, release


def test_a_list_that_needs_a_missing_routine_or_column_names_the_command() -> None:
    with outdated("0.6.0") as site:
        done = site.run("outbox", "lanes", *OUTBOX, status=None, role="operator")
        assert done.returncode > 0 and FIX in done.stderr and not done.stdout, done


def test_a_worker_waits_without_writing_and_starts_by_itself_after_the_migration() -> None:
    with outdated() as site:
        scenario.enqueue(site, ("early", "early"))
        before = contents(site)
        stopped, worker = (site.start(name, *worker_for(site, "erp"), "--stdout", role="relay") for name in ("stopped", "worker"))
        wait_until(lambda: all(site.read(f"{name}.err").count("relay.outbox_outdated") > 1 for name in ("stopped", "worker")), "the workers check again")
        assert f"{FIX} --schema billing" in site.read("worker.err")
        stopped.send_signal(signal.SIGTERM)
        assert stopped.wait() == 0 and contents(site) == before and not site.read("worker.out")
        migrate(site)
        wait_until(lambda: identifier("early") in [message["message_id"] for message in records(site.read("worker.out"))], "the worker delivers")
        wait_until(lambda: "and the relay has started" in site.read("worker.err"), "the worker logs its start")
        assert worker.poll() is None


def test_the_service_is_not_ready_until_the_migration_and_then_delivers() -> None:
    with outdated() as site:
        scenario.enqueue(site, ("early", "early"))
        site.write("trilha.yaml", "serve: {event_log: false, status: {port: 0}}\n"
                   f"sources: [{{name: billing, store: '{site.url('relay')}', schema: billing}}]\n"
                   f"destinations: [{{name: erp, service: {site.role('relay')}, exec: {{command: [sh, -c, 'cat >>sent; echo >>sent']}}}}]\n")
        service = site.start("serve", "serve", "--config", "trilha.yaml", role="relay")
        wait_until(lambda: "relay.outbox_outdated" in site.read("serve.err") or service.poll() is not None, "the worker waits")
        assert service.poll() is None, site.read("serve.err")
        wait_until(lambda: site.read("serve.out"), "the service listens")
        port = int(re.findall(r"port (\d+)", site.read("serve.out"))[0])
        wait_until(lambda: "OUTBOX_OUTDATED" in get(port, "/statusz")[1], "the service has checked the outbox")
        assert get(port, "/readyz")[0] == 503 and not site.read("sent")
        migrate(site)
        wait_until(lambda: identifier("early") in site.read("sent"), "the service delivers")
        wait_until(lambda: get(port, "/readyz")[0] == 200, "the service is ready")


def test_a_service_with_a_current_log_is_not_ready_either() -> None:
    with outdated() as site:
        site.run("init")
        server = Server(site)
        wait_until(lambda: "OUTBOX_OUTDATED" in get(server.status_port, "/statusz")[1], "the service has checked the outbox")
        assert get(server.status_port, "/readyz")[0] == 503
        site.run("outbox", "install", *OUTBOX)
        wait_until(lambda: get(server.status_port, "/readyz")[0] == 200, "the service is ready")


def test_a_worker_that_waits_refuses_an_outbox_that_then_needs_a_later_release() -> None:
    with outdated() as site:
        worker = site.start("worker", *worker_for(site, "erp"), "--stdout", role="relay")
        wait_until(lambda: "relay.outbox_outdated" in site.read("worker.err"), "the worker waits")
        site.execute(f"INSERT INTO {{p}}outbox_migration VALUES ('29990101000000_needs_99_0_0', '', {'now()' if site.postgres else 0})")
        wait_until(lambda: worker.poll() is not None, "the worker ends")
        assert worker.returncode > 0 and "[OUTBOX_NEWER]" in site.read("worker.err") and not site.read("worker.out")


def test_applications_enqueue_use_their_inbox_and_change_routes() -> None:
    with outdated() as site:
        assert site.run(program=OWN_CONNECTION).stdout.split() == ["enqueued", "new", "new", "duplicate", "conflict", "held"]
        assert site.query("SELECT count(*) AS n FROM {p}inbox_message WHERE consumer = 'own'") == [{"n": 2}]
        site.run("outbox", "route", "old.*", "erp", *OUTBOX)
        scenario.enqueue(site, ("own", "by SQL"), kind="old.issued")
        site.run("outbox", "route", "--remove", "old.*", "erp", *OUTBOX)
        assert site.query("SELECT count(*) AS n FROM {p}outbox_message WHERE aggregate_key = 'own'") == [{"n": 2}]
        assert [scenario.accept(site, "by SQL") for _ in range(2)] == ["new", "duplicate"]


tap.run(globals())
