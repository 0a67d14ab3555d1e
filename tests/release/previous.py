# release: builds a release from the repository's history, once for each build folder.
import os
import pathlib
import shutil
import subprocess

from deployment import HERE, RELEASES, ROOT, tap


def checked(*words, **more):
    environment = {name: value for name, value in os.environ.items() if name not in ("CFLAGS", "CXXFLAGS", "LDFLAGS", "NINJA")}
    done = subprocess.run(words, capture_output=True, env=environment, check=False, **more)
    assert done.returncode == 0, (done.stdout + done.stderr).decode(errors="replace")
    return done.stdout


class Previous:
    """The release's program, shared library and examples, and application.c linked with that library."""

    def __init__(self, folder, cc, release="0.1.0"):
        self.release, self.tree = release, pathlib.Path(folder, release).resolve()
        self.build = self.tree / "build"
        self.program, self.application = self.build / "trilha", self.build / "application"
        if not (self.build / "build.ninja").exists():
            self.extract()
        self.examples = sorted(path.stem for path in (self.tree / "examples/expected").glob("*.txt"))
        checked("ninja", "-C", self.build, "trilha", *(f"examples/{name}" for name in self.examples))
        library = self.build / "src/lib"
        flags = checked("pkg-config", "--cflags", "--libs", "libpq", "sqlite3").decode().split()
        checked(cc, HERE / "application.c", "-o", self.application, f"-I{self.tree}/include", f"-L{library}", f"-Wl,-rpath,{library}", "-ltrilha", *flags)

    def extract(self):
        commit = RELEASES[self.release]
        if not shutil.which("git") or subprocess.run(["git", "-C", ROOT, "cat-file", "-e", commit], capture_output=True, check=False).returncode:
            tap.skip(f"this copy has no git history with release {self.release}")
        shutil.rmtree(self.tree, ignore_errors=True)
        self.tree.mkdir(parents=True)
        checked("tar", "-x", "-C", self.tree, input=checked("git", "-C", ROOT, "archive", commit))
        checked("meson", "setup", self.build, self.tree, "-Doptimization=0", "-Ddebug=false", "-Dtests=false")
