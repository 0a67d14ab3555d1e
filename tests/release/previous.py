# release: builds a release from the repository's history, once for each build folder.
import os
import pathlib
import shutil
import subprocess
import sys

from deployment import HERE, RELEASES, ROOT, tap


def checked(*words, **more):
    environment = {name: value for name, value in os.environ.items() if name not in ("CFLAGS", "CXXFLAGS", "LDFLAGS", "NINJA")}
    done = subprocess.run(words, capture_output=True, env=environment, check=False, **more)
    assert done.returncode == 0, (done.stdout + done.stderr).decode(errors="replace")
    return done.stdout


def build(folder, release):
    """Builds the release's program below the folder, and returns its build folder."""
    tree, commit = pathlib.Path(folder, release).resolve(), RELEASES[release]
    if not (tree / "build/build.ninja").exists():
        if not shutil.which("git") or subprocess.run(["git", "-C", ROOT, "cat-file", "-e", commit], capture_output=True, check=False).returncode:
            tap.skip(f"this copy has no git history with release {release}")
        shutil.rmtree(tree, ignore_errors=True)
        tree.mkdir(parents=True)
        checked("tar", "-x", "-C", tree, input=checked("git", "-C", ROOT, "archive", commit))
        checked("meson", "setup", tree / "build", tree, "-Doptimization=0", "-Ddebug=false", "-Dtests=false")
    checked("ninja", "-C", tree / "build", "trilha")
    return tree / "build"


def build_package(built):
    """Builds the release's npm package, if it has one, with this repository's Node modules."""
    package, modules = built.parent / "bindings/node", ROOT / "bindings/node/node_modules"
    if package.is_dir() and modules.is_dir():
        if not (package / "node_modules").exists():
            (package / "node_modules").symlink_to(modules)
            checked("meson", "setup", "--reconfigure", built, built.parent)
        checked("ninja", "-C", built, "bindings/node/trilha.node")
        checked(package / "scripts/compile")
    return built


class Previous:
    """The release's program, shared library and examples, and application.c linked with that library."""

    def __init__(self, folder, cc, release="0.1.0"):
        self.release, self.build = release, build(folder, release)
        self.tree = self.build.parent
        self.program, self.application = self.build / "trilha", self.build / "application"
        self.examples = sorted(path.stem for path in (self.tree / "examples/expected").glob("*.txt"))
        checked("ninja", "-C", self.build, *(f"examples/{name}" for name in self.examples))
        library = self.build / "src/lib"
        flags = checked("pkg-config", "--cflags", "--libs", "libpq", "sqlite3").decode().split()
        checked(cc, HERE / "application.c", "-o", self.application, f"-I{self.tree}/include", f"-L{library}", f"-Wl,-rpath,{library}", "-ltrilha", *flags)


if __name__ == "__main__":  # previous.py FOLDER prints the path of each release's program
    for name in RELEASES:
        try:
            print(os.path.relpath(build_package(build(sys.argv[1], name)) / "trilha"))
        except tap.Skipped as reason:
            print(f"left out: {reason}", file=sys.stderr)
