# outbox: routes and the reset through plain SQL, on a connection that has nothing of Trilha's.
"""test_sql.py STORE PROGRAM"""
import contextlib
import shutil
import sqlite3
import sys
from collections.abc import Iterator

from release.deployment import OUTBOX, ROLES, Deployment
from support import tap, wait_until

STORE, PROGRAM = sys.argv[1:3]
POSTGRES = STORE == "postgresql"
# A reset empties every table that is in neither list.
KEPT = {"destination", "duty", "fencing", "former_destination", "handler", "identity_change", "jump_rule", "migration", "path", "public_cause",
        "purge_schedule", "restore_step", "retention", "route", "route_history", "routing", "service_change", "subject_erasure", "subject_search",
        "total", "worker"}
UPDATED = {"breaker", "operation", "revision", "state", "upkeep"}


def call(name: str, **arguments: str | int | None) -> str:
    values = ", ".join("NULL" if value is None else repr(value) for value in arguments.values())
    return f"SELECT {{p}}{name}({values})" if POSTGRES else f"INSERT INTO {{p}}{name} ({', '.join(arguments)}) VALUES ({values})"


def route(verb: str, pattern: str | None, destination: str | None) -> str:
    return call(f"outbox_route_{verb}", type_pattern=pattern, destination_name=destination)


RESET = call("outbox_reset", confirmation="delete all messages")
MESSAGE = {"tenant_id": "acme", "aggregate_type": "order", "aggregate_key": "1", "message_type": "order.placed", "version": "1.0.0", "payload": "{}",
           "origin": "shop", "correlation_id": "00000000-0000-4000-8000-000000000001"}
ENQUEUE = call("outbox_enqueue", **MESSAGE)


@contextlib.contextmanager
def installed(release: str | None = None) -> Iterator[Deployment]:
    with Deployment(STORE, PROGRAM) as site:
        if release:
            site.load_fixture(release)
        site.run("outbox", "install", *OUTBOX)
        yield site


def refusal(site: Deployment, sql: str, role: str = "owner") -> str:
    try:
        site.execute(sql, role)
    except (AssertionError, sqlite3.IntegrityError) as error:
        return str(error)
    raise AssertionError(f"not refused: {sql}")


def routes(site: Deployment) -> set[tuple[str, str]]:
    rows = site.query("SELECT type_pattern, name FROM {p}outbox_route JOIN {p}outbox_destination USING (destination)")
    return {(row["type_pattern"], row["name"]) for row in rows}


def contents(site: Deployment) -> dict[str, list[str]]:
    tables = site.tables()
    return {table: sorted(map(str, rows)) for table, rows in zip(tables, site.queries([f"SELECT * FROM {table}" for table in tables]), strict=True)}


def test_an_upgrade_remembers_the_routes_and_a_destination_that_was_turned_off() -> None:
    with Deployment(STORE, PROGRAM) as site:
        site.load_fixture("0.5.0")
        site.execute(route("remove", "note.*", "archive"))
        site.upgrade()
        rows = site.query("SELECT destination_name, type_pattern FROM {p}outbox_route_history WHERE destination_name IN ('archive', 'erp') ORDER BY 1")
        assert [(row["destination_name"], row["type_pattern"]) for row in rows] == [("archive", "*"), ("erp", "invoice.*")], rows


def test_adding_and_removing_a_route_can_be_repeated() -> None:
    with installed() as site:
        site.execute(";".join([route("add", "order.*", "erp"), route("add", "*", "mail"), route("add", "é" * 255, "erp")] * 2 + [ENQUEUE]))
        site.execute(";".join([route("remove", "order.*", "erp"), route("remove", "*", "unknown"), route("remove", None, None)] * 2 + [ENQUEUE]))
        assert routes(site) == {("*", "mail"), ("é" * 255, "erp")}
        assert site.query("SELECT destinations FROM {p}outbox_message ORDER BY aggregate_sequence") == [{"destinations": 3}, {"destinations": 2}]


def test_an_invalid_route_is_refused() -> None:
    with installed() as site:
        for pattern in (None, "", "*a", "a*b", "**", "a" * 256):
            assert "pattern" in refusal(site, route("add", pattern, "erp"))
        for destination in (None, "", "Erp", "1st", "a_b", "é", "a" * 64):
            assert "destination" in refusal(site, route("add", "*", destination))


def test_the_64th_destination_needs_the_number_of_an_unused_one() -> None:
    with installed() as site:
        site.execute(";".join(route("add", "*", f"d{number}") for number in range(63)))
        assert "at most 63 destinations" in refusal(site, route("add", "*", "late"))
        site.execute(route("remove", "*", "d7"))
        site.execute(route("add", "a", "d8"))
        site.execute(route("add", "*", "late"))
        assert site.query("SELECT name FROM {p}outbox_destination WHERE destination = 7") == [{"name": "late"}]


def test_a_reset_empties_its_own_outbox_and_inbox_and_keeps_the_rest() -> None:
    with installed("0.4.0") as site:
        site.execute(route("add", "order.*", "erp") + ";" + call("outbox_enqueue_delayed", **MESSAGE, due_at="2020-01-01T00:00:00Z"))
        site.execute(call("inbox_accept_ordered", tenant_id="acme", consumer="erp", message_id=MESSAGE["correlation_id"], payload_sha256="0" * 64,
                          aggregate_type="order", aggregate_key="1", aggregate_sequence=1, previous_sequence=0))
        for scope in (("--destination", "erp"), ("--tenant", "acme")):
            site.run("outbox", "pause", *scope, "--reason", "test", *OUTBOX)
        before = contents(site)
        site.execute(RESET)
        for table, rows in contents(site).items():
            name = table.removeprefix(site.expand("{p}outbox_"))
            if name not in UPDATED:
                assert rows == (before[table] if name in KEPT or not table.startswith("billing") else []), table
        for name in ("outbox_delayed", "outbox_lane", "outbox_tenant_pause", "outbox_tenant_breaker", "outbox_receipt", "inbox_message", "inbox_order"):
            assert before[site.expand("{p}" + name)], f"the fixture has no row in {name}"
        assert not site.query("SELECT 1 FROM {p}outbox_breaker WHERE failures > 0 UNION SELECT 1 FROM {p}outbox_revision WHERE payload IS NOT NULL")
        assert len(site.query("SELECT 1 FROM {p}outbox_upkeep WHERE reason = 'outbox_reset' AND row_count > 0")) == 2


def test_a_reset_is_refused_without_its_confirmation_or_its_owner_and_during_a_restore() -> None:
    with installed("0.4.0") as site:
        for confirmation in (None, "", "yes", "DELETE ALL MESSAGES", "delete all messages "):
            assert "pass 'delete all messages'" in refusal(site, call("outbox_reset", confirmation=confirmation))
        if POSTGRES:
            for role in set(ROLES) - {"owner"}:
                assert "permission denied" in refusal(site, RESET, role)
            assert "READ COMMITTED" in refusal(site, f"SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; {RESET}")
        site.run("restore", "begin", "--reason", "test", *OUTBOX)
        assert "trilha restore finish" in refusal(site, RESET)


def test_a_transaction_can_enqueue_before_and_after_a_reset() -> None:
    with installed() as site:
        site.execute(";".join([route("add", "*", "erp"), *[ENQUEUE] * 100, RESET, ENQUEUE]))
        site.execute(ENQUEUE)
        assert site.query("SELECT aggregate_sequence AS n FROM {p}producer_outbox WHERE status = 'Pending' ORDER BY 1") == [{"n": 101}, {"n": 102}]


@tap.only_if(POSTGRES)
def test_a_reset_waits_for_an_open_enqueue_until_its_lock_timeout() -> None:
    with installed() as site:
        site.execute(route("add", "*", "erp"))
        producer = site.start("producer", "-XqAt", site.url(), program=shutil.which("psql"))
        producer.stdin.write(site.expand(f"BEGIN; {ENQUEUE};\n").encode())
        wait_until(lambda: site.read("producer.out"), "the message is enqueued")
        assert "another transaction is using the outbox" in refusal(site, f"SET lock_timeout = '300ms'; {RESET}")
        reset = site.start("reset", "-XqAtc", site.expand(f"SET lock_timeout = '2min'; {RESET}; SHOW lock_timeout"), site.url(), program=shutil.which("psql"))
        wait_until(lambda: site.query("SELECT 1 FROM pg_locks WHERE NOT granted AND relation = '{p}outbox_routing'::regclass"), "the reset waits")
        producer.stdin.write(site.expand(f"{ENQUEUE}; COMMIT;\n").encode())
        assert reset.wait() == 0 and site.read("reset.out").strip() == "2min", site.read("reset.err")
        assert site.query("SELECT max(row_count) AS deleted FROM {p}outbox_upkeep") == [{"deleted": 2}]


@tap.only_if(POSTGRES)
def test_a_message_that_the_inbox_lacks_can_be_taken_once() -> None:
    first, second = (f"00000000-0000-4000-8000-00000000000{n}" for n in (1, 2))
    take = call("inbox_take", tenant="acme", consumer="erp", message=first, digest="a" * 64)

    def lacks(tenants: str, consumer: str | None) -> str:
        return f"SELECT unnest(({call('inbox_lacks', tenants=tenants, consumer=consumer, messages=f'{{{first},{second}}}')})) AS id"

    with installed("0.4.0") as site:
        site.execute(take, "consumer")
        for tenants, consumer, expected in (("{acme,acme}", "erp", [second]), ("{globex,acme}", "erp", [first, second]),
                                            ("{acme,acme}", "mail", [first, second])):
            assert [row["id"] for row in site.query(lacks(tenants, consumer), role="consumer")] == expected
        assert "inbox_message_pkey" in refusal(site, take, "consumer")
        assert site.query(take.replace("{p}inbox_take", "outcome FROM {p}inbox_accept"), role="consumer") == [{"outcome": "duplicate"}]
        assert "hexadecimal" in refusal(site, take.replace("a" * 64, "A" * 64), "consumer")
        for sql in (lacks("{acme}", "erp"), lacks("{acme,acme}", None)):
            assert "same length" in refusal(site, sql, "consumer")
        for sql in (take, lacks("{acme,acme}", "erp")):
            assert "permission denied" in refusal(site, sql, "producer")


tap.run(globals())
