"""The recorded time of each test program. Budgets are filled from these, so a slow machine runs the same tests as a fast one."""
from collections.abc import Iterable
from pathlib import Path

from .changes import Program
from .needs import Need

FILE = Path(".ci/durations")
AT_ONCE = 5  # programs that tools/run-tests runs side by side on two cores
UNRECORDED_S = 30.0
LIMIT_S = 120  # a longer program has to be shortened or split
COMPILATION_S = 0.5  # of a test program in C


def read() -> dict[str, float]:
    text = FILE.read_text(encoding="utf-8") if FILE.exists() else ""
    lines = [line.split("\t") for line in text.splitlines() if not line.startswith("#")]
    return {name: float(seconds) for name, seconds in lines}


def write(seconds: dict[str, float]) -> None:
    heading = "# Seconds of each test program, beside four others on two cores. `.ci/run --full` rewrites this file.\n"
    FILE.write_text(heading + "".join(f"{name}\t{seconds[name]:.1f}\n" for name in sorted(seconds)), encoding="utf-8")


def of(names: Iterable[str]) -> dict[str, float]:
    recorded = read()
    return {name: recorded.get(name, UNRECORDED_S) for name in names}


def fill(programs: Iterable[Program], seconds: dict[str, float], budget_s: float, needed: dict[str, set[Need]] | None = None) -> list[str]:
    """Takes, in their order, the programs that still fit the budget.

    A need is charged to the first program that has it."""
    chosen, left_s = [], budget_s
    prepared: set[Need] = set()
    for program in programs:
        new = needed[program.name] - prepared if needed else set()
        preparation_s = sum(need.seconds for need in new) + (COMPILATION_S if program.is_compiled else 0)
        cost_s = preparation_s + seconds[program.name] / (AT_ONCE if program.parallel else 1)
        if cost_s <= left_s and seconds[program.name] <= budget_s:
            chosen.append(program.name)
            prepared |= new
            left_s -= cost_s
    return chosen
