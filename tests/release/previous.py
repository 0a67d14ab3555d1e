# release: builds the last release from the repository's history into the user's cache, which all clones share.
"""previous.py builds it and prints the path of its program. Nothing in the cache refers to a clone."""
import fcntl
import hashlib
import os
import pathlib
import shutil
import subprocess
import sys

from release.deployment import HERE, LAST, RELEASES, ROOT
from support import tap

CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache", "trilha/releases").absolute()
COMMIT = RELEASES[LAST]
BUILD_VARIABLES = ("CC", "CXX", "CC_LD", "CXX_LD", "CFLAGS", "CXXFLAGS", "CPPFLAGS", "LDFLAGS", "NINJA")


class BuildFailed(AssertionError):
    pass


def extract(folder, *paths):
    """Writes the release's files, or those below the given paths, into the folder."""
    if not shutil.which("git") or subprocess.run(["git", "-C", ROOT, "cat-file", "-e", COMMIT], capture_output=True, check=False).returncode:
        tap.skip(f"this copy has no git history with release {LAST}")
    subprocess.run(["tar", "-x", "-C", folder], input=subprocess.check_output(["git", "-C", ROOT, "archive", COMMIT, *paths]), check=True)


class LockedTree:
    """The release's folder in the cache, locked for the length of a `with` block."""

    path, build = CACHE / LAST, CACHE / LAST / "build"

    def __enter__(self):
        CACHE.mkdir(parents=True, exist_ok=True)
        self.lock = os.open(CACHE / f"{LAST}.lock", os.O_CREAT | os.O_RDWR, 0o666)
        fcntl.flock(self.lock, fcntl.LOCK_EX)
        return self

    def __exit__(self, *_):
        os.close(self.lock)

    def run(self, *words, **more):
        """The child inherits the lock, because it goes on writing if this process is killed."""
        environment = {name: value for name, value in os.environ.items() if name not in BUILD_VARIABLES}
        done = subprocess.run(words, capture_output=True, env=environment, pass_fds=[self.lock], check=False, **more)
        if done.returncode:
            raise BuildFailed((done.stdout + done.stderr).decode(errors="replace"))
        return done.stdout

    def make(self, *targets):
        self.run("ninja", "-C", self.build, *targets)

    def make_library(self):
        self.run("meson", "compile", "-C", self.build, "trilha:shared_library")

    def is_configured(self):
        return (self.path / f".configured-{COMMIT}").exists()

    def configure(self):
        (self.path / f".configured-{COMMIT}").unlink(missing_ok=True)
        shutil.rmtree(self.path, ignore_errors=True)
        self.path.mkdir()
        extract(self.path)
        self.run("meson", "setup", self.build, self.path, "-Doptimization=0", "-Ddebug=false", "-Dtests=false")
        (self.path / f".configured-{COMMIT}").touch()


def build():
    """Builds the release's program, and returns its build folder."""
    with LockedTree() as tree:
        if tree.is_configured():
            try:
                tree.make("trilha")
                return tree.build
            except BuildFailed as failure:  # a compiler or a library may have moved
                print(f"building release {LAST} from the start, after this failure:\n{failure}", file=sys.stderr)
        tree.configure()
        tree.make("trilha")
        return tree.build


def build_package():
    """Like build(), and also builds the release's npm package, with its own pinned modules."""
    built, modules = build(), ROOT / "bindings/node/node_modules"
    with LockedTree() as tree:
        package, has_modules = tree.path / "bindings/node", tree.path / ".has-modules"
        if modules.is_dir():
            if not has_modules.exists():
                tree.run("npm", "ci", "--include=dev", "--ignore-scripts", "--no-audit", "--no-fund", cwd=package)
                tree.run("meson", "setup", "--reconfigure", built, tree.path)
                has_modules.touch()
            tree.make("bindings/node/trilha.node")
            tree.run(package / "scripts/compile")
    return built


def build_nuget():
    """Like build(), and returns a folder with the release's NuGet packages. It needs the SDK in DOTNET_ROOT."""
    built = build()
    with LockedTree() as tree:
        if not (built / "nuget/.complete").exists():
            tree.make_library()
            (tree.path / "tools/install-dotnet").write_text('#!/bin/sh\necho "$DOTNET_ROOT"\n')  # instead of downloading the release's own SDK
            tree.run("env", "TRILHA_RELEASE=1", tree.path / "bindings/dotnet/scripts/pack", built, built / "nuget")
            (built / "nuget/.complete").touch()
    return built / "nuget"


def build_application(cc):
    """Like build(), and returns application.c, linked with the release's library."""
    built, source = build(), HERE / "application.c"  # clones may have different versions of it
    application = built / f"application-{hashlib.sha256(source.read_bytes()).hexdigest()[:16]}"
    with LockedTree() as tree:
        if not application.exists():
            library, unfinished = built / "src/api/lib", built / "application.tmp"
            tree.make_library()
            flags = tree.run("pkg-config", "--cflags", "--libs", "libpq", "sqlite3").decode().split()
            tree.run(cc, source, "-o", unfinished, f"-I{tree.path}/include", f"-L{library}", f"-Wl,-rpath,{library}", "-ltrilha", *flags)
            unfinished.rename(application)
    return application


if __name__ == "__main__":
    try:
        print(build_package() / "trilha")
    except tap.Skipped as reason:
        print(f"left out: {reason}", file=sys.stderr)
