"""test_interruptions.py BUILD HOST [ADDON]: running replicas go on after a freeze, a failover or a rollback, without a restart."""
import concurrent.futures
import contextlib
import functools
import os
import pathlib
import signal
import sys
import tempfile
from collections.abc import Callable, Iterator

from deploy.driver import Run
from deploy.histories import MODULE, PAID, PLACED, Build, Handler, History
from deploy.hosts import Dotnet, Nest, Replica, Serve
from support import postgres, tap, wait_until
from support.forwarder import Forwarder
from support.pair import CLEANUP, Pair

BUILD, HOST = pathlib.Path(sys.argv[1]).resolve(), sys.argv[2]
SCRATCH = pathlib.Path(CLEANUP.enter_context(tempfile.TemporaryDirectory(prefix="trilha-interruptions-")))
LEDGER = (Handler("ledger", PLACED, MODULE), Handler("ledger", PAID, MODULE))


@contextlib.contextmanager
def deployment(store: str, *builds: Build) -> Iterator[Run]:
    with Run(History(builds, ""), APPLICATION, store, BUILD / "trilha", pathlib.Path(tempfile.mkdtemp(dir=SCRATCH))) as run:
        yield run
        assert not run.faults, run.faults


def numbers_of(run: Run, feature: str) -> list[int]:
    return sorted(each.number for each in run.effects() if each.feature == feature)


def await_state(run: Run, condition: Callable[[], object], what: str) -> None:
    def describe() -> str:
        effects = sorted((each.feature, each.number) for each in run.effects())
        return "\n".join([what, str(effects), *run.faults[-1:], *(each.log()[-2000:] for each in run.launched)])

    wait_until(lambda: condition() or not all(each.process.poll() is None for each in run.live.values()), describe)
    assert all(each.process.poll() is None for each in run.live.values()), f"a replica has ended before this: {describe()}"


def place(run: Run, count: int) -> None:
    for _ in range(count):
        run.send(PLACED)


def await_each_once(run: Run, feature: str) -> None:
    await_state(run, lambda: numbers_of(run, feature) == sorted(run.oracle.messages) and not run.database.undelivered(), f"{feature} gets each message once")


def freeze(run: Run, name: str) -> Replica:
    replica = run.leave(name)
    with run.database.without_writers():
        replica.process.send_signal(signal.SIGSTOP)
        os.waitpid(replica.process.pid, os.WUNTRACED)
    run.database.pass_days_without_heartbeats()
    return replica


def a_replica_that_was_frozen_through_a_rename_delivers_after_the_rollback(store: str) -> None:
    with deployment(store, (*LEDGER, Handler("mail", PLACED, "billing")), (*LEDGER, Handler("mail", PLACED, "invoicing", formerly="billing"))) as run:
        run.step_start("a1")
        place(run, 5)
        await_each_once(run, "mail")
        relays = len(run.database.workers())
        frozen = freeze(run, "a1")
        run.step_start("b2")
        await_state(run, lambda: run.step_age() or {name for _, name in run.database.routes()} == {MODULE, "invoicing"}, "the route moves")
        run.step_stop("b2")
        frozen.process.send_signal(signal.SIGCONT)
        run.live["a1"] = frozen
        place(run, 5)
        await_each_once(run, "mail")
        await_state(run, lambda: len(run.database.workers()) == relays, "the replaced relays have ended")
        run.step_stop("a1")


def a_relay_that_cannot_declare_again_claims_nothing_and_says_so() -> None:
    with deployment("sqlite", LEDGER) as run:
        run.step_start("a1")
        replica = run.live["a1"]
        await_state(run, run.database.workers, "the relay has a heartbeat")
        with run.database.forgetting_and_refusing_builds():
            await_state(run, lambda: "no builds today" in replica.log(), "the cause is logged")
            place(run, 3)
            wait_until(replica.is_unhealthy, replica.log, pause_s=0.5)
            assert not run.effects()
        await_each_once(run, "ledger")
        wait_until(lambda: not replica.is_unhealthy(), replica.log, pause_s=0.5)


def a_handler_that_was_rolled_back_does_not_stop_the_schedule(store: str) -> None:
    with deployment(store, LEDGER, (*LEDGER, Handler("mail", PAID, "audit"))) as run:
        run.step_start("a1", has_schedule=True)
        run.step_start("b2", has_schedule=True)
        await_state(run, lambda: numbers_of(run, "mail"), "the new handler gets an occurrence")
        run.step_stop("b2")
        before = len(numbers_of(run, "ledger"))
        await_state(run, lambda: len(numbers_of(run, "ledger")) >= before + 4, "the other handler keeps getting occurrences")
        assert len(set(numbers := numbers_of(run, "ledger"))) == len(numbers)


def place_after_outage(run: Run, count: int) -> None:
    """An enqueue on a connection to the former server fails, and commits nothing."""
    wanted = len(run.oracle.messages) + count
    postgres.disconnect(run.database.url)
    await_state(run, lambda: place(run, 1) or len(run.oracle.messages) == wanted, "the enqueues succeed again")
    run.faults.clear()


def a_restart_keeps_the_relay_and_a_failover_repeats_the_backfill_that_it_lost() -> None:
    pair = Pair()
    address = Forwarder(pair.port("a"))
    with deployment(pair.url(f"127.0.0.1:{address.port}"), LEDGER, (*LEDGER, Handler("mail", PLACED, "mail", from_start=True))) as run:
        run.step_start("a1")
        place(run, 10)
        await_each_once(run, "ledger")
        first = run.database.workers()
        pair.do("kill", "a")
        pair.resume("a")
        postgres.disconnect(pair.direct("a"))
        place_after_outage(run, 10)
        await_each_once(run, "ledger")
        assert run.database.workers() == first

        if HOST == "dotnet":  # only a migration adds a route
            run.step_web("w2")
            run.step_stop("w2")
        pair.cut_standby()
        run.step_start("b2")
        await_each_once(run, "mail")
        second = run.database.workers()
        pair.fail_over()
        run.service.effects = [each for each in run.service.effects if each.feature != "mail"]  # a webhook gets them again
        address.server_port = pair.port("b")
        place_after_outage(run, 5)
        await_each_once(run, "mail")
        await_each_once(run, "ledger")
        assert len(numbers_of(run, "mail")) == 25
        await_state(run, lambda: len(now := run.database.workers()) == len(second) and not now & second, "each relay is replaced, also one whose build is left")


def main() -> None:
    cases = {}
    for store in ("postgresql", "sqlite"):
        for case in (a_replica_that_was_frozen_through_a_rename_delivers_after_the_rollback,
                     *[a_handler_that_was_rolled_back_does_not_stop_the_schedule] * (HOST != "serve")):
            cases[f"test_{case.__name__}_on_{store}"] = functools.partial(case, store)
    for case in (a_relay_that_cannot_declare_again_claims_nothing_and_says_so, a_restart_keeps_the_relay_and_a_failover_repeats_the_backfill_that_it_lost):
        cases[f"test_{case.__name__}"] = case
    with concurrent.futures.ThreadPoolExecutor(3) as pool:  # a case mostly waits for heartbeats
        tap.run(cases | {f"test_{name}": pool.submit(case).result for name, case in tap.selected(cases)})


with CLEANUP:
    APPLICATION = {"nestjs": lambda: Nest(sys.argv[3] if sys.argv[3:] else None, SCRATCH), "dotnet": lambda: Dotnet(BUILD),
                   "serve": lambda: Serve(BUILD / "trilha")}[HOST]()
    main()
