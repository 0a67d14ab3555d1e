"""test_grown.py BUILD dotnet|nestjs PROXY [ADDON]: twenty modules on three replicas in containers. See README.md."""
import contextlib
import functools
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from typing import Any

from grown import applications, container
from grown.applications import STEPS, Application
from grown.database import Database
from grown.pod import Pod, next_delay_s
from grown.system import Cost, System
from release.dotnet_application import pack, use_sdk
from support import tap, wait_until
from support.traffic import request

BUILD, LANGUAGE, PROXY = pathlib.Path(sys.argv[1]).resolve(), sys.argv[2], pathlib.Path(sys.argv[3]).resolve()
MODULES = int(os.environ.get("TRILHA_TEST_MODULES", "20"))
CONNECTION_LIMIT = 90
REQUESTS_A_SECOND = 2  # each causes STEPS messages
UNBOOKABLE = 999998  # see nest/bugs.cjs
IDLE_CONNECTIONS = 4  # of one replica's relays
MIGRATION_LOCK = 7526741208934106114  # of outboxes
SCRATCH = tempfile.TemporaryDirectory(prefix="trilha-grown-")
KEPT = contextlib.ExitStack()


@functools.cache
def application() -> Application:
    if not container.is_possible():
        tap.skip("this machine allows no user namespaces")
    if LANGUAGE == "nestjs":
        return applications.nestjs(MODULES, pathlib.Path(SCRATCH.name), pathlib.Path(sys.argv[4] if sys.argv[4:] else tap.skip("the addon was not built")))
    use_sdk()
    return applications.dotnet(MODULES, pathlib.Path(SCRATCH.name), pack(BUILD), BUILD / "grown-nuget-cache")


def database(modules: list[str]) -> Database:
    return Database(os.environ.get("TRILHA_TEST_POSTGRES_URL") or tap.skip("no PostgreSQL server"), PROXY, modules, CONNECTION_LIMIT)


def report(what: str, cost: Cost) -> None:
    held = cost.connections
    print(f"# {what}: {cost.seconds:.0f} s, {cost.round_trips} round trips, {len(cost.log_lines)} log lines; then the relays held {held.of_relays} connections "
          f"with {held.relays_memory_mb:.0f} MB, and the application {held.of_application}", flush=True)


@functools.cache
def running() -> System:
    """The cases share one system, because its start takes longer than most of them. Each uses accounts of its own."""
    with contextlib.ExitStack() as starting:  # after a failure the next case starts again, and must not find these replicas
        system = starting.enter_context(System(application(), starting.enter_context(database(application().modules))))
        report("the start", system.cost_of(system.start))
        KEPT.push(starting.pop_all())
    return system


def new_accounts(system: System) -> range:
    """Two for each module."""
    first = max((account for _, account in system.database.rows_of("entries", '"Account"')), default=-1) + 1
    return range(first, first + 2 * MODULES)


def attempts(system: System, accounts: range) -> set[int]:
    return {attempt for _, account, attempt in system.database.rows_of("effects", '"Account", "Attempt"') if account in accounts}


def test_each_replica_is_process_1_with_its_own_host_name_and_tmp() -> None:
    for pod in running().serving:
        process = pathlib.Path(f"/proc/{pod.ready.pid()}")
        assert re.search(r"NSpid:.*\s1\n", (process / "status").read_text())
        assert (process / "cmdline").read_text().startswith(application().image.command[0])
        assert (process / "root/tmp").stat().st_dev != pathlib.Path("/tmp").stat().st_dev
        assert (process / "ns/uts").readlink() != pathlib.Path("/proc/self/ns/uts").readlink()


def await_idle_pools(system: System) -> None:
    wait_until(lambda: system.database.connections().of_relays <= IDLE_CONNECTIONS * len(system.serving),
               lambda: f"the relays have closed their further connections: {system.database.connections()}", 120, pause_s=1)


def test_idle_relays_leave_a_small_connection_limit_to_light_traffic() -> None:
    system = running()
    await_idle_pools(system)
    # Readiness and the start's checks use up to five of the application's connections, and Npgsql keeps them for five minutes.
    wait_until(lambda: system.database.connections().of_application <= 2 * len(system.serving) + 3,
               lambda: f"the application's pools are small: {system.database.connections()}", 400, pause_s=1)
    accounts = new_accounts(system)[:MODULES]
    with system.database.limited_to(22):
        for account in accounts:  # one at a time, so that the traffic is light on a slow machine too
            request(system.serving[account % len(system.serving)].port, "POST", f"/entries/{account}/1?workMs=20")
            wait_until(lambda: system.database.undelivered() == 0, "its messages are delivered", pause_s=0.2)
    assert not system.database.faults([(account, 1) for account in accounts])
    await_idle_pools(system)
    held = system.database.connections()
    print(f"# after light traffic the relays held {held.of_relays} connections with {held.relays_memory_mb:.0f} MB", flush=True)
    assert held.relays_memory_mb <= 250 * len(system.serving)


def test_light_traffic_has_each_effect_once_and_in_order_and_logs_nothing() -> None:
    system = running()
    accounts = new_accounts(system)
    with system.traffic(accounts, REQUESTS_A_SECOND) as traffic:
        busy = system.cost_of(lambda: (traffic.go_on(2 * len(accounts)), system.check_effects(traffic)))
    report(f"{STEPS * len(traffic.acknowledged)} messages", busy)
    report("idle", idle := system.cost_of(lambda: time.sleep(10)))
    assert not traffic.failures and not busy.log_lines + idle.log_lines, (traffic.failures[:5], busy.log_lines[:10], idle.log_lines[:10])
    assert attempts(system, accounts) == {1}
    assert busy.round_trips > STEPS * len(traffic.acknowledged) and busy.connections.of_relays >= len(system.serving) and busy.connections.relays_memory_mb > 0


def test_a_health_check_of_a_distant_database_is_healthy_and_asks_only_a_few_outboxes() -> None:
    system = running()
    port, answers = system.serving[0].port, []

    def probe(path: str) -> None:
        try:
            answers.append(request(port, "GET", path))
        except OSError as failure:
            answers.append(str(failure))

    def round_trips_of(path: str) -> float:
        cost = system.cost_of(lambda: probe(path))
        return cost.round_trips - idle_rate * cost.seconds

    idle = system.cost_of(lambda: time.sleep(5))
    idle_rate = idle.round_trips / idle.seconds
    with system.database.delayed_by(20_000):
        for path in ("/delivery", "/ready"):
            # The first probes also start the checks of the other outboxes, 18 round trips each.
            wait_until(lambda path=path: max(round_trips_of(path) for _ in range(3)) < 80, f"{path} reuses recent results")
    unhealthy = [answer for answer in answers if answer not in ("Healthy", "")]
    print(f"# {len(unhealthy)} of {len(answers)} probes were unhealthy", flush=True)
    assert len(unhealthy) <= 1, unhealthy  # a stall of the machine can make one probe miss its time limit


def test_a_locked_outbox_is_reported_and_stops_no_other_module() -> None:
    system = running()
    port, locked = system.serving[0].port, f"outbox_{application().modules[-1]}"
    first = (new_accounts(system).start // MODULES + 1) * MODULES
    accounts = range(first, first + MODULES - STEPS)  # their messages stay out of the last module's outbox
    system.database.query(f"BEGIN; LOCK TABLE {locked}.outbox_lane")
    try:
        with system.traffic(accounts, REQUESTS_A_SECOND) as traffic:
            traffic.go_on(len(accounts))
            system.check_effects(traffic)
        wait_until(lambda: request(port, "GET", "/delivery") != "Healthy", "health reports the lock", 120, pause_s=1)
    finally:
        system.database.query("ROLLBACK")
    assert not traffic.failures, traffic.failures[:5]
    wait_until(lambda: request(port, "GET", "/delivery") == "Healthy", "health recovers", pause_s=1)


def test_an_outage_of_the_database_shows_at_the_next_probe_and_ends_without_a_restart() -> None:
    system = running()

    def passes(path: str) -> bool:
        with contextlib.suppress(OSError):
            return request(system.serving[0].port, "GET", path) in ("Healthy", "")
        return False

    wait_until(lambda: passes("/ready") and passes("/delivery"), "it is healthy", pause_s=1)
    with system.database.refusing():
        assert not (passed := [path for path in ("/ready", "/delivery") * 3 if passes(path)]), passed
    ended = time.monotonic()
    for path in ("/ready", "/delivery"):
        wait_until(functools.partial(passes, path), f"{path} recovers", pause_s=0.5)
        print(f"# {path} passed {time.monotonic() - ended:.1f} s after the outage", flush=True)
    with system.traffic(new_accounts(system), REQUESTS_A_SECOND) as traffic:
        traffic.go_on(MODULES)
        system.check_effects(traffic)


@tap.only_if(LANGUAGE == "nestjs")  # the others do not install at their start
def test_a_start_with_nothing_to_install_takes_no_migration_lock_and_few_round_trips() -> None:
    """Relays and probes poll, so their round trips grow with a start's duration. The start that is counted has neither."""
    system = running()
    url, gauge = system.database.add_proxy()
    system.database.query(f"SELECT pg_advisory_lock({MIGRATION_LOCK})")
    try:
        system.add().await_ready()
        counted = container.Container(application().image, "counted", system.logs / "counted.log", {"DATABASE": url, "ONLY_INSTALL": "1"})
        assert counted.process.wait() == 0, counted.log()[-4000:]
    finally:
        system.database.query(f"SELECT pg_advisory_unlock({MIGRATION_LOCK})")
    assert system.serving.pop().stop()
    print(f"# a start without relays: {gauge.round_trips} round trips", flush=True)
    assert MODULES < gauge.round_trips <= 40 + 14 * MODULES  # about ten each, and a few for each connection


def test_a_burst_on_few_accounts_keeps_their_order() -> None:
    system = running()
    with system.traffic(new_accounts(system)[:4], 100) as traffic:
        traffic.go_on(100)
        system.check_effects(traffic)
    assert not traffic.failures, traffic.failures[:5]


def test_a_rolling_deployment_fails_no_request_and_uses_no_attempt() -> None:
    system = running()
    accounts = new_accounts(system)[:8]
    with system.traffic(accounts, REQUESTS_A_SECOND, work_ms=300) as traffic:
        traffic.go_on(len(accounts))
        system.roll(traffic)
        traffic.go_on(len(accounts))
        system.check_effects(traffic)
    assert not traffic.failures and attempts(system, accounts) == {1}, (traffic.failures[:5], system.problems()[-10:])


def test_kills_and_restarts_in_new_containers_harm_no_effect() -> None:
    system = running()
    accounts, pod, interrupted = new_accounts(system)[:8], system.serving[0], []
    leases = " UNION ALL ".join(f"SELECT lease_owner FROM outbox_{module}.outbox_lane WHERE state = 'L'" for module in application().modules)

    def holds_a_lease(host: str) -> bool:
        return any(owner.startswith(f"{host}:") for owner, in system.database.query(leases))

    with system.traffic(accounts, REQUESTS_A_SECOND, work_ms=500) as traffic:
        while len(interrupted) < 2 or not any(interrupted):  # a call can end just before the kill
            assert len(interrupted) < 5, "no kill interrupted a delivery"
            host = pod.ready.host
            wait_until(functools.partial(holds_a_lease, host), "the replica handles a message")
            pod.kill()
            interrupted.append(holds_a_lease(host))
            pod.await_ready()
        traffic.go_on(len(accounts))
        system.check_effects(traffic)


@contextlib.contextmanager
def bug(system: System, name: str) -> Iterator[None]:
    """The handlers of marked entries have it: see nest/bugs.cjs."""
    system.database.query(f"INSERT INTO public.bugs VALUES ('{name}')")
    try:
        yield
    finally:
        system.database.query("DELETE FROM public.bugs")


def post_marked(system: System, account: int, number: int) -> str:
    """Returns the id of its message."""
    request(system.serving[0].port, "POST", f"/entries/{account}/{number}?workMs=999999")
    return system.database.query(f"SELECT message_id FROM outbox_{application().modules[account % MODULES]}.producer_outbox "
                                 f"WHERE aggregate_key = '{account}' AND aggregate_sequence = {number}")[0][0]


def await_bug(system: System, name: str, account: int) -> Pod:
    """Returns the pod whose running container has met it."""
    def met() -> list[Pod]:
        return [pod for pod in system.serving if pod.containers[-1].process.poll() is None and f"bug: {name} in {account}\n" in pod.containers[-1].log()]

    wait_until(met, f"a handler is {name}")
    return met()[0]


def test_a_message_that_runs_out_of_memory_rests_after_three_kills_until_it_is_retried() -> None:
    system = running()
    bad, *accounts = new_accounts(system)[:5]
    schema = f"outbox_{application().modules[bad % MODULES]}"
    for pod in system.serving:
        pod.await_ready()
    limit_mb = 370  # the leak alone exceeds it, however small a new container is
    with system.traffic(accounts, REQUESTS_A_SECOND) as traffic:
        with bug(system, "leak"):
            message = post_marked(system, bad, 1)
            for _ in range(3):
                pod = await_bug(system, "leak", bad)
                leaking = pod.containers[-1]
                wait_until(lambda leaking=leaking: leaking.memory_mb() > limit_mb, "the container reaches its memory limit")
                pod.kill()
                for module in application().modules:  # as if 50 s had passed
                    system.database.query(f"UPDATE outbox_{module}.outbox_lane SET due_at = now() WHERE state = 'L' AND lease_owner LIKE '{leaking.host}:%'")
            wait_until(lambda: any("relay.crashing" in line and message in line for line in system.problems()), "the log names the message")
            for pod in system.serving:
                pod.await_ready()
            traffic.go_on(len(accounts))
            resting = f"SELECT expired_leases, due_at > now() + interval '10 min' FROM {schema}.outbox_lane WHERE aggregate_key = '{bad}'"
            assert system.database.query(resting) == [("3", "t")]
        subprocess.run([BUILD / "trilha", "retry", message, "--store", system.database.direct_url, "--schema", schema, "--reason", "fixed"],
                       check=True, stdout=subprocess.DEVNULL)
        system.check_effects(traffic)


def test_a_deployment_during_a_long_call_keeps_the_order_uses_no_attempt_and_names_the_message() -> None:
    system = running()
    slow, *accounts = new_accounts(system)[:5]
    with system.traffic(accounts, REQUESTS_A_SECOND) as traffic:
        system.add().await_ready()
        with bug(system, "slow"):
            message = post_marked(system, slow, 1)
            old = await_bug(system, "slow", slow)
        post_marked(system, slow, 2)
        traffic.drain(old, system.serving)
        signalled = time.monotonic()
        assert old.stop(), old.containers[-1].log()[-4000:]
        print(f"# the replica ended {time.monotonic() - signalled:.1f} s after SIGTERM")
        traffic.go_on(len(accounts))
        system.check_effects(traffic)
    mails = re.findall(rf"mailed: {slow} (\d) at (\d+)", "\n".join(line for lines in system.log_lines().values() for line in lines))
    assert [number for number, _ in sorted(mails, key=lambda mail: int(mail[1]))] == ["1", "2"], mails
    assert any("async.call_abandoned" in line and message in line for line in old.log_lines()), old.containers[-1].log()[-4000:]
    assert attempts(system, range(slow, slow + 1)) == {1}


def test_two_bugs_are_found_and_repaired_through_the_console() -> None:
    system = running()
    first = new_accounts(system)[0]
    entries = [(first + index * MODULES, number) for index, number in enumerate((1, 1, 1, 2, 2))]  # of one module

    def console(path: str, **body: Any) -> Any:
        return json.loads(request(system.serving[0].port, "POST" if body else "GET", f"/trilha/api/v1/{path}", json.dumps(body) if body else None))

    def await_findings(*counts: int) -> list[Any]:
        found: list[Any] = []

        def have_come() -> bool:
            found[:] = sorted((each for each in console("overview")["findings"] if each["kind"] == "lanes_dead"), key=lambda each: each["count"])
            return tuple(each["count"] for each in found) == counts

        wait_until(have_come, lambda: f"the findings count {counts}: {found}", 180, pause_s=1)
        return found

    with bug(system, "tax"), bug(system, "period"):
        for account, number in entries:
            request(system.serving[-1].port, "POST", f"/entries/{account}/{number}?workMs={UNBOOKABLE}")
        period, tax = await_findings(2, 3)
    for finding, text in ((period, "period is closed"), (tax, "no tax id")):
        assert re.fullmatch(r"(?i).*book.* \(bugs\.\w+:[\d:]+\)", finding["error_location"]) and text not in str(finding), finding
        assert text in str(console(f"outbox/{finding['source']}/messages/{finding['message_id']}/attempts/reveal", reason="test"))

    console(f"outbox/{tax['source']}/retry", destination=tax["destination"], cause=tax["cause_id"], reason="fixed", dry_run=False)
    assert await_findings(2)[0]["cause_id"] == period["cause_id"]
    home = ("" if LANGUAGE == "dotnet" else "outbox_") + application().modules[first % MODULES]
    for account, _ in entries[3:]:
        _, stuck = console(f"outbox/story?source={home}&aggregate_key={account}")["steps"]
        assert (stuck["source"], stuck["depth"], stuck["deliveries"][0]["error_location"]) == (period["source"], 1, period["error_location"]), stuck
        console(f"outbox/{stuck['source']}/messages/{stuck['id']}/retry", destination=period["destination"], reason="fixed")
    wait_until(lambda: system.database.undelivered() == 0, "every message is delivered", 180, pause_s=0.5)
    assert not system.database.faults(entries)


def test_a_rename_and_its_rollback_keep_every_effect_and_the_idle_cost() -> None:
    """It is the last that uses the system, because the handler keeps its new destination."""
    system = running()
    first = (new_accounts(system).start // MODULES + 1) * MODULES
    producer, renamed = application().modules[:2]
    earlier = system.variables

    def migrate() -> None:
        system.install()
        if LANGUAGE == "dotnet":  # InstallAsync only adds routes, where a migration would also remove the former ones
            system.database.query(f"SELECT outbox_{producer}.outbox_route_remove('{producer}.step' || n, '{renamed}') FROM generate_series(1, {STEPS}) n")

    def await_new_name() -> None:
        routes = f"SELECT DISTINCT d.name FROM outbox_{producer}.outbox_route JOIN outbox_{producer}.outbox_destination d USING (destination)"
        wait_until(lambda: system.database.query(routes) == [(f"{renamed}-renamed",)], lambda: f"only the new name has routes: {system.database.query(routes)}")

    def idle_rate(when: str) -> float:
        await_idle_pools(system)
        report(f"idle {when}", idle := system.cost_of(lambda: time.sleep(20)))
        assert not idle.log_lines, idle.log_lines[:10]
        return idle.round_trips / idle.seconds

    def deploy(variables: dict[str, str], accounts: range) -> None:
        with system.traffic(accounts, REQUESTS_A_SECOND, work_ms=300) as traffic:
            traffic.go_on(len(accounts))
            system.variables = variables
            if variables is not earlier:
                migrate()
            system.roll(traffic)
            if variables is not earlier:
                await_new_name()
            traffic.go_on(len(accounts))
            system.check_effects(traffic)
        assert not traffic.failures and attempts(system, accounts) == {1}, (traffic.failures[:5], system.problems()[-10:])

    before = idle_rate("before the rename")
    for index, (when, variables) in enumerate([("after the rename", earlier | {"RENAMED": renamed}), ("after its rollback", earlier)]):
        start = first + 4 * index * MODULES
        deploy(variables, range(start, start + 4 * MODULES, MODULES))  # their first messages go to the renamed handler
        assert idle_rate(when) <= 1.1 * before  # heartbeats have a jitter of a tenth


def test_the_oracle_finds_a_lost_a_repeated_a_reordered_and_a_misplaced_effect() -> None:
    def faults(*effects: tuple[int, int, int], acknowledged: tuple[int, int] = (0, 2)) -> list[str]:
        with database(["m00", "m01"]) as rows:
            rows.query("INSERT INTO m00.entries VALUES (0, 1), (0, 2);"
                       + "".join(f"INSERT INTO m0{module}.effects VALUES (DEFAULT, 0, {step}, {number});" for module, step, number in effects))
            return rows.faults([acknowledged])

    right = [(step % 2, step, number) for step in range(1, STEPS + 1) for number in (1, 2)]
    assert not faults(*right) and faults(*right, acknowledged=(0, 3))
    for wrong in (right[1:], [*right, right[-1]], [right[1], right[0], *right[2:]], [(0, 1, 1), *right[1:]]):
        assert faults(*wrong), wrong


def test_restarts_wait_as_in_kubernetes() -> None:
    delays = [next_delay_s(None, 1)]
    for ran_s in (1, 1, 1, 1, 1, 1, 599, 600, 1):
        delays.append(next_delay_s(delays[-1], ran_s))
    assert delays == [0, 10, 20, 40, 80, 160, 300, 300, 0, 10]


signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # so that a timeout leaves no images or logs
with SCRATCH, KEPT:
    tap.run(globals())
