"""test_deploy.py BUILD HOST,... STORE,... SEEDS [ADDON]: the fixed histories of these hosts, and the generated ones of seeds such as 1-4,9.

With `quick` for the seeds, it runs the share that fixed.py names. See README.md."""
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
from deploy.fixed import FIXED, LEDGER, QUICK
from deploy.histories import PAID, PLACED, Handler, History, generated
from deploy.hosts import Dotnet, Host, Nest, Serve
from deploy.oracle import Effect, Message, Oracle
from support import tap

BUILD, HOSTS, STORES = pathlib.Path(sys.argv[1]).resolve(), sys.argv[2].split(","), sys.argv[3].split(",")
ASKED = os.environ.get("TRILHA_DEPLOY_SEEDS", sys.argv[4])
SPANS = [span.split("-") for span in ASKED.replace("quick", "1").split(",")]
SEEDS = [seed for span in SPANS for seed in range(int(span[0]), int(span[-1]) + 1)]
AT_ONCE = int(os.environ.get("TRILHA_DEPLOY_JOBS", "5"))  # a history mostly waits for heartbeats
SCRATCH = tempfile.TemporaryDirectory(prefix="trilha-deploy-")
PREPARING = {host: threading.Lock() for host in HOSTS}


@functools.cache
def prepared(host: str) -> Host:
    if host == "nestjs":
        return Nest(sys.argv[5] if sys.argv[5:] else None, pathlib.Path(SCRATCH.name))
    return Dotnet(BUILD, pathlib.Path(SCRATCH.name)) if host == "dotnet" else Serve(BUILD / "trilha")


def check(name: str, host: str, store: str, history: History) -> None:
    with PREPARING[host]:
        application = prepared(host)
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


def main() -> None:
    histories = [(f"seed_{seed}", host, generated(host, seed)) for seed in SEEDS for host in HOSTS]
    histories += [(name, host, history) for name, (host, history) in FIXED.items() if host in HOSTS]
    cases = {f"{name}_in_{host}_on_{store}": (host, store, history) for name, host, history in histories for store in STORES}
    if ASKED == "quick":
        cases = {name: cases[name] for name in QUICK}
    signal.signal(signal.SIGTERM, lambda *_: (SCRATCH.cleanup(), os._exit(143)))  # the replicas end with the threads that started them
    with SCRATCH, concurrent.futures.ThreadPoolExecutor(AT_ONCE) as pool:
        running = {f"test_{name}": pool.submit(check, name, *case).result for name, case in cases.items() if os.environ.get("TRILHA_TEST", "") in name}
        tap.run(globals() | running)


main()
