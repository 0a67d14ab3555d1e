"""Packs the NuGet packages with the self-contained libtrilha and program of each target."""
import pathlib
import platform
import shutil
import subprocess

from .archives import NOTICES, Archives
from .toolchain import ROOT, Target, run, say


def runtime_of(target: Target) -> str:
    system = {"gnu": "linux", "musl": "linux-musl", "darwin": "osx", "mingw32": "win"}[target.libc]
    return f"{system}-{'x64' if target.cpu == 'x86_64' else 'arm64'}"


def has_sdk() -> bool:
    return subprocess.run([ROOT / "tools/install-dotnet", "--find"], stdout=subprocess.DEVNULL, check=False).returncode == 0


def pack(targets: list[Target], scratch: pathlib.Path, output: pathlib.Path) -> None:
    """Takes the libraries and programs from the archives in `output`, and writes the packages beside them."""
    content = scratch / "nuget"
    for target in targets:
        archives, tool = Archives(output, target), content / "tool" / runtime_of(target)
        native = content / "relay/runtimes" / runtime_of(target) / "native"
        archives.unpack_program(tool)
        if target.windows:
            shutil.copytree(tool, native, ignore=shutil.ignore_patterns("*.exe", "LICENSE*", NOTICES))
        else:
            archives.unpack_library(native)
        shutil.copy(tool / NOTICES, content / "relay")
    # The packages embed SQL that the program exports, so one must run on this machine.
    if host := next((target for target in targets if target.libc == "gnu" and target.cpu == platform.machine()), None):
        build = shutil.copytree(content / "tool" / runtime_of(host), scratch / "trilha")
    else:
        build = ROOT / "build"
        run("make", "-C", ROOT, "build", "BUILD=build")
    say("packing the NuGet packages")
    run(ROOT / "bindings/dotnet/scripts/pack", build, output, content)
