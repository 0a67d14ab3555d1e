"""Counts the instructions of the server's processes with callgrind. Unlike a rate, a count does not depend on the machine's load."""
import pathlib
import re
import shutil
import subprocess
import time
from collections.abc import Callable

from sides import ROOT, Server, Side, happens

# pg_log_backend_memory_contexts() makes a process call it at once, also while it is idle.
MARK = "ProcessLogMemoryContextInterrupt"


def restart_under_callgrind(server: Server) -> None:
    """Stop the applications first, because each statement then takes about fifty times as long."""
    wrapper = server.folder / "counted"
    wrapper.write_text(f'#!/bin/sh\nexec {shutil.which("valgrind")} -q --tool=callgrind --vgdb=no --dump-before={MARK} --dump-after={MARK} '
                       f'--callgrind-out-file={server.folder}/count.%p postgres "$@" -c autovacuum=off\n')
    wrapper.chmod(0o755)
    subprocess.run([ROOT / "tools/private-postgres", "crash", server.folder], check=True)
    subprocess.run([ROOT / "tools/private-postgres", "resume", server.folder, "--postgres", wrapper], check=True)


def since_last_mark(side: Side) -> dict[str, int]:
    """For each of the application's connections."""
    def dumps(pid: str) -> list[pathlib.Path]:
        return sorted(side.server.folder.glob(f"count.{pid}.*"), key=lambda path: int(path.suffix[1:]))

    pids, counts = side.backends(), {}
    side.execute(f"SELECT pg_log_backend_memory_contexts(pid) FROM unnest('{{{','.join(pids)}}}'::int[]) pid")
    assert happens(lambda: all(len(dumps(pid)) == 2 for pid in pids), pause_s=0.05), "a connection has closed during the count"
    for pid in pids:
        work, mark = dumps(pid)
        counts[pid] = int(re.findall(r"(?m)^totals: (\d+)", work.read_text())[0])
        work.unlink()
        mark.unlink()
    return counts


def count(side: Side, work: Callable[[], object]) -> float:
    """What the work costs the server, beyond what the idle application costs it in as much time."""
    def measure(during: Callable[[], object]) -> tuple[dict[str, int], float]:
        start = time.monotonic()
        during()
        return since_last_mark(side), time.monotonic() - start

    known = since_last_mark(side)
    busy, busy_s = measure(work)
    idle, idle_s = measure(lambda: time.sleep(busy_s))
    assert busy.keys() == known.keys(), "a connection has opened or closed during the count"
    return sum(busy.values()) - sum(idle.values()) * busy_s / idle_s
