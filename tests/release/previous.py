# release: builds a release from the repository's history into the user's cache, which all clones share.
"""previous.py builds every release and prints the paths of their programs. Nothing in the cache refers to a clone."""
import fcntl
import hashlib
import os
import pathlib
import shutil
import subprocess
import sys

from release.deployment import HERE, RELEASES, ROOT
from support import tap

CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache", "trilha/releases").absolute()
BUILD_VARIABLES = ("CC", "CXX", "CC_LD", "CXX_LD", "CFLAGS", "CXXFLAGS", "CPPFLAGS", "LDFLAGS", "NINJA")
# Releases up to 0.5.0 expect Meson to pass these on from libtrilha.a, which Debian 13's does not.
LINK_OPTION = "-Dc_link_args=-lcrypto -lsqlite3 -lutf8proc -lidn2"


class BuildFailed(AssertionError):
    pass


class LockedTree:
    """A release's folder in the cache, locked for the length of a `with` block."""

    def __init__(self, release):
        self.release, self.path, self.build = release, CACHE / release, CACHE / release / "build"

    def __enter__(self):
        CACHE.mkdir(parents=True, exist_ok=True)
        self.lock = os.open(CACHE / f"{self.release}.lock", os.O_CREAT | os.O_RDWR, 0o666)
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

    def is_configured(self):
        return (self.path / f".configured-{RELEASES[self.release]}").exists()

    def configure(self):
        commit = RELEASES[self.release]
        if not shutil.which("git") or subprocess.run(["git", "-C", ROOT, "cat-file", "-e", commit], capture_output=True, check=False).returncode:
            tap.skip(f"this copy has no git history with release {self.release}")
        (self.path / f".configured-{commit}").unlink(missing_ok=True)
        shutil.rmtree(self.path, ignore_errors=True)
        self.path.mkdir()
        self.run("tar", "-x", "-C", self.path, input=self.run("git", "-C", ROOT, "archive", commit))
        self.run("meson", "setup", self.build, self.path, "-Doptimization=0", "-Ddebug=false", "-Dtests=false", LINK_OPTION)
        (self.path / f".configured-{commit}").touch()


def build(release):
    """Builds the release's program, and returns its build folder."""
    with LockedTree(release) as tree:
        if tree.is_configured():
            try:
                tree.make("trilha")
                return tree.build
            except BuildFailed as failure:  # a compiler or a library may have moved
                print(f"building release {release} from the start, after this failure:\n{failure}", file=sys.stderr)
        tree.configure()
        tree.make("trilha")
        return tree.build


def build_package(release):
    """Like build(), and also builds the release's npm package, if it has one, with a copy of this repository's Node modules."""
    built, modules = build(release), ROOT / "bindings/node/node_modules"
    with LockedTree(release) as tree:
        package, has_modules = tree.path / "bindings/node", tree.path / ".has-modules"
        if package.is_dir() and modules.is_dir():
            if not has_modules.exists():
                shutil.rmtree(package / "node_modules", ignore_errors=True)
                shutil.copytree(modules, package / "node_modules", symlinks=True)
                tree.run("meson", "setup", "--reconfigure", built, tree.path)
                has_modules.touch()
            tree.make("bindings/node/trilha.node")
            tree.run(package / "scripts/compile")
    return built


def build_nuget(release):
    """Like build(), and returns a folder with the release's NuGet packages. They exist since 0.5.0, and need the SDK on PATH."""
    built = build(release)
    with LockedTree(release) as tree:
        if not (built / "nuget/.complete").exists():
            tree.make(f"src/api/lib/libtrilha.so.{release}")
            tree.run("env", "TRILHA_RELEASE=1", tree.path / "bindings/dotnet/scripts/pack", built, built / "nuget")
            (built / "nuget/.complete").touch()
    return built / "nuget"


class Previous:
    """The release's program, shared library and examples, and application.c linked with that library."""

    def __init__(self, cc, release):
        self.release, self.build = release, build(release)
        self.tree, self.program = self.build.parent, self.build / "trilha"
        self.examples = sorted(path.stem for path in (self.tree / "examples/expected").glob("*.txt"))
        source = HERE / "application.c"  # clones may have different versions of it
        self.application = self.build / f"application-{hashlib.sha256(source.read_bytes()).hexdigest()[:16]}"
        with LockedTree(release) as tree:
            tree.make(*(f"examples/{name}" for name in self.examples))
            if not self.application.exists():
                library, unfinished = next(self.build.glob("src/**/libtrilha.so")).parent, self.build / "application.tmp"
                flags = tree.run("pkg-config", "--cflags", "--libs", "libpq", "sqlite3").decode().split()
                tree.run(cc, source, "-o", unfinished, f"-I{self.tree}/include", f"-L{library}", f"-Wl,-rpath,{library}", "-ltrilha", *flags)
                unfinished.rename(self.application)


if __name__ == "__main__":
    for name in RELEASES:
        try:
            print(build_package(name) / "trilha")
        except tap.Skipped as reason:
            print(f"left out: {reason}", file=sys.stderr)
