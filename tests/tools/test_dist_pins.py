# tools: a pin follows the newest release in Debian's index, Debian's patches reach the source, and a source outlives its mirror.
import contextlib
import gzip
import hashlib
import json
import pathlib
import runpy
import shutil
import sys
import tarfile
import tempfile
from collections.abc import Callable, Iterator
from unittest import mock

from dist_steps import debian, sources, user_cache
from support import tap

ROOT = pathlib.Path(__file__).resolve().parents[2]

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


CURL = sources.SOURCES["curl"]
PLACES = ("security/pool/updates/main/x.orig.tar.gz", "mirror/pool/main/x.orig.tar.gz",
          "snapshots/debian-security/20261231T235959Z/pool/updates/main/x.orig.tar.gz", "makers/x-1.2.tar.gz")


@contextlib.contextmanager
def one_pin() -> Iterator[pathlib.Path]:
    """A folder that holds the cache, and the pinned file at each of PLACES."""
    with tempfile.TemporaryDirectory() as name:
        top = pathlib.Path(name)
        for place in PLACES:
            (top / place).parent.mkdir(parents=True)
            (top / place).write_bytes(b"source")
        files = {"updates/main/x.orig.tar.gz": hashlib.sha256(b"source").hexdigest()}
        (top / "pins.json").write_text(json.dumps({"curl": {"version": "1.2-1+deb13u1", "date": "2026-12-31", "files": files}}))
        with (mock.patch.multiple(sources, PINS=top / "pins.json", SOURCES={"curl": CURL}, SNAPSHOTS=f"file://{top}/snapshots",
                                  RELEASES={"curl": f"file://{top}/makers/x-{{0}}.tar.gz"}),
              mock.patch.object(debian, "mirrors", lambda security: [f"file://{top}/{'security' if security else 'mirror'}"]),
              mock.patch.object(user_cache, "folder", lambda: top), contextlib.redirect_stdout(sys.stderr)):
            yield top


def failure_of(action: Callable[[], object]) -> str:
    try:
        action()
    except SystemExit as failure:
        return str(failure)
    raise AssertionError("it succeeded")


def test_each_fallback_serves_and_no_other_content_is_accepted() -> None:
    with one_pin() as top:
        for place in PLACES:
            [path] = sources.archives(CURL)
            assert path.read_bytes() == b"source"
            for copy in (path, top / place):
                copy.write_bytes(b"other")
        assert failure_of(lambda: sources.archives(CURL)).count("not the pinned SHA-256") == len(PLACES)


def test_the_sources_archive_replaces_every_download() -> None:
    with one_pin() as top:
        sources.write_bundle(top / "good.tar")
        for place in ("sources", *PLACES):
            shutil.rmtree(top / place.partition("/")[0])
        (top / "damaged.tar").write_bytes((top / "good.tar").read_bytes().replace(b"source\0", b"change\0"))
        sources.read_bundle(top / "damaged.tar")
        assert "SOURCES=FILE" in failure_of(lambda: sources.archives(CURL))
        assert "cannot read" in failure_of(lambda: sources.read_bundle(top / "pins.json"))
        shutil.make_archive(str(top / "foreign"), "tar", top / "sources")
        assert "has no pins.json" in failure_of(lambda: sources.read_bundle(top / "foreign.tar"))
        sources.read_bundle(top / "good.tar")
        sources.write_bundle(top / "again.tar")
        assert (top / "again.tar").read_bytes() == (top / "good.tar").read_bytes()


def test_every_pin_has_a_date_for_its_snapshot() -> None:
    assert not [name for name, source in sources.SOURCES.items() if not source.pin.date]


tap.run(globals())
