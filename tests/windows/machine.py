"""The Windows machine of tools/private-wine: its paths, and programs that run on it."""
import contextlib
import os
import pathlib
import re
import signal
import subprocess
import tempfile
from collections.abc import Callable
from typing import TypeVar

from support import wait_until

ROOT = pathlib.Path(__file__).resolve().parents[2]
HOME = pathlib.Path(os.environ["WINE_HOME"])
DRIVE = HOME.parents[1]
TIMEOUT_S = 900
# Wine's cmd.exe cannot parse npm.cmd.
NPM, NPX = (("node", rf"C:\hosts\node_modules\npm\bin\{name}-cli.js") for name in ("npm", "npx"))
VARIABLES = {name: value for name, value in os.environ.items() if name.startswith(("WINE", "TRILHA_TEST_")) or name in ("USER", "LC_ALL")} | {
    "DOTNET_ROOT": r"C:\hosts\dotnet", "DOTNET_EnableWriteXorExecute": "0", "NO_COLOR": "1",
    "npm_config_offline": "true", "npm_config_update_notifier": "false", "npm_config_audit": "false"}
Word = str | pathlib.Path
T = TypeVar("T")


def windows_path(word: Word) -> str:
    return word if isinstance(word, str) else str(pathlib.PureWindowsPath("C:/", word.relative_to(DRIVE)))


def new_folder(name: str) -> pathlib.Path:
    return pathlib.Path(tempfile.mkdtemp(prefix=f"{name} ", dir=HOME))


def on_linux(*words: Word, cwd: pathlib.Path = ROOT, **variables: str) -> str:
    done = subprocess.run(words, cwd=cwd, env=os.environ | variables, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    assert done.returncode == 0, (done.stdout + done.stderr)[-4000:]
    return done.stdout


def link_tree(source: pathlib.Path, target: pathlib.Path) -> None:
    """A quick copy of files that nothing will change."""
    on_linux("cp", "-alT" if source.stat().st_dev == DRIVE.stat().st_dev else "-aT", source, target)


class Program(contextlib.ExitStack):
    """A Windows program. A Path among its words or variables becomes a path of drive C:."""

    def __init__(self, *words: Word, cwd: pathlib.Path = HOME, given: str = "", **variables: Word) -> None:
        super().__init__()
        streams = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory()))
        self.log = streams / "output"
        (streams / "input").write_text(given)
        with self.log.open("a") as output, (streams / "input").open() as stdin:
            self.process = self.enter_context(subprocess.Popen(
                [VARIABLES["WINE"], *map(windows_path, words)], cwd=cwd, stdin=stdin, stdout=output, stderr=output, start_new_session=True,
                env=VARIABLES | {name: windows_path(value) for name, value in variables.items()}))
        self.callback(self.process.kill)

    @property
    def output(self) -> str:
        return self.log.read_text(errors="replace")

    def until(self, get: Callable[[], T | None]) -> T:
        return wait_until(get, lambda: self.output[-4000:], TIMEOUT_S, pause_s=0.1, process=self.process)

    def prints(self, pattern: str) -> re.Match[str]:
        return self.until(lambda: re.search(pattern, self.output))

    def ends(self, status: int | None = 0) -> str:
        """Returns the output. With None, any status will do."""
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.process.wait(TIMEOUT_S)
        assert self.process.returncode is not None and status in (None, self.process.returncode), f"{self.process}\n{self.output[-4000:]}"
        return self.output

    def press_ctrl_c(self) -> None:
        """Wine turns SIGINT into CTRL_C_EVENT."""
        os.killpg(self.process.pid, signal.SIGINT)


def run(*words: Word, status: int | None = 0, cwd: pathlib.Path = HOME, given: str = "", **variables: Word) -> str:
    with Program(*words, cwd=cwd, given=given, **variables) as program:
        return program.ends(status)


def check_out_with_crlf(*paths: pathlib.Path) -> None:
    """As Git for Windows does by default."""
    assert paths
    for path in paths:
        path.write_text(path.read_text(), newline="\r\n")


def edit(path: pathlib.Path, old: str, new: str) -> None:
    text = path.read_text()
    assert old in text, text
    path.write_text(text.replace(old, new, 1))
