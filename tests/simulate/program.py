"""Runs one release of the program in a folder."""
import json
import os
import pathlib
import re
import shlex
import subprocess

from model import Violation

INHERITED = ("PATH", "HOME", "LD_LIBRARY_PATH", "GLIBC_TUNABLES")
TIMEOUT_S = 120  # reached only by a command that hangs


class Result(subprocess.CompletedProcess):
    @property
    def rows(self):
        return [json.loads(line) for line in self.stdout.splitlines() if line.startswith("{")]

    @property
    def text(self):
        return self.stdout + self.stderr

    @property
    def code(self):
        """The last error code in the output. One in brackets comes first, because a hint may name a column or a variable."""
        code = r"[A-Z]{2,}(?:_[A-Z]+)+"
        return (re.findall(rf"\[({code})\]", self.text) or re.findall(rf"\b{code}\b", self.text) or [f"exit status {self.returncode}"])[-1]


def subcommand(words):
    return " ".join(word for word in words[:2] if re.fullmatch("[a-z][a-z-]*", word))


def environment(**more):
    """Without the caller's settings, which could name other databases or a proxy."""
    kept = {name: value for name, value in os.environ.items() if name in INHERITED or name.endswith("SAN_OPTIONS")}
    return {**kept, "LC_ALL": "C.UTF-8", "TRILHA_ERASURE_LEDGER": "keys.erasures", **more}


class Program:
    def __init__(self, path):
        self.path = pathlib.Path(path).resolve()

    def start(self, folder, words, variables, **streams):
        return subprocess.Popen([self.path, *words], cwd=folder, env=environment(**variables), text=True, errors="replace", **streams)

    def run(self, folder, words, variables, input="", may_fail=False, started=None):
        pipe = subprocess.PIPE
        with self.start(folder, words, variables, stdin=pipe, stdout=pipe, stderr=pipe) as process:
            if started:
                started(process)
            try:
                output = process.communicate(input, TIMEOUT_S)
            except subprocess.TimeoutExpired:
                process.kill()
                raise Violation(0, f"`trilha {subcommand(words)}` does not end", shlex.join(words)) from None
        result = Result(words, process.returncode, *output)
        crashed = result.returncode < 0 and result.returncode != -9
        if crashed or (result.returncode and not may_fail):
            raise Violation(0, f"`trilha {subcommand(words)}` failed with {result.code}", f"{shlex.join(words)}\n{result.text[-2000:]}")
        return result
