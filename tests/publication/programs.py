"""Runs shell commands and servers on Linux, macOS and Windows, where the shell is Git's bash."""
import contextlib
import os
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path

from support import wait_until

TIMEOUT_S = 900
BASH = shutil.which("bash")  # Windows itself would find WSL's first
QUIET = {"DOTNET_CLI_TELEMETRY_OPTOUT": "1", "DOTNET_NOLOGO": "1", "DOTNET_GENERATE_ASPNET_CERTIFICATE": "false", "MSBUILDDISABLENODEREUSE": "1",
         "UseSharedCompilation": "false", "npm_config_audit": "false", "npm_config_fund": "false", "npm_config_update_notifier": "false",
         "NO_COLOR": "1", "no_proxy": "localhost,127.0.0.1," + os.environ.get("no_proxy", "")}


class Program:
    def __init__(self, process: subprocess.Popen[bytes], log: Path) -> None:
        self.process, self.log = process, log

    @property
    def output(self) -> str:
        return self.log.read_text(encoding="utf-8", errors="replace")

    def until(self, condition: Callable[[], object]) -> None:
        wait_until(condition, lambda: self.output, TIMEOUT_S, pause_s=0.2, process=self.process)

    def prints(self, text: str) -> None:
        self.until(lambda: text in self.output)


@contextlib.contextmanager
def running(script: str, folder: Path, **variables: str) -> Iterator[Program]:
    """The script goes through a file, because Windows changes the quotes of arguments."""
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as scratch, Path(scratch, "log").open("wb") as log:
        Path(scratch, "script").write_bytes(script.encode())
        process = subprocess.Popen([BASH, "-e", Path(scratch, "script").as_posix()], cwd=folder, env=os.environ | QUIET | variables,
                                   stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
        try:
            yield Program(process, Path(log.name))
        finally:
            if process.poll() is None and os.name == "nt":
                subprocess.run(["taskkill", "/F", "/T", "/PID", str(process.pid)], capture_output=True, check=False)
            elif process.poll() is None:
                os.killpg(process.pid, signal.SIGTERM)
            process.wait(TIMEOUT_S)


def shell(script: str, folder: Path, status: int = 0, **variables: str) -> str:
    with running(script, folder, **variables) as program:
        assert program.process.wait(TIMEOUT_S) == status, f"{script}\n{program.output}"
        return program.output
