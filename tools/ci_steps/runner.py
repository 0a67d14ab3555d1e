"""Runs the steps of CI, each with a log and a time limit, and adds up their results."""
import contextlib
import dataclasses
import json
import os
import re
import signal
import subprocess
import time
from pathlib import Path

from . import unavailable

LOGS = Path("build-ci")
STEP_LIMIT_S = 4 * 3600  # make test-dist with empty caches is the longest


@dataclasses.dataclass(frozen=True)
class Step:
    name: str
    log: Path
    process: subprocess.Popen[bytes]
    started: float


def unexpected_skips(lines: list[str]) -> list[str]:
    """The "skipped: " lines that neither .ci/allowed-skips nor .ci/unavailable covers."""
    always, _, without_shared = Path(".ci/allowed-skips").read_text(encoding="utf-8").partition("[without ../shared]")
    allowed = [line for line in (always + ("" if os.path.isdir("../shared") else without_shared)).splitlines() if line and line[0] != "#"]
    allowed += [tool["skips"] for tool in unavailable.missing()]
    return [line for line in lines if line.startswith("skipped: ") and not any(re.search(pattern, line) for pattern in allowed)]


def tap_skips(name: str, lines: list[str]) -> list[str]:
    """The skips of test programs that a step starts without tools/run-tests, in the form in which that tool prints them."""
    matches = (re.fullmatch(r"(?:ok \d+ - (.*)|1\.\.0) # SKIP ?(.*)", line) for line in lines)
    return [f"skipped: {name} / {match[1] or 'every case'} ({match[2]})" for match in matches if match]


def stop(process: subprocess.Popen[bytes]) -> None:
    """Ends a step's process group. Meson and Ninja pass SIGTERM on to what they started."""
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGTERM)
        for _ in range(50):
            time.sleep(0.1)
            process.poll()
            os.killpg(process.pid, 0)
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()


class Runner:
    def __init__(self) -> None:
        self.started = time.time()
        self.passed = self.failed = self.skipped = 0
        self.failures: list[str] = []
        self.steps: list[Step] = []
        LOGS.mkdir(exist_ok=True)

    def start(self, name: str, command: str, flags: str = "", background: bool = False) -> Step:
        """`flags` reach tools/run-tests. A background step gets only the CPU time that the others leave."""
        earlier = sum(step.name == name for step in self.steps)
        log = LOGS / (re.sub(r"[ /]", "-", name) + (f".{earlier + 1}.log" if earlier else ".log"))
        with log.open("wb") as output:
            process = subprocess.Popen(["nice", "-n", "19" if background else "0", "bash", "-c", command], stdout=output, stderr=subprocess.STDOUT,
                                       env={**os.environ, "RUN_FLAGS": flags}, process_group=0)
        self.steps.append(Step(name, log, process, time.time()))
        return self.steps[-1]

    def wait(self, step: Step) -> int:
        try:
            return step.process.wait(step.started + STEP_LIMIT_S - time.time())
        except subprocess.TimeoutExpired:
            stop(step.process)
            return 124

    def collect(self, step: Step) -> bool:
        """Counts a step as one check, or as the checks that its closing line counts. The time shown is the time waited."""
        began = time.time()
        status = self.wait(step)
        lines = step.log.read_text(encoding="utf-8", errors="replace").splitlines()
        totals = [match for line in lines[-5:] if (match := re.fullmatch(r"(\d+) passed, (\d+) failed", line))]
        passed, failed = (int(totals[-1][1]), int(totals[-1][2])) if totals else (int(status == 0), 0)
        if not totals:
            lines += tap_skips(step.name, lines)
        unexpected = [f"failed: not in .ci/allowed-skips: {line}" for line in unexpected_skips(lines)]
        failed = max(failed, int(status != 0)) + len(unexpected)
        skips = [line for line in lines if line.startswith("skipped: ")]
        print(f"{step.name:24} {time.time() - began:5.0f}s  {passed} passed, {failed} failed", *skips, sep="\n")
        self.passed += passed
        self.skipped += len(skips)
        if failed:
            first = next((number for number, line in enumerate(lines) if line.startswith("failed: ")), -40)
            self.fail(f"{step.name} ({'ran out of time; ' if status == 124 else ''}{step.log})", unexpected + (lines[first:] if status else []), failed)
        return not failed

    def fail(self, name: str, lines: list[str], count: int = 1) -> None:
        self.failed += count
        self.failures += [f"broken: {name}", *(f"  {line[:400]}" for line in lines[:120])]

    def step(self, name: str, command: str) -> bool:
        return self.collect(self.start(name, command))

    def listed(self, name: str, command: str, flags: str = "") -> list[str]:
        """The programs that a command would run. It configures its build folder, and builds nothing."""
        names = LOGS / f"list-{name}.json"
        step = self.start(f"list-{name}", command, f"--list={names} {flags}")
        if self.wait(step) != 0 or not json.loads(names.read_bytes()):
            raise LookupError(f"`{command}` lists no tests:\n{step.log.read_text(encoding='utf-8', errors='replace')[-3000:]}")
        return list(json.loads(names.read_bytes()))

    def only(self, name: str, programs: list[str]) -> str:
        path = LOGS / f"{name}.only.json"
        path.write_text(json.dumps(programs), encoding="utf-8")
        return f"--only={path}"

    def programs(self, name: str, command: str, programs: list[str]) -> dict[str, float]:
        """Runs these programs of a command, and returns the seconds of those that passed."""
        if not programs:
            return {}
        report = LOGS / f"{name}.report.json"
        report.unlink(missing_ok=True)
        passed = self.collect(self.start(name, command, f"{self.only(name, programs)} --report={report}"))
        results = json.loads(report.read_bytes()) if report.exists() else {}
        if passed and (missing := sorted(set(programs) - set(results))):
            self.fail(name, [f"did not run: {program}" for program in missing])
        return {program: result["seconds"] for program, result in results.items()
                if not result["failed"] and not unexpected_skips([f"skipped: {line}" for line in result["skipped"]])}

    def stop_all(self) -> None:
        for step in self.steps:
            if step.process.poll() is None:
                stop(step.process)
