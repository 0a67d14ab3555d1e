"""Follows a Dockerfile of two stages without a Docker engine. The first runs on this machine, and the second fills a root file system.

That root has the runtime, and what the runtime needs of Debian 13. It has no shell, and of the packages that the Dockerfile installs only tini."""
import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess

from dist_steps.toolchain import TARGETS
from dotnet.packed import shell
from roots import debian, node_archive

USER = 1654
C_RUNTIME = ["libc6", "libstdc++6", "libgcc-s1"]


def copy(source, destination):
    if source.is_dir():
        shutil.copytree(source, destination, symlinks=True, dirs_exist_ok=True)
    else:
        shutil.copy(source, destination)


class Image:
    def __init__(self, dockerfile, context, folder):
        self.root, self.stage, self.context = folder / "root", folder / "stage", context
        self.variables, self.workdir, self.command, self.privileged = {"PATH": "/usr/bin"}, "/", [], True
        build, final = (re.findall(r"(?m)^([A-Z]+) (.*)", stage) for stage in re.split(r"(?m)^(?=FROM )", dockerfile.read_text())[1:])
        self.build(build[1:])
        for instruction, text in final:
            self.apply(instruction, text)

    def build(self, steps):
        arguments = ""
        for instruction, text in steps:
            if instruction == "ARG":
                arguments += f"{text}; "
            elif instruction == "WORKDIR":
                workdir = self.stage / text[1:]
            elif instruction == "RUN":
                shell(f"{arguments}{text}", workdir)
            else:
                assert (instruction, text) == ("COPY", ". .")
                copy(self.context, workdir)

    def inside(self, path):
        return self.root / os.path.join(self.workdir, path)[1:]

    def apply(self, instruction, text):
        match instruction, *text.split():
            case "FROM", name:
                self.add_base(name)
            case "WORKDIR", path:
                self.workdir = path
                self.inside(path).mkdir(exist_ok=True)
            case "COPY", "--from=build", source, destination:
                copy(self.stage / source[1:], self.inside(destination))
            case "RUN", "install", "-d", *_, path:
                self.add_writable(path)
            case "RUN", "apt-get", *words:
                if "tini" in words:
                    debian.extract("trixie", "amd64", ["tini"], self.root)
            case "ENV", *pairs:
                self.variables.update(pair.split("=", 1) for pair in pairs)
            case "USER", _:
                self.privileged = False
            case "CMD" | "ENTRYPOINT", *_:
                self.command += json.loads(text)
            case _:
                raise AssertionError(f"this test cannot follow: {instruction} {text}")

    def add_writable(self, path):
        self.inside(path).mkdir(parents=True)
        self.inside(path).chmod(0o1777)

    def add_base(self, name):
        for path in ("/tmp", "/home", "/proc", "/dev"):
            self.add_writable(path)
        for link in ("lib", "lib64"):
            (self.root / link).symlink_to(f"usr/{link}")
        self.variables["HOME"] = "/home"
        if name.startswith("node:"):
            debian.extract("trixie", "amd64", [*C_RUNTIME, "libatomic1"], self.root)
            self.add_node()
            return
        debian.extract("trixie", "amd64", [*C_RUNTIME, "libicu76", "libssl3t64", "libzstd1", "zlib1g"], self.root)
        for part in ("host", "shared"):
            copy(pathlib.Path(os.environ["DOTNET_ROOT"], part), self.root / "usr/share/dotnet" / part)

    def add_node(self):
        """The version that roots.py pins, whichever the Dockerfile names."""
        packed, scratch = node_archive(TARGETS["linux-x64"]), self.stage / "node"
        shutil.unpack_archive(packed, scratch, "zip" if packed.suffix == ".whl" else "gztar")
        self.inside("/usr/bin").mkdir(exist_ok=True)
        next(scratch.glob("*/bin/node")).rename(self.inside("/usr/bin/node")).chmod(0o755)

    def start(self, words, output, **variables):
        """Only root can become the image's user. Anybody else runs it in a user namespace."""
        assert not self.privileged
        outer, inner = (["--map-root-user"], "") if os.geteuid() else ([], f"--setuid={USER} --setgid={USER}")
        script = f"mount --rbind /proc proc; mount --rbind /dev dev; exec unshare --root=. --wd={self.workdir} {inner} {shlex.join(words)}"
        return subprocess.Popen(["unshare", *outer, "--mount", "sh", "-ec", script], cwd=self.root, env=self.variables | variables,
                                stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.STDOUT, text=True)
