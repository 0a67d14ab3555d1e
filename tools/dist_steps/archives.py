"""The files that building a target writes, and that packing reads, possibly on another machine."""
import functools
import pathlib
import re
import shutil
import tempfile
import zipfile

from . import windows
from .sources import SOURCES, licence_text
from .toolchain import ROOT, Target, run, zig_paths

NOTICES = "THIRD-PARTY-NOTICES.txt"
VERSION: str = re.findall(r"\bversion : '(.+?)'", (ROOT / "meson.build").read_text())[0]


@functools.cache
def notices() -> str:
    _, zig_lib = zig_paths()
    parts = ["Trilha's files contain the software below; tools/dist_steps in its sources shows how each is built. A library under the LGPL is a file of its\n"
             "own, libtrilha-NAME.so, .dylib or .dll, which you may replace. Each source is a file of Debian's archive, and is in trilha-VERSION-sources.tar.\n"
             "The builds for macOS have no libcurl, GMP, Nettle or GnuTLS. That for Windows has no Zstandard, libmicrohttpd, GMP, Nettle or GnuTLS.",
             *(f"{source.title} {source.pin.version}\nLicence: {source.licence}\n"
               + "".join(f"Source: {origin}\nSHA-256: {sha256}\n" for origin, sha256 in source.pin.files.items()) + f"\n{licence_text(source)}"
               for source in SOURCES.values()),
             f"Preact, in the console\n\n{(ROOT / 'console/src/vendor/NOTICE').read_text()}",
             f"The runtime of Zig's compiler\n\n{(zig_lib.parent / 'LICENSE').read_text()}",
             f"The start-up code of musl, in the builds for it\n\n{(zig_lib / 'libc/musl/COPYRIGHT').read_text()}",
             f"The runtime of MinGW-w64, in the build for Windows\n\n{windows.runtime_licences(zig_lib)}"]
    return f"\n\n{'=' * 79}\n".join(parts) + "\n"


def write(folder: pathlib.Path, archive: pathlib.Path) -> None:
    """Adds the notices and any licence to the folder, and archives it."""
    (folder / NOTICES).write_text(notices())
    for licence in ROOT.glob("LICENSE*"):
        shutil.copy(licence, folder)
    if archive.suffix == ".zip":
        with zipfile.ZipFile(archive, "w", zipfile.ZIP_DEFLATED) as packed:
            for path in sorted(folder.iterdir()):
                packed.write(path, f"{folder.name}/{path.name}")
        return
    run("tar", "-C", folder.parent, "--sort=name", "--owner=0", "--group=0", "--numeric-owner", "-czf", archive, folder.name)


def unpack(archive: pathlib.Path, member: str, folder: pathlib.Path) -> None:
    with tempfile.TemporaryDirectory() as scratch:
        if archive.suffix == ".zip":
            shutil.unpack_archive(archive, scratch)
        else:
            run("tar", "-x", "--no-same-owner", "-f", archive, "-C", scratch)
        shutil.copytree(pathlib.Path(scratch, member), folder)


class Archives:
    """On Windows the program's archive also holds the C library."""

    def __init__(self, output: pathlib.Path, target: Target) -> None:
        self.program = output / f"trilha-{VERSION}-{target.name}.{'zip' if target.windows else 'tar.gz'}"
        self.library = output / f"libtrilha-{VERSION}-{target.name}.tar.gz"
        self.addon = output / f"addons/{target.name}.node"
        self.files = [self.program, self.addon, *([] if target.windows else [self.library])]

    def unpack_program(self, folder: pathlib.Path) -> None:
        unpack(self.program, "trilha", folder)

    def unpack_library(self, folder: pathlib.Path) -> None:
        unpack(self.library, "libtrilha/lib", folder)
