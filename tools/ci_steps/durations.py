"""The recorded time of each test program. Budgets are filled from these, so a slow machine runs the same tests as a fast one."""
from collections.abc import Iterable
from pathlib import Path

from .changes import Program

FILE = Path(".ci/durations")
AT_ONCE = 5  # programs that tools/run-tests runs side by side on two cores
UNRECORDED_S = 30.0


def read() -> dict[str, float]:
    lines = [line.split("\t") for line in FILE.read_text(encoding="utf-8").splitlines() if not line.startswith("#")]
    return {name: float(seconds) for name, seconds in lines}


def write(seconds: dict[str, float]) -> None:
    heading = "# Seconds of each test program under gcc, beside four others on two cores. A finished `.ci/run --full` rewrites this file.\n"
    FILE.write_text(heading + "".join(f"{name}\t{seconds[name]:.1f}\n" for name in sorted(seconds)), encoding="utf-8")


def of(names: Iterable[str]) -> dict[str, float]:
    recorded = read()
    return {name: recorded.get(name, UNRECORDED_S) for name in names}


def fill(programs: Iterable[Program], seconds: dict[str, float], budget_s: float) -> list[str]:
    """Takes, in their order, the programs that still fit the budget. Returns the longest first, so that they start early."""
    chosen, left_s = [], budget_s
    for program in programs:
        cost_s = seconds[program.name] / (AT_ONCE if program.parallel else 1)
        if cost_s <= left_s and seconds[program.name] <= budget_s:
            chosen.append(program.name)
            left_s -= cost_s
    return sorted(chosen, key=lambda name: -seconds[name])
