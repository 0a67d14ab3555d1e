"""Builds Trilha itself for a target, on that target's bundled libraries."""
import pathlib
import shlex
import shutil
import tempfile

from . import archives, libraries, libtrilha, windows
from .toolchain import ROOT, TOOLS, Target, programs, run, say, write_if_changed


def program_files(target: Target) -> tuple[str, str]:
    """The program, and the library with the code that it shares with the addon. On Windows that is also the C library."""
    return ("trilha.exe", "libtrilha.dll") if target.windows else ("trilha", target.library("core"))


def compile_trilha(target: Target, prefix: pathlib.Path) -> pathlib.Path:
    """Returns the build folder. The C compiler stands in for C++, which only tests and examples use."""
    folder: pathlib.Path = target.home / "build"
    tools, cross = programs(target), target.home / "cross.ini"
    # Meson asks for thin archives, which zig cannot link, and has files look for libraries in its build folder.
    archiver, compiler = target.home / "bin/ar-for-meson", target.home / "bin/cc-for-meson"
    write_if_changed(archiver, f'#!/bin/sh\nmode=$(printf %s "$1" | tr -d T)\nshift\nexec {shlex.quote(tools["AR"])} "$mode" "$@"\n')
    write_if_changed(compiler, '#!/bin/bash\nwords=()\nfor word; do [[ $word == -Wl,-rpath,?ORIGIN/* ]] || words+=("$word"); done\n'
                               f'exec {shlex.quote(tools["CC"])} "${{words[@]}}"\n')
    for script in (archiver, compiler):
        script.chmod(0o755)
    flags = ["-UNDEBUG", f"-ffile-prefix-map={ROOT}=.", *(["-isystem", f"{prefix}/include"] if target.windows else [])]  # its tests run ninja too
    link = [] if target.windows else ["-s", f"-Wl,-rpath,{'@loader_path' if target.mac else '$ORIGIN'}", f"-L{prefix}/lib", "-ltrilha-idn2"]
    settings = f"""[binaries]
c = '{compiler}'
cpp = '{compiler}'
ar = '{archiver}'
pkg-config = 'pkg-config'
[properties]
needs_exe_wrapper = true
pkg_config_libdir = '{prefix}/lib/pkgconfig'
[built-in options]
c_args = {flags}
c_link_args = {link}
[host_machine]
system = '{target.system}'
cpu_family = '{target.cpu}'
cpu = '{target.cpu}'
endian = 'little'
"""
    if not (folder / "build.ninja").exists() or cross.read_text() != settings:
        shutil.rmtree(folder, ignore_errors=True)
        write_if_changed(cross, settings)
        run(TOOLS / "bin/meson", "setup", folder, ROOT, "--cross-file", cross, "-Dtests=false", "-Ddebug=false", "-Doptimization=2",
            *([] if target.windows else ["-Db_pie=true", "-Dshared_core=true"]))
    say(f"building Trilha for {target.name}")
    run("ninja", "--quiet", "-C", folder, program_files(target)[0], "bindings/node/trilha.node", C_INCLUDE_PATH=str(prefix / "include"))
    for path in prefix.glob("lib/*.dll"):  # so that the programs of this folder run
        shutil.copy(path, folder)
    return folder


def build(target: Target, output: pathlib.Path) -> None:
    """Writes the target's archives and addon."""
    prefix = libraries.build(target, windows.PLAN if target.windows else libraries.unix_plan(target))
    built, results = compile_trilha(target, prefix), archives.Archives(output, target)
    with tempfile.TemporaryDirectory() as scratch:
        program, library = pathlib.Path(scratch, "trilha"), pathlib.Path(scratch, "libtrilha")
        program.mkdir()
        for path in (*(built / name for name in program_files(target)), *(prefix / "lib").glob(target.library("*"))):
            shutil.copy(path, program)
        archives.write(program, results.program)
        if not target.windows:
            libtrilha.stage(target, prefix, built, library)
            archives.write(library, results.library)
    results.addon.parent.mkdir(exist_ok=True)
    shutil.copy(built / "bindings/node/trilha.node", results.addon)
