"""Packs the NuGet packages with the self-contained libtrilha of each Linux target."""
import pathlib
import platform
import shutil
import subprocess

from .toolchain import ROOT, Target, run, say

NOTICES = "THIRD-PARTY-NOTICES.txt"


def pack(targets: list[Target], version: str, scratch: pathlib.Path, output: pathlib.Path) -> None:
    """Takes the libraries from the archives in `output`, and writes the packages beside them."""
    linux = [target for target in targets if not target.mac]
    if not linux:
        return
    if subprocess.run([ROOT / "tools/install-dotnet", "--find"], stdout=subprocess.DEVNULL, check=False).returncode != 0:
        say("the NuGet packages are left out: they need the .NET 10 SDK, which tools/install-dotnet installs")
        return
    content = scratch / "nuget"
    for target in linux:
        run("tar", "-xf", output / f"libtrilha-{version}-{target.name}.tar.gz", "-C", scratch)
        runtime = f"linux{'-musl' if target.libc == 'musl' else ''}-{'x64' if target.cpu == 'x86_64' else 'arm64'}"
        shutil.move(scratch / "libtrilha/lib", content / "runtimes" / runtime / "native")
        shutil.copy(scratch / "libtrilha" / NOTICES, content)
    # The packages embed SQL that the program exports, so one must run on this machine.
    if host := next((target for target in linux if target.libc == "gnu" and target.cpu == platform.machine()), None):
        run("tar", "-xf", output / f"trilha-{version}-{host.name}.tar.gz", "-C", scratch)
    else:
        run("make", "-C", ROOT, "build", "BUILD=build")
    say("packing the NuGet packages")
    run(ROOT / "bindings/dotnet/scripts/pack", scratch / "trilha" if host else ROOT / "build", output, content)
