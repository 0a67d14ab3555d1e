"""What changed since the last full run, and which test programs each file affects."""
import dataclasses
import fnmatch
import functools
import json
import math
import os
import subprocess
from collections.abc import Iterable
from pathlib import Path

AFFECTS, VERIFIED = Path(".ci/affects"), Path(".ci/verified")


@dataclasses.dataclass(frozen=True)
class Program:
    name: str
    sources: tuple[str, ...] = ()  # the first one gives its folder
    parallel: bool = True

    @property
    def folder(self) -> str:
        return os.path.dirname(self.sources[0]) if self.sources else ""

    @property
    def is_compiled(self) -> bool:
        return bool(self.sources) and self.sources[0].endswith(".c")


def git(*words: str) -> list[str]:
    output = subprocess.run(["git", "-c", "core.quotePath=false", *words], capture_output=True, text=True, check=True).stdout
    return output.splitlines()


def head() -> str:
    return git("rev-parse", "HEAD")[0]


def files() -> list[str]:
    return sorted(path for path in set(git("ls-files", "--cached", "--others", "--exclude-standard")) if os.path.isfile(path))


def changed_files() -> dict[str, int]:
    """Each file's age: 0 if uncommitted, 1 if the newest commit changed it, and so on. Without that history, every file has changed."""
    base = VERIFIED.read_text(encoding="utf-8").strip()
    try:
        differing = git("diff", "--name-only", "--no-renames", base, "--")
        log = git("log", "--format=tformat:/", "--name-only", "--no-renames", "--diff-merges=first-parent", "--first-parent", f"{base}..HEAD")
    except subprocess.CalledProcessError:
        print(f"this clone lacks commit {base[:8]} of {VERIFIED}, so every file counts as changed")
        differing, log = files(), []
    uncommitted = git("diff", "--name-only", "--no-renames", "HEAD") + git("ls-files", "--others", "--exclude-standard")
    ages, age = dict.fromkeys(uncommitted, 0), 0
    for line in log:
        age += line == "/"
        ages.setdefault(line, age)
    return {path: ages.get(path, age + 1) for path in uncommitted + differing}


def programs_of(build: str) -> dict[str, Program]:
    """The test programs of a configured build folder."""
    tests, targets = (json.loads(Path(build, f"meson-info/intro-{what}.json").read_text(encoding="utf-8")) for what in ("tests", "targets"))
    compiled = {target["filename"][0]: [path for part in target["target_sources"] for path in part.get("sources", [])] for target in targets}
    found = {}
    for test in tests:
        paths = [os.path.relpath(path) for word in test["cmd"] if os.path.isabs(word) for path in compiled.get(os.path.normpath(word), [word])]
        found[test["name"]] = Program(test["name"], tuple(path for path in paths if path.startswith("tests/")), test["is_parallel"])
    return found


class Affects:
    """The rules of .ci/affects, applied to a set of programs."""

    def __init__(self, programs: Iterable[Program]) -> None:
        self.programs = list(programs)
        self.folders = {program.folder for program in self.programs}
        lines = [line.split(" : ") for line in AFFECTS.read_text(encoding="utf-8").splitlines() if line and not line.startswith("#")]
        self.rules = [(patterns.split(), {name for target in targets.split() for name in self.named(target)}) for patterns, targets in lines]
        self.of_file = functools.cache(self.distances_from)

    def named(self, target: str) -> list[str]:
        names = [each.name for each in self.programs if f"{each.folder}/".startswith(target) or fnmatch.fnmatchcase(each.name, target)]
        if not names:
            raise LookupError(f"'{target}' matches no test program or step: correct it in {AFFECTS} or tools/ci_steps")
        return names

    def distances_from(self, path: str) -> dict[str, float]:
        """The affected programs, each with its distance: the number of programs in the narrowest rule that names it.

        The distance is 0 for a program's own source, and infinite if no rule covers the file."""
        groups = [names for patterns, names in self.rules if any(fnmatch.fnmatchcase(path, pattern) for pattern in patterns)]
        top, _, rest = path.partition("/")
        if top in ("src", "tests") and not path.endswith(".md"):
            nearest = next((str(folder) for folder in Path("tests", rest).parents if str(folder) in self.folders), None)
            groups.append({each.name for each in self.programs if each.folder == nearest})
        distances: dict[str, float] = {name: len(names) for names in sorted(groups, key=len, reverse=True) for name in names}
        distances = distances or {each.name: math.inf for each in self.programs}
        return distances | {each.name: 0 for each in self.programs if path in each.sources}

    def ranked(self, ages: dict[str, int], seconds: dict[str, float]) -> list[str]:
        """The affected programs: those of the newest change first, then the closest, then the shortest. Files without a rule come last."""
        ranks: dict[str, tuple[bool, int, float]] = {}
        for path, age in ages.items():
            for name, distance in self.of_file(path).items():
                rank = (distance == math.inf, age, distance)
                ranks[name] = min(rank, ranks.get(name, rank))
        return sorted(ranks, key=lambda name: (ranks[name], seconds[name], name))
