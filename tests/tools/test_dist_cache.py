# tools: the libraries of `make dist` that one checkout has built serve another, and only for the same inputs.
import contextlib
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

from support import tap

STEPS = pathlib.Path(__file__).parent.parent.parent / "tools/dist_steps"
# The real driver with one recipe that needs no compiler and no download.
BUILD = """
from dist_steps import libraries, sources, toolchain
def zstd(b):
    print("compiled")
    (b.lib / b.file).write_text("VERSION")
    libraries.describe(b.prefix, "libzstd", "1")
libraries.RECIPES = (zstd,)
toolchain.clang_command = lambda target, level: "false"
sources.unpack = lambda source, folder: folder.mkdir(parents=True)
target = toolchain.TARGETS["linux-x64"]
libraries.build(target, libraries.unix_plan(target))
"""


@contextlib.contextmanager
def scratch():
    with tempfile.TemporaryDirectory() as name:
        yield pathlib.Path(name).resolve()


def compiles(checkout, cache, version="1"):
    shutil.copytree(STEPS, checkout / "tools/dist_steps", dirs_exist_ok=True)
    (checkout / "build-tools/dist/lib/python3/site-packages/ziglang").mkdir(parents=True, exist_ok=True)
    (checkout / "build-tools/dist/installed").write_text("zig", encoding="utf-8")
    (checkout / "tools/build.py").write_text(BUILD.replace("VERSION", version), encoding="utf-8")
    said = subprocess.run([sys.executable, "-B", checkout / "tools/build.py"], env={**os.environ, "XDG_CACHE_HOME": str(cache)},
                          stdout=subprocess.PIPE, text=True, check=True).stdout
    prefix = checkout / "build-tools/dist-cache/linux-x64/prefix"
    assert (prefix / "lib/libtrilha-zstd.so").read_text(encoding="utf-8") == version
    assert f"libdir={prefix}/lib\n" in (prefix / "lib/pkgconfig/libzstd.pc").read_text(encoding="utf-8")
    return "compiled" in said.splitlines()


def test_another_checkout_compiles_only_what_has_other_inputs():
    with scratch() as top:
        assert compiles(top / "first", top / "cache")
        assert not compiles(top / "second", top / "cache")
        assert compiles(top / "second", top / "cache", "2")
        assert not compiles(top / "second", top / "cache")
        assert not compiles(top / "first", top / "cache", "2")


def test_libraries_that_nobody_has_used_for_a_month_are_removed():
    with scratch() as top:
        assert compiles(top / "first", top / "cache") and compiles(top / "first", top / "cache", "2")
        for kept in (top / "cache/trilha/dist/libraries").iterdir():
            os.utime(kept, (0, 0))
        assert not compiles(top / "second", top / "cache", "2")
        assert compiles(top / "second", top / "cache", "3")
        assert not compiles(top / "third", top / "cache", "2")
        assert compiles(top / "third", top / "cache")


def test_a_moved_checkout_keeps_its_libraries_and_a_damaged_entry_is_replaced():
    with scratch() as top:
        assert compiles(top / "first", top / "cache")
        [kept] = (top / "cache/trilha/dist/libraries").iterdir()
        for number, content in enumerate((kept.read_bytes()[:-6], b"")):
            kept.write_bytes(content)
            assert compiles(top / f"damaged{number}", top / "cache")
            assert not compiles(top / f"mended{number}", top / "cache")
        assert not compiles((top / "first").rename(top / "moved"), top / "empty")


def test_a_user_without_a_cache_folder_can_build():
    with scratch() as top:
        assert compiles(top / "first", "/dev/null")
        assert not compiles(top / "first", "/dev/null")


tap.run(globals())
