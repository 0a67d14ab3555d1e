# tools: lint reports faults in new files, and its exemption list holds only files of release 0.1.0.
import json
import pathlib
import shutil
import subprocess
import tempfile

from support import tap

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parent.parent

RELEASE = "2fdecc117a65f22949c54cf49b391cfa621299ce"
FAULTY = {
    "leak.c": ('#include <stdlib.h>\n#include "twice.h"\nint leak(void) { return malloc(1) != NULL; }\n', "clang-analyzer-unix.Malloc"),
    "twice.h": ("#define TWICE(x) x * 2\n", "bugprone-macro-parentheses"),
    "unused.py": ("import os\n", "F401"),
    "untyped": ("#!/usr/bin/env python3\ndef same(x):\n    return x\n", "no-untyped-def"),
    "unquoted": ("#!/bin/sh\nrm $1\n", "SC2086"),
}


def git(*words):
    return subprocess.run(["git", "-C", ROOT, *words], capture_output=True, text=True, check=True).stdout


def lines_of(text):
    return {line.strip() for line in text.splitlines() if len(line.strip()) > 20}


def wrong_entries(entries):
    """The entries that exempt something other than a file of the release."""
    try:
        released = set(git("ls-tree", "-r", "--name-only", RELEASE).splitlines())
    except (FileNotFoundError, subprocess.CalledProcessError):
        tap.skip("this copy has no git history")
    wrong = []
    for entry in entries:
        path, _, origin = entry.partition(" <- ")
        origin = origin or path
        if origin not in released:  # each file of the release exempts one file
            wrong.append(entry)
        elif origin != path and (ROOT / path).exists():
            old, new = lines_of(git("show", f"{RELEASE}:{origin}")), lines_of((ROOT / path).read_text(encoding="utf-8"))
            if (ROOT / origin).exists() or len(old & new) * 5 < min(len(old), len(new)):
                wrong.append(entry)
        released.discard(origin)
    return wrong


def lint(files, exempt=""):
    """The exit status and output of tools/lint on a scratch tree."""
    installed = ROOT / "build-tools/check/installed"  # otherwise lint would download them, and tests use only loopback
    if not (shutil.which("clang-tidy-14") and shutil.which("shellcheck") and installed.exists()
            and installed.read_bytes() in [(ROOT / f"tools/{pins}-check.txt").read_bytes() for pins in ("requirements", "conda")]):
        tap.skip("the linters are not installed (make deps)")
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        database = json.dumps([{"directory": name, "file": "leak.c", "command": "cc -c leak.c"}])
        for path, text in {**files, "tools/lint-exempt.txt": exempt, "build-test/compile_commands.json": database}.items():
            (folder / path).parent.mkdir(exist_ok=True)
            (folder / path).write_text(text, encoding="utf-8")
        subprocess.run(["git", "init", "--quiet", name], check=True)
        done = subprocess.run([ROOT / "tools/lint", "--root", name], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        return done.returncode, done.stdout


def test_only_files_of_the_release_are_exempt():
    lines = (ROOT / "tools/lint-exempt.txt").read_text(encoding="utf-8").splitlines()
    wrong = wrong_entries([line for line in lines if line and not line.startswith("#")])
    assert not wrong, wrong


def test_a_new_file_cannot_be_listed_or_passed_off_as_a_moved_one():
    for entry in ("tools/lint", "tools/lint <- tools/tidy", "tools/lint <- src/api/lib/outbox_moving.c", "tools/lint # tools/tidy"):
        assert wrong_entries([entry]) == [entry]


def test_each_linter_reports_a_fault_in_a_new_file():
    status, output = lint({path: text for path, (text, _) in FAULTY.items()})
    assert status == 1 and all(finding in output for _, finding in FAULTY.values()), output


def test_exempt_files_are_left_alone_and_tests_need_no_annotations():
    files = {path: text for path, (text, _) in FAULTY.items()}
    status, output = lint({**files, "tests/untyped": files["untyped"]}, exempt="\n".join(FAULTY))
    assert status == 0 and "1 files checked" in output, output


if __name__ == "__main__":
    tap.run(globals())
