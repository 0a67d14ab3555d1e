"""The full run: every test program once, on one commit, except those that wait for a release."""
import fnmatch
import shlex
from collections.abc import Collection, Sequence
from pathlib import Path

from . import changes, durations
from .catalogue import Variant
from .runner import Runner

BEFORE_RELEASE = Path(".ci/before-release")


def left_to_release(affects: changes.Affects, changed: Collection[str]) -> set[str]:
    """The programs of BEFORE_RELEASE whose sources have not changed."""
    left = set()
    for line in BEFORE_RELEASE.read_text(encoding="utf-8").splitlines():
        targets, _, patterns = line.partition("#")[0].partition(" : ")
        names = {name for target in targets.split() for name in affects.named(target)}
        if not any(fnmatch.filter(changed, pattern) for pattern in patterns.split()):
            left |= names
    return left - {each.name for each in affects.programs if any(path in changed for path in each.sources)}


def divide(runner: Runner, variants: Sequence[Variant]) -> dict[Variant, list[str]]:
    """The first variant gets all that the others do not list, including programs that their builds lack."""
    first, *others = variants
    shares = {variant: runner.listed(variant.name, variant.command, f"--share={variant.name}") for variant in others}
    taken = {name for share in shares.values() for name in share}
    return {first: [name for name in runner.listed(first.name, first.command, "--part=") if name not in taken], **shares}


def run(runner: Runner, variants: Sequence[Variant], steps: dict[str, str], left_out: Collection[str]) -> tuple[dict[str, float], list[str]]:
    """Returns the times of the programs that passed, and the commands that repeat what failed."""
    times: dict[str, float] = {}
    repeats = []
    for variant, share in divide(runner, variants).items():
        names = [name for name in share if name not in left_out]
        times |= runner.programs(variant.name, variant.command, names)
        if failed := [name for name in names if name not in times]:
            repeats.append(f"{variant.command} T={shlex.quote(shlex.join(failed))}")
    return times, repeats + [command for name, command in steps.items() if not runner.step(name, command)]


def finish(runner: Runner, commit: str, programs: Collection[str], times: dict[str, float], repeats: list[str]) -> str:
    if changes.head() != commit:
        runner.fail("the commit changed during the run", [])
    durations.write({name: seconds for name, seconds in durations.read().items() if name in programs} | times)
    if long := [f"{name} ({seconds:.0f} s)" for name, seconds in times.items() if seconds > durations.LIMIT_S]:
        print(f"these programs took over {durations.LIMIT_S} s, so shorten or split them: {', '.join(long)}")
    if runner.failed:
        advice = f"after a fix, run these commands, write {commit} into {changes.VERIFIED}, and commit it with {durations.FILE}:"
        return "\n  ".join([advice, *repeats, ".ci/run"])
    changes.VERIFIED.write_text(f"{commit}\n", encoding="utf-8")
    return f"everything has passed: commit {changes.VERIFIED} and {durations.FILE}"
