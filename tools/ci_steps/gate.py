"""The short gate: what always runs, and as many affected programs as fit the budget."""
from . import catalogue, changes, durations, linters, needs
from .catalogue import BUILD, GCC
from .changes import Program
from .runner import LOGS, Runner

# Beside the programs of `make test`.
ALWAYS = ("release-frozen", "release-upgrade-*", "release-older-*", "release-manual-c", "release-manual-commands-sqlite",
          "release-manual-nestjs-readme", "outbox-schema-*", "routines", "docs-readme", "docs-reference", "fuzz_*")
BUDGET_S = 150  # for the affected programs, with their installations and builds


def choose(affects: changes.Affects, changed: dict[str, int], core: list[str]) -> tuple[list[str], list[str]]:
    """The programs to run, and the affected ones that do not fit."""
    programs = {each.name: each for each in affects.programs if each.name not in catalogue.RELEASE_STEPS}
    fixed = list(dict.fromkeys(core + [name for pattern in ALWAYS for name in affects.named(pattern)]))
    # What runs anyway takes none of a rule's time.
    seconds = durations.of(programs) | dict.fromkeys([*fixed, *catalogue.RELEASE_STEPS], 0.0)
    affected = [name for name in affects.ranked(changed, seconds) if name in programs and name not in fixed]
    fitting = durations.fill((programs[name] for name in affected), seconds, BUDGET_S, needs.by_program(affects))
    return fixed + fitting, [name for name in affected if name not in fitting]


def run(runner: Runner) -> str:
    """Returns what it left out."""
    core = runner.listed("core", GCC.command)
    programs = changes.programs_of(BUILD)
    affects = changes.Affects([*programs.values(), *map(Program, catalogue.RELEASE_STEPS)])
    needed, changed = needs.by_program(affects), changes.changed_files()
    chosen, deferred = choose(affects, changed, core)

    paths = linters.files_to_check(changed)
    runner.step("install-linters", linters.installation(paths))
    if not runner.collect(runner.start("build", GCC.command, f"{runner.only('build', chosen)} --build-only")):
        return "no test ran"
    if compilation := linters.compilation(paths):
        runner.step("compile-changes", compilation)
    for need in needs.NEEDS:
        if any(need in needed[name] for name in chosen):
            runner.step(need.name, need.command)

    # Tests wait much of their time, and the linters run meanwhile.
    started = [runner.start(name, command, background=True) for name, command in linters.commands(paths).items()]
    runner.programs("test", GCC.command, chosen)
    if analysis := linters.dotnet_analysis(paths):
        runner.step("dotnet-lint", analysis)
    for linter in started:
        runner.collect(linter)

    (LOGS / "deferred").write_text("".join(f"{name}\n" for name in deferred), encoding="utf-8")
    summary = f"ran {len(chosen)} of {len(programs)} test programs; the changes affect {len(deferred)} more (listed in {LOGS}/deferred)"
    named = {name for path in changed for names, _ in affects.groups_of(path) for name in names}
    if steps := [step for step in catalogue.RELEASE_STEPS if step in named]:
        summary += f"\nthe sources of these checks have changed: .ci/run --release {' '.join(steps)}"
    return summary
