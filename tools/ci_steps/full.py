"""The full run: every test program once, on one commit."""
import shlex
from collections.abc import Sequence

from . import changes, durations
from .catalogue import Variant
from .runner import Runner


def divide(runner: Runner, variants: Sequence[Variant]) -> dict[Variant, list[str]]:
    """The first variant gets all that the others do not list, including programs that their builds lack."""
    first, *others = variants
    shares = {variant: runner.listed(variant.name, variant.command, f"--share={variant.name}") for variant in others}
    taken = {name for share in shares.values() for name in share}
    return {first: [name for name in runner.listed(first.name, first.command, "--part=") if name not in taken], **shares}


def run(runner: Runner, variants: Sequence[Variant], steps: dict[str, str]) -> tuple[dict[str, float], list[str]]:
    """Returns the times of the programs that passed, and the commands that repeat what failed."""
    times: dict[str, float] = {}
    repeats = []
    for variant, names in divide(runner, variants).items():
        recorded = durations.of(names)
        times |= runner.programs(variant.name, variant.command, sorted(names, key=recorded.__getitem__, reverse=True))
        if failed := [name for name in names if name not in times]:
            repeats.append(f"{variant.command} T={shlex.quote(shlex.join(failed))}")
    return times, repeats + [command for name, command in steps.items() if not runner.step(name, command)]


def finish(runner: Runner, commit: str, times: dict[str, float], repeats: list[str]) -> str:
    if changes.head() != commit:
        runner.fail("the commit changed during the run", [])
    durations.write((durations.read() if runner.failed else {}) | times)
    if runner.failed:
        advice = f"after a fix, run these commands, write {commit} into {changes.VERIFIED}, and commit it with {durations.FILE}:"
        return "\n  ".join([advice, *repeats, ".ci/run"])
    changes.VERIFIED.write_text(f"{commit}\n", encoding="utf-8")
    return f"everything has passed: commit {changes.VERIFIED} and {durations.FILE}"
