# tools: a pin follows the newest release in Debian's index, and Debian's patches reach the source.
import gzip
import pathlib
import runpy
import sys
import tarfile
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / "tests/support"), str(ROOT / "tools")]
import tap
from dist_steps import sources

newest = runpy.run_path(ROOT / "tools/dist-pins")["newest"]


def index(*versions):
    return "\n".join(f"Package: x\nVersion: {version}\nChecksums-Sha256:\n {'d' * 64} 1 x.debian.tar.xz\n {'a' * 64} 1 x.orig.tar.gz\n"
                     f" {'b' * 64} 1 x.orig.tar.gz.asc\nDirectory: pool/main/x\n" for version in versions)


def test_the_newest_release_is_chosen_and_a_stable_fix_brings_its_patches():
    original = {"main/x/x.orig.tar.gz": "a" * 64}
    assert newest(sources.SOURCES["curl"], index("8.9.0-1", "1:8.10.0+dfsg-2", "8.11.0~rc1-1")) == sources.Pin("8.10.0", original)
    fixed = newest(sources.SOURCES["idn2"], index("2.3.3-1+deb12u1", "2.3.3-1"))
    assert (fixed.version, list(fixed.files)) == ("2.3.3-1+deb12u1", [*original, "main/x/x.debian.tar.xz"])


def test_both_formats_of_patches_are_applied():
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        (folder / "fix.patch").write_text("--- a/code.c\n+++ b/code.c\n@@ -1 +1 @@\n-unsafe\n+safe\n")
        (folder / "series").write_text("# absent.patch\n\nfix.patch\n")
        (folder / "x.diff.gz").write_bytes(gzip.compress((folder / "fix.patch").read_bytes()))
        with tarfile.open(folder / "x.debian.tar.gz", "w:gz") as archive:
            for file in ("fix.patch", "series"):
                archive.add(folder / file, f"debian/patches/{file}")
        for patches in ("x.diff.gz", "x.debian.tar.gz"):
            (folder / "code.c").write_text("unsafe\n")
            sources.apply_patches(folder / patches, folder)
            assert (folder / "code.c").read_text() == "safe\n"


tap.run(globals())
