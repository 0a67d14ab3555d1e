"""Runs other programs in the repository's root."""
import subprocess
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


class ReleaseError(Exception):
    """The text names the cause and the fix."""


def say(text: str) -> None:
    print(f"release: {text}", flush=True)


def attempt(*words: str | Path) -> subprocess.CompletedProcess[str]:
    return subprocess.run(words, cwd=ROOT, stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace", check=False)


def output_of(done: subprocess.CompletedProcess[str]) -> str:
    """An error leaves out the arguments, because one may be a key."""
    if done.returncode != 0:
        raise ReleaseError(f"{done.args[0]} failed:\n{(done.stdout + done.stderr)[-4000:].strip()}")
    return done.stdout.strip()


def run(*words: str | Path) -> str:
    return output_of(attempt(*words))
