"""Packs the NuGet packages with the self-contained libtrilha and program of each target for Linux and Windows."""
import pathlib
import platform
import shutil
import subprocess

from .toolchain import ROOT, Target, run, say

NOTICES = "THIRD-PARTY-NOTICES.txt"


def runtime_of(target: Target) -> str:
    return f"linux{'-musl' if target.libc == 'musl' else ''}-{'x64' if target.cpu == 'x86_64' else 'arm64'}"


def pack(targets: list[Target], version: str, scratch: pathlib.Path, output: pathlib.Path) -> None:
    """Takes the libraries and programs from the archives in `output`, and writes the packages beside them."""
    linux = [target for target in targets if target.system == "linux"]
    windows = [target for target in targets if target.windows]
    if not linux + windows:
        return
    if subprocess.run([ROOT / "tools/install-dotnet", "--find"], stdout=subprocess.DEVNULL, check=False).returncode != 0:
        say("the NuGet packages are left out: they need the .NET 10 SDK, which tools/install-dotnet installs")
        return
    content = scratch / "nuget"
    for target in linux:
        run("tar", "-xf", output / f"libtrilha-{version}-{target.name}.tar.gz", "-C", scratch)
        shutil.move(scratch / "libtrilha/lib", content / "relay/runtimes" / runtime_of(target) / "native")
        shutil.copy(scratch / "libtrilha" / NOTICES, content / "relay")
        run("tar", "-xf", output / f"trilha-{version}-{target.name}.tar.gz", "-C", scratch)
        shutil.move(scratch / "trilha", content / "tool" / runtime_of(target))
    for target in windows:
        shutil.unpack_archive(output / f"trilha-{version}-{target.name}.zip", scratch)
        shutil.copytree(scratch / "trilha", content / "relay/runtimes" / target.name / "native", ignore=shutil.ignore_patterns("*.exe", NOTICES))
        shutil.copy(scratch / "trilha" / NOTICES, content / "relay")
        shutil.move(scratch / "trilha", content / "tool" / target.name)
    # The packages embed SQL that the program exports, so one must run on this machine.
    if host := next((target for target in linux if target.libc == "gnu" and target.cpu == platform.machine()), None):
        build = shutil.copytree(content / "tool" / runtime_of(host), scratch / "trilha")
    else:
        build = ROOT / "build"
        run("make", "-C", ROOT, "build", "BUILD=build")
    say("packing the NuGet packages")
    run(ROOT / "bindings/dotnet/scripts/pack", build, output, content)
