"""The full run. It records each pass with a digest of the files that affect the program, and repeats a program only if that digest changes."""
import json
import os
from collections.abc import Sequence
from pathlib import Path

from . import changes, durations
from .catalogue import Variant
from .changes import Program
from .runner import Pass, Runner

BATCH_S = 600  # a call that is killed loses the passes of one batch
STEP = "step"  # the variant under which long steps are recorded


def record_file() -> Path:
    """One record for each verified commit, shared by all clones."""
    cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
    return cache / f"trilha/ci/passes-since-{changes.VERIFIED.read_text(encoding='utf-8').strip()}.jsonl"


class Record:
    """The passes that hold for the present files, by variant and program."""

    def __init__(self, affects: changes.Affects) -> None:
        self.path, self.affects, self.digests = record_file(), affects, affects.digests()
        self.path.parent.mkdir(parents=True, exist_ok=True)
        self.path.touch()
        self.passes: dict[tuple[str, str], Pass] = {}
        for line in self.path.read_text(encoding="utf-8").splitlines():
            try:
                variant, name, digest, cases, seconds = json.loads(line)
            except ValueError:  # empty, or cut short by a kill
                continue
            if self.digests.get(name) == digest:
                self.passes[variant, name] = Pass(cases, seconds)

    def add(self, variant: str, passes: dict[str, Pass]) -> None:
        """A program whose files have changed since the call began is left to the next call."""
        unchanged = dict(self.affects.digests().items() & self.digests.items())
        self.passes = {key: result for key, result in self.passes.items() if key[1] in unchanged}
        passes = {name: result for name, result in passes.items() if name in unchanged}
        with self.path.open("a", encoding="utf-8") as file:
            for name, result in passes.items():
                file.write("\n" + json.dumps([variant, name, self.digests[name], result.cases, result.seconds]))
                self.passes[variant, name] = result


def run_variant(runner: Runner, record: Record, variant: Variant, waiting: list[Program]) -> None:
    """Long programs go first while they fit. When none fits, the others are tried all the same: the machine may be faster than recorded."""
    seconds = durations.of(each.name for each in waiting)
    waiting = sorted(waiting, key=lambda each: -seconds[each.name])
    while waiting and runner.seconds_left() > 0:
        fitting = [each for each in waiting if 2 * variant.slowdown * seconds[each.name] < runner.seconds_left()]
        batch = durations.fill(fitting, seconds, BATCH_S / variant.slowdown) or [each.name for each in waiting[::-1]]
        record.add(variant.name, runner.programs(variant.name, variant.command, batch))
        waiting = [each for each in waiting if each.name not in batch]


def finish(record: Record, measured: str) -> str:
    if changes.git("status", "--porcelain"):
        return "everything has passed: commit your changes and call .ci/run --full again, which then only records the commit"
    durations.write({name: result.seconds for (variant, name), result in record.passes.items() if variant in (measured, STEP)})
    changes.VERIFIED.write_text(changes.git("rev-parse", "HEAD")[0] + "\n", encoding="utf-8")
    record.path.unlink()
    return f"everything has passed: commit {changes.VERIFIED} and {durations.FILE}"


def run(runner: Runner, variants: Sequence[Variant], steps: dict[Program, str], deadline: float) -> tuple[Record, list[tuple[str, str]]]:
    """Returns the record, and the variant and name of everything that has not passed yet."""
    listed = {variant: runner.listed(variant.name, variant.command) for variant in variants}
    programs = {name: program for folder in sorted({each.folder for each in variants}) for name, program in changes.programs_of(folder).items()}
    record = Record(changes.Affects([*programs.values(), *steps]))
    wanted = [(variant.name, name) for variant in variants for name in listed[variant]] + [(STEP, step.name) for step in steps]
    earlier = [record.passes[key] for key in wanted if key in record.passes]
    if earlier:
        print(f"{len(earlier)} of {len(wanted)} programs and steps passed in earlier calls, and count in the totals (--restart forgets them)")
    runner.passed += sum(each.cases for each in earlier)
    runner.deadline = deadline
    for variant in variants:
        run_variant(runner, record, variant, [programs[name] for name in listed[variant] if (variant.name, name) not in record.passes])
    for step, command in steps.items():
        if (STEP, step.name) not in record.passes and runner.seconds_left() > 0 and (result := runner.step(step.name, command)):
            record.add(STEP, {step.name: result})
    left = [key for key in wanted if key not in record.passes]
    if left and len(left) + len(earlier) == len(wanted) and not runner.failed:
        print("no program or step ended in this call; if the next call does no better, give it more minutes")
    return record, left
