"""What can be checked of the files for macOS without a Mac: that its loader would find every library and symbol."""
import pathlib
import re
import shutil
import tempfile

from roots import ROOT, run

SYSTEM = "/usr/lib/libSystem.B.dylib"
IMPORTS = {line for line in pathlib.Path(__file__).with_name("macos-imports.txt").read_text().splitlines() if not line.startswith("#")}


def unpack(dist, target, stack):
    folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
    run("tar", "-xf", dist / "trilha-node.tgz", "--strip-components=3", "-C", folder, f"package/prebuilds/{target}")
    run("tar", "-xf", next(dist.glob(f"libtrilha-*-{target}.tar.gz")), "--strip-components=2", "-C", folder, "libtrilha/lib")
    return {path.name: path for path in folder.iterdir() if path.suffix != ".txt"}


def imports(path):
    """Triples of "weak " or "", the symbol, and its library. Without a library, any file of the process may have it."""
    return re.findall(r"\(undefined\) (weak )?external _?(\S+)(?: \(from (\S+)\))?", run("llvm-nm", "-m", "-u", path))


def exports(path):
    return set(re.findall(r"^0x\S+\s+_(\S+)", run("llvm-objdump", "--macho", "--exports-trie", path), re.MULTILINE))


def each_file_finds_its_libraries_beside_it(files):
    for name, path in files.items():
        commands = run("llvm-objdump", "--macho", "--private-headers", path)
        needed = set(re.findall(r"LC_LOAD_DYLIB\n.*\n\s+name (\S+)", commands)) - {SYSTEM}
        assert needed <= {f"@rpath/{other}" for other in files}, (name, needed)
        assert set(re.findall(r"LC_RPATH\n.*\n\s+path (\S+)", commands)) == ({"@loader_path"} if needed else set()), name
        assert "minos 13.5" in commands and ("LC_CODE_SIGNATURE" in commands or "X86_64" in commands), name
        assert name == "trilha" or "@rpath/libtrilha-openssl.dylib" not in needed, name
    assert exports(files["trilha.node"]) - {"__dso_handle", "_mh_dylib_header"} == {"napi_register_module_v1", "node_api_module_get_api_version_v1"}


def the_system_is_asked_only_for_what_the_list_has(files):
    """A weak import is a function that macOS 13.5 lacks. Called there, it would crash."""
    for name, path in files.items():
        assert imports(path) and not [symbol for weak, symbol, _ in imports(path) if weak], name
    own = {symbol.partition("$")[0] for name in ("trilha", "trilha.node", "libtrilha-core.dylib")
           for _, symbol, library in imports(files[name]) if library == "libSystem"}
    assert len(own) > 100 and own <= IMPORTS, sorted(own - IMPORTS)


def what_no_library_has_comes_from_node_or_openssl(files):
    node = shutil.which("node")
    of_node = {line.split()[-1].partition("@")[0] for path in (node, *re.findall(r"=> (/\S+)", run("ldd", node)))
               for line in run("nm", "--dynamic", "--defined-only", path).splitlines()}
    of_openssl = exports(files["libtrilha-openssl.dylib"]) & of_node
    for name, path in files.items():
        unbound = {symbol for _, symbol, library in imports(path) if not library} - of_openssl
        assert not {symbol for symbol in unbound if not (name == "trilha.node" and symbol.startswith(("napi_", "uv_")) and symbol in of_node)}, (name, unbound)


def libtrilha_has_the_api_and_libpq_and_needs_nothing_from_its_host(files):
    library = files["libtrilha.dylib"]
    assert {source for _, _, source in imports(library)} == {"libSystem", "libtrilha-idn2"}
    assert exports(library) >= {*(ROOT / "src/api/lib/exports.txt").read_text().split(), "PQconnectPoll"}
    # Each reference names its library, and no definition gives way to the host's.
    header = run("llvm-objdump", "--macho", "--private-header", library)
    assert "TWOLEVEL" in header and "BINDS_TO_WEAK" not in header, header


CHECKS = (each_file_finds_its_libraries_beside_it, the_system_is_asked_only_for_what_the_list_has, what_no_library_has_comes_from_node_or_openssl,
          libtrilha_has_the_api_and_libpq_and_needs_nothing_from_its_host)
