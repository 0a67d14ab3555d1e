"""test_deploy.py BUILD HOST SEEDS [ADDON]: the fixed histories of this host, and the generated ones of seeds such as 1-4,9.

NestJS and .NET start slowly, so they run only each fixed history on one store, unless TRILHA_TEST_THOROUGH=1. See README.md."""
import concurrent.futures
import functools
import os
import pathlib
import shutil
import signal
import sys
import tempfile
import threading

from deploy.driver import Run
from deploy.fixed import FIXED, LEDGER
from deploy.histories import MODULE, PAID, PLACED, Handler, History, generated
from deploy.hosts import Dotnet, Host, Nest, Serve
from deploy.oracle import Effect, Message, Oracle
from support import tap

BUILD, HOST = pathlib.Path(sys.argv[1]).resolve(), sys.argv[2]
STORES = ("postgresql", "sqlite")
RUNS_ALL = HOST == "serve" or os.environ.get("TRILHA_TEST_THOROUGH") == "1" or "TRILHA_DEPLOY_SEEDS" in os.environ
SPANS = [span.split("-") for span in os.environ.get("TRILHA_DEPLOY_SEEDS", sys.argv[3]).split(",")]
SEEDS = [seed for span in SPANS for seed in range(int(span[0]), int(span[-1]) + 1)]
AT_ONCE = int(os.environ.get("TRILHA_DEPLOY_JOBS", "5"))  # a history mostly waits for heartbeats
SCRATCH = tempfile.TemporaryDirectory(prefix="trilha-deploy-")
PREPARING = threading.Lock()


@functools.cache
def prepared() -> Host:
    if HOST == "nestjs":
        return Nest(sys.argv[4] if sys.argv[4:] else None, pathlib.Path(SCRATCH.name))
    return Dotnet(BUILD) if HOST == "dotnet" else Serve(BUILD / "trilha")


def check(name: str, store: str, history: History) -> None:
    with PREPARING:
        application = prepared()
    folder = pathlib.Path(SCRATCH.name, name)
    folder.mkdir()
    with Run(history, application, store, BUILD / "trilha", folder) as run:
        faults = run.run()
    if faults:
        kept = shutil.copytree(folder, BUILD / "deploy-failures" / name, dirs_exist_ok=True)
        raise AssertionError("\n".join([str(history), *(fault[:2500] for fault in faults[:12]), f"its journal and logs are in {kept}"]))


def test_the_oracle_finds_a_lost_a_repeated_and_a_reordered_effect() -> None:
    later = (*LEDGER, Handler("stock", PLACED, "stock", from_start=True))
    oracle = Oracle([LEDGER, later])
    oracle.enqueued(Message(1, PLACED, 0), [LEDGER], kills=0)
    oracle.enqueued(Message(2, PAID, 0), [LEDGER], kills=1)
    oracle.started(later)
    placed, paid, past = Effect("ledger", 1, "m1"), Effect("ledger", 2, "m2"), Effect("stock", 1, "m1")
    assert not oracle.faults([placed, paid, past]) and not oracle.faults([placed, paid, past, Effect("ledger", 1, "m1", kills=1)])
    for wrong in ([paid, past], [placed, paid], [paid, placed, past]):
        assert oracle.faults(wrong), wrong
    for again in (Effect("ledger", 1, "m1"), Effect("ledger", 1, "other", kills=1), Effect("ledger", 2, "m2", kills=1), Effect("ledger", 3, "m3")):
        assert oracle.faults([placed, paid, past, again]), again


def test_the_oracle_excuses_a_class_only_while_its_name_runs_without_it() -> None:
    later = (*LEDGER, Handler("mail", PLACED, MODULE), Handler("stock", PLACED, "stock"))
    oracle = Oracle([LEDGER, later])
    oracle.enqueued(Message(1, PLACED, 0), [later], kills=0)
    for live in ([], [LEDGER, later]):
        oracle.note_builds(live, [])
    assert {feature for feature, _ in oracle.missing([])} == {"ledger", "mail", "stock"}
    oracle.note_builds([LEDGER], [])
    assert {feature for feature, _ in oracle.missing([])} == {"ledger", "stock"}


def main() -> None:
    histories = {f"seed_{seed}": generated(HOST, seed) for seed in SEEDS if RUNS_ALL}
    histories |= {name: history for name, (host, history) in FIXED.items() if host == HOST}
    cases = dict(globals())
    for number, (title, history) in enumerate(histories.items()):
        for store in STORES if RUNS_ALL else [STORES[number % len(STORES)]]:
            name = f"{title}_in_{HOST}_on_{store}"
            cases[f"test_{name}"] = functools.partial(check, name, store, history)
    signal.signal(signal.SIGTERM, lambda *_: (SCRATCH.cleanup(), os._exit(143)))  # the replicas end with the threads that started them
    with SCRATCH, concurrent.futures.ThreadPoolExecutor(AT_ONCE) as pool:
        tap.run(cases | {f"test_{name}": pool.submit(case).result for name, case in tap.selected(cases)})


main()
