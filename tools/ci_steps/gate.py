"""The short gate: what always runs, and as many affected programs as fit the budgets."""
import os

from . import catalogue, changes, durations
from .catalogue import ADDRESS, GCC, THREAD
from .runner import LOGS, Runner

# Beside the programs of `make test`.
ALWAYS = ("release-api", "release-surface-*", "release-upgrade-*", "outbox-schema-*", "routines", "docs-readme", "docs-reference", "fuzz_*")
BUDGET_S = {GCC: 360, ADDRESS: 70, THREAD: 40}
STEPS = ("install",)  # the long steps that may use the budget of gcc
SERIAL_MAX_S = 240


def charged_seconds(programs: list[changes.Program]) -> dict[str, float]:
    """The recorded times. That of a serial program is capped, or one slow recording would keep Kafka's tests out of every gate."""
    seconds = durations.of(each.name for each in programs)
    return seconds | {each.name: min(seconds[each.name], SERIAL_MAX_S) for each in programs if not each.parallel}


def run(runner: Runner) -> str:
    """Returns a line about what it left out."""
    programs, steps = changes.programs_of(GCC.folder), catalogue.long_steps()
    affects = changes.Affects([*programs.values(), *steps])
    seconds = charged_seconds(affects.programs)
    changed = changes.changed_files()
    affected = affects.ranked(changed, seconds)
    core = runner.listed("core", "make test")
    always = [name for pattern in ALWAYS for name in affects.named(pattern) if name not in core]
    eligible = programs | {step.name: step for step in steps if step.name in STEPS}
    chosen = durations.fill((eligible[name] for name in affected if name in eligible and name not in core + always), seconds, BUDGET_S[GCC])

    # Tests wait much of their time. Meanwhile the linters run, and the sanitizers' programs are built.
    linters = [runner.start("lint", catalogue.LINT, background=True)]
    if paths := [path for path in (changes.files() if ".clang-tidy" in changed else changed) if path.endswith(catalogue.C_SUFFIXES) and os.path.isfile(path)]:
        linters.append(runner.start("clang-tidy", catalogue.clang_tidy(paths, "--quick"), background=True))
        linters.append(runner.start("windows", catalogue.compile_for_windows(paths), background=True))
    in_c = [programs[name] for name in affected if name in programs and any(path.endswith(".c") for path in programs[name].sources[:1])]
    sanitized = []
    for variant in (ADDRESS, THREAD) if in_c else ():
        share = runner.listed(variant.name, variant.command, f"--share={variant.name}")
        if names := durations.fill((each for each in in_c if each.name in share), seconds, BUDGET_S[variant] / variant.slowdown):
            flags = f"{runner.only(variant.name, names)} --build-only"
            sanitized.append((variant, names, runner.start(f"build-{variant.name}", variant.command, flags, background=True)))

    runner.step("test", "make test")
    runner.programs("release-and-affected", GCC.command, sorted((name for name in always + chosen if name in programs), key=lambda name: -seconds[name]))
    for step, command in steps.items():
        if step.name in chosen:
            runner.step(step.name, command)
    for variant, names, build in sanitized:
        if runner.collect(build):
            runner.programs(variant.name, variant.command, names)
    for linter in linters:
        runner.collect(linter)

    left = set(programs) - {*core, *always, *chosen}
    deferred = [name for name in affected if name in left]
    (LOGS / "deferred").write_text("".join(f"{name}\n" for name in deferred), encoding="utf-8")
    return f"left to .ci/run --full: {len(left)} of {len(programs)} test programs, of which the changes affect {len(deferred)} (listed in {LOGS}/deferred)"
