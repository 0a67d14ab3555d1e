"""Links the self-contained C library, for a host that has no OpenSSL to offer or has another one.

OpenSSL, libpq, libcurl and SQLite are linked in, and their symbols are local. The host's copies cannot replace them, nor they the host's.
On macOS their symbols are visible, but each reference there names its library, which has the same effect. libcurl is the system's."""
import pathlib
import re
import shutil

from .toolchain import ROOT, Target, programs, run, write_if_changed

LINKED_IN = {"pq": "src/store/postgres/late_pq.h", "curl": "src/net/fetch/late_curl.h"}
BESIDE = ("idn2", "pcre2", "fyaml", "zstd")


def exports() -> list[str]:
    """Without the functions that take or return a connection: one copy of libpq or SQLite cannot use another's."""
    headers = "".join(path.read_text() for path in (ROOT / "include/trilha").rglob("*.h"))
    left_out = {name for declaration in re.findall(r"(?m)^TRILHA_API [^;]+;", headers)
                if re.search(r"struct (pg_conn|sqlite3) \*|void \*connection", declaration) for name in re.findall(r"(trilha_\w+)\(", declaration)}
    return [name for name in (ROOT / "src/api/lib/exports.txt").read_text().split() if name not in left_out]


def linked_functions(linked: list[str]) -> str:
    """The C source that replaces trilha_late_linked() of src/foundation/late."""
    names = [name for library in linked for name in re.findall(r"\bF\((\w+)\)", (ROOT / LINKED_IN[library]).read_text())]
    return "\n".join(["#include <string.h>", *(f"void {name}(void);" for name in names), "void *trilha_late_linked(const char *name) {",
                      *(f'  if (strcmp(name, "{name}") == 0) return (void *){name};' for name in names), "  return NULL;", "}", ""])


def stage(target: Target, prefix: pathlib.Path, built: pathlib.Path, folder: pathlib.Path) -> None:
    """Fills `folder` with lib/ and include/. `built` is Trilha's build folder, and `prefix` holds its libraries."""
    table, script, lib = target.home / "linked.c", target.home / "libtrilha.map", folder / "lib"
    linked = ["pq"] if target.mac else list(LINKED_IN)
    write_if_changed(table, linked_functions(linked))
    write_if_changed(script, f"{{ global: {''.join(f'{name}; ' for name in exports())}local: *; }};\n")
    shutil.copytree(ROOT / "include/trilha", folder / "include/trilha", ignore=shutil.ignore_patterns("meson.build", "private"))
    lib.mkdir()
    for name in BESIDE:
        shutil.copy(prefix / "lib" / target.library(name), lib)
    archives = [*(prefix / f"lib/private-{name}.a" for name in (*linked, "ssl", "crypto")), prefix / "lib/libsqlite.a", prefix / "lib/libutf8proc.a"]
    if target.mac:
        file, options = "libtrilha.dylib", ["-install_name,@rpath/libtrilha.dylib", "-rpath,@loader_path", "-dead_strip"]
    else:
        file, options = "libtrilha.so", ["-soname,libtrilha.so", "-rpath,$ORIGIN", "-z,nodelete", "-z,defs", "-Bsymbolic", "--gc-sections",
                                         f"--version-script={script}"]
    run(programs(target)["CC"], "-shared", "-s", "-O2", "-fPIC", "-o", lib / file, table,
        "-Wl,--whole-archive", built / "src/api/lib/libtrilha.a", "-Wl,--no-whole-archive", *archives, f"-L{lib}", "-ltrilha-idn2",
        *(f"-Wl,{option}" for option in options))
