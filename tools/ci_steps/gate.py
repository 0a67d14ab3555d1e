"""The short gate: what always runs, and as many affected programs as fit the budgets."""
import math

from . import catalogue, changes, durations, linters, needs
from .catalogue import ADDRESS, BUILD, GCC, THREAD
from .changes import Program
from .runner import LOGS, Runner

# Beside the programs of `make test`.
ALWAYS = ("release-frozen", "release-upgrade-*", "release-manual-c", "release-manual-commands-sqlite", "release-manual-*-readme",
          "outbox-schema-*", "routines", "docs-readme", "docs-reference", "fuzz_*")
BUDGET_S = 330  # for the affected programs, with their installations and builds
SANITIZER_BUDGET_S = 30  # for its programs; building the library with it takes about a minute more
SERIAL_MAX_S = 200


def charged_seconds(programs: list[Program]) -> dict[str, float]:
    """The recorded times. That of a serial program is capped, or one slow recording would keep Kafka's tests out of every gate."""
    seconds = durations.of(each.name for each in programs)
    return seconds | {each.name: min(seconds[each.name], SERIAL_MAX_S) for each in programs if not each.parallel}


def run_sanitizer(runner: Runner, candidates: list[Program], seconds: dict[str, float]) -> None:
    """There is time for one more build: that of the share which has the first candidate."""
    shares = {variant: runner.listed(variant.name, GCC.command, f"--share={variant.name} --part=") for variant in (ADDRESS, THREAD)}
    variant = next((variant for each in candidates for variant, share in shares.items() if each.name in share), None)
    if variant and runner.step("sanitizers", "tools/install-deps sanitize"):
        share = runner.listed(variant.name, variant.command, f"--share={variant.name}")
        runner.programs(variant.name, variant.command, durations.fill((each for each in candidates if each.name in share), seconds, SANITIZER_BUDGET_S))


def run(runner: Runner) -> str:
    """Returns what it left out."""
    core = runner.listed("core", GCC.command)
    programs = changes.programs_of(BUILD)
    affects = changes.Affects([*programs.values(), *map(Program, catalogue.RELEASE_STEPS)])
    seconds, needed, changed = charged_seconds(affects.programs), needs.by_program(affects), changes.changed_files()
    affected = [programs[name] for name in affects.ranked(changed, seconds) if name in programs]
    always = [name for pattern in ALWAYS for name in affects.named(pattern) if name not in core]
    chosen = always + durations.fill((each for each in affected if each.name not in core + always), seconds, BUDGET_S, needed)

    paths = linters.files_to_check(changed)
    runner.step("install-linters", linters.installation(paths))
    if not runner.collect(runner.start("build", GCC.command, f"{runner.only('build', core + chosen)} --build-only")):
        return "no test ran"
    if compilation := linters.compilation(paths):
        runner.step("compile-changes", compilation)
    for need in needs.NEEDS:
        if any(need in needed[name] for name in chosen):
            runner.step(need.name, need.command)

    # Tests wait much of their time, and the linters run meanwhile.
    started = [runner.start(name, command, background=True) for name, command in linters.commands(paths).items()]
    runner.step("test", "make test")
    runner.programs("release-and-affected", GCC.command, sorted(chosen, key=lambda name: -seconds[name]))
    if analysis := linters.dotnet_analysis(paths):
        runner.step("dotnet-lint", analysis)
    if any(path.endswith(linters.C_SUFFIXES) for path in paths):
        run_sanitizer(runner, [each for each in affected if each.is_compiled and not needed[each.name]], seconds)
    for linter in started:
        runner.collect(linter)

    left = set(programs) - {*core, *chosen}
    deferred = [each.name for each in affected if each.name in left]
    (LOGS / "deferred").write_text("".join(f"{name}\n" for name in deferred), encoding="utf-8")
    summary = f"left to .ci/run --full: {len(left)} of {len(programs)} test programs, of which the changes affect {len(deferred)} (listed in {LOGS}/deferred)"
    if steps := [step for step in catalogue.RELEASE_STEPS if any(affects.of_file(path).get(step, math.inf) < math.inf for path in changed)]:
        summary += f"\nthe sources of these checks have changed: .ci/run --release {' '.join(steps)}"
    return summary
