"""What all of a user's checkouts share: the downloaded sources, and each target's built libraries under the digest of their inputs."""
import contextlib
import functools
import os
import pathlib
import shutil
import subprocess
import tempfile
import time

from .toolchain import CACHE, say

UNUSED_SECONDS = 30 * 86400


@functools.cache
def folder() -> pathlib.Path:
    """A user without a home that can be written, as in many containers, gets a folder of this checkout."""
    with contextlib.suppress(OSError, RuntimeError):
        path = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache", "trilha/dist").absolute()
        path.mkdir(parents=True, exist_ok=True)
        if os.access(path, os.W_OK):
            return path
    CACHE.mkdir(parents=True, exist_ok=True)
    return CACHE


def write(path: pathlib.Path, content: bytes) -> None:
    """Another checkout sees the whole file or none."""
    with tempfile.TemporaryDirectory(dir=path.parent) as scratch:
        pathlib.Path(scratch, "new").write_bytes(content)
        pathlib.Path(scratch, "new").replace(path)


def restore(key: str, prefix: pathlib.Path) -> None:
    """Replaces the prefix if the cache has a sound copy."""
    kept = folder() / "libraries" / f"{key}.tar.gz"
    if not kept.exists():
        return
    with tempfile.TemporaryDirectory(dir=prefix.parent) as scratch:
        if subprocess.run(["tar", "-xz", "--no-same-owner", "-f", kept, "-C", scratch, prefix.name], capture_output=True, check=False).returncode != 0:
            say(f"{kept} is damaged, and will be replaced")
            return
        say(f"using the libraries of {kept}")
        kept.touch()
        shutil.rmtree(prefix, ignore_errors=True)
        pathlib.Path(scratch, prefix.name).rename(prefix)


def keep(key: str, prefix: pathlib.Path) -> None:
    kept = folder() / "libraries" / f"{key}.tar.gz"
    kept.parent.mkdir(exist_ok=True)
    write(kept, subprocess.run(["tar", "-czf", "-", "-C", prefix.parent, prefix.name], stdout=subprocess.PIPE, check=True).stdout)
    for other in kept.parent.glob("*.tar.gz"):
        with contextlib.suppress(FileNotFoundError):
            if other.stat().st_mtime < time.time() - UNUSED_SECONDS:
                other.unlink()
