"""What all of a user's checkouts share: the downloaded sources, and each target's built libraries under the digest of their inputs."""
import contextlib
import functools
import os
import pathlib
import shutil
import tempfile
import time

from .toolchain import CACHE, say

UNUSED_SECONDS = 30 * 86400
PLACEHOLDER = "@prefix@"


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


def copy(source: pathlib.Path, destination: pathlib.Path, old: str, new: str) -> None:
    """Copies a prefix into place at once. Only its pkg-config files depend on where it is."""
    destination.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=destination.parent) as scratch:
        made = shutil.copytree(source, pathlib.Path(scratch, "prefix"), copy_function=shutil.copy)
        for path in made.glob("lib/pkgconfig/*.pc"):
            path.write_text(path.read_text().replace(old, new))
        try:
            made.rename(destination)
        except OSError:
            if not destination.exists():  # else another checkout was faster
                raise


def restore(key: str, prefix: pathlib.Path) -> None:
    kept = folder() / "libraries" / key
    if kept.exists():
        say(f"using the libraries in {kept}")
        kept.touch()
        shutil.rmtree(prefix, ignore_errors=True)
        copy(kept, prefix, PLACEHOLDER, str(prefix))


def keep(key: str, prefix: pathlib.Path) -> None:
    kept = folder() / "libraries" / key
    if not kept.exists():
        copy(prefix, kept, str(prefix), PLACEHOLDER)
    kept.touch()
    for other in kept.parent.iterdir():
        with contextlib.suppress(FileNotFoundError), tempfile.TemporaryDirectory(dir=folder()) as scratch:
            if other.stat().st_mtime < time.time() - UNUSED_SECONDS:
                other.rename(pathlib.Path(scratch, "unused"))  # so that nobody finds half of it
