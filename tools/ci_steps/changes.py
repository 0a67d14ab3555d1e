"""What changed since the last full run, and which test programs each file affects."""
import dataclasses
import fnmatch
import itertools
import json
import math
import os
import subprocess
from collections.abc import Iterable
from pathlib import Path

from .names import matching

AFFECTS, VERIFIED = Path(".ci/affects"), Path(".ci/verified")
FOLDER_SHARES = 4  # of the gate's time: a file's own folder and its namesakes each get this many, and each line of AFFECTS one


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


def subject_of(path: str) -> str:
    """The same for retry.c, test_retry.py and retry.test.ts."""
    return os.path.basename(path).partition(".")[0].removeprefix("test_")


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
        found[test["name"]] = Program(test["name"], tuple(path for path in paths if path.startswith(("tests/", "bindings/node/test/"))), test["is_parallel"])
    return found


class Affects:
    """The rules of .ci/affects, applied to a set of programs."""

    def __init__(self, programs: Iterable[Program]) -> None:
        self.programs = list(programs)
        self.folders = {program.folder for program in self.programs}
        lines = [line.split(" : ") for line in AFFECTS.read_text(encoding="utf-8").splitlines() if line and not line.startswith("#")]
        self.rules = [(patterns.split(), {name for target in targets.split() for name in self.named(target)}) for patterns, targets in lines]

    def named(self, target: str) -> list[str]:
        names = [each.name for each in self.programs if f"{each.folder}/".startswith(target) or matching([each.name], target)]
        if not names:
            raise LookupError(f"'{target}' matches no test program or step: correct it in .ci or tools/ci_steps")
        return names

    def groups_of(self, path: str) -> list[tuple[set[str], float]]:
        """The affected programs of each rule that covers the file, with the rule's shares of the time."""
        groups = [(names, 1.0) for patterns, names in self.rules if any(fnmatch.fnmatchcase(path, pattern) for pattern in patterns)]
        top, _, rest = path.partition("/")
        if top in ("src", "tests") and not path.endswith(".md"):
            nearest = next((str(folder) for folder in Path("tests", rest).parents if str(folder) in self.folders), None)
            groups.append(({each.name for each in self.programs if each.folder == nearest}, FOLDER_SHARES))
        if groups and not path.endswith(".md"):
            namesakes = {each.name for each in self.programs if each.sources and subject_of(each.sources[0]) == subject_of(path)}
            groups.append((namesakes & set().union(*(names for names, _ in groups)), FOLDER_SHARES))
        groups.append(({each.name for each in self.programs if path in each.sources}, math.inf))
        return [group for group in groups if group[0]]

    def ranked(self, ages: dict[str, int], seconds: dict[str, float]) -> list[str]:
        """The affected programs, those of the newest change first. A file without a rule affects all, and comes last.

        The rules of one change advance together, each from its shortest program. Every prefix of the list thus divides its time among them."""
        ranks: dict[str, tuple[bool, int, float]] = {}
        for path, age in ages.items():
            groups = self.groups_of(path)
            for names, shares in groups or [(set(seconds), 1)]:
                in_order = sorted(names, key=lambda name: (seconds[name], name))
                for name, spent_s in zip(in_order, itertools.accumulate((seconds[name] for name in in_order), initial=0.0), strict=False):
                    rank = (not groups, age, spent_s / shares if shares < math.inf else -1)
                    ranks[name] = min(rank, ranks.get(name, rank))
        return sorted(ranks, key=lambda name: (ranks[name], seconds[name], name))
