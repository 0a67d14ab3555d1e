# tidy: which C files each system builds, and that only the module os asks which system it is.
import re
from collections.abc import Iterator

from .source import Tree

ONLY_WINDOWS = re.compile(r"(src/foundation/os/windows/|tests/windows/|bindings/node/native/host_windows|tools/dist_steps/windows|"
                          r"src/.*(/windows|unsupported)\.c$)")
NOT_WINDOWS = re.compile(r"src/(foundation/os/(?!portable\.c)|foundation/base/child\.c|net/http/|program/(serve|console)/|store/sqlite/vfs/)")
WINDOWS_WORDS = re.compile(r"\b(_?WIN(32|64)|__MINGW(32|64)__|_MSC_VER)\b|<(windows|winsock2|ws2tcpip)\.h>")


def is_built_for(path: str, system: str) -> bool:
    """For a path from the root, and "windows" or "unix". The meson.build files make the same choice."""
    if ONLY_WINDOWS.match(path):
        return system == "windows"
    return system != "windows" or (path.startswith(("src/", "bindings/node/native/")) and not NOT_WINDOWS.match(path))


def what_differs_on_windows_comes_through_os(tree: Tree) -> Iterator[tuple[str, int, str]]:
    for source in tree.c_files("src/", "include/"):
        if not source.path.startswith("src/foundation/os/"):
            for number, line in enumerate(source.lines, 1):
                if match := WINDOWS_WORDS.search(line):
                    yield source.path, number, f"'{match.group(0)}': use os/os.h, or let meson.build select a file"


RULES = [what_differs_on_windows_comes_through_os]
