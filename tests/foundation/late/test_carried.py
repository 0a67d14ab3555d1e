"""test_carried.py PROGRAM: after tools/carry-libraries, the program loads nothing from the system but its C library."""
import os
import pathlib
import re
import subprocess
import sys
import tempfile

from support import tap

ROOT = pathlib.Path(__file__).resolve().parents[3]


def test_a_moved_folder_uses_its_own_libraries_also_for_those_loaded_on_first_use():
    with tempfile.TemporaryDirectory(prefix="João Silva ") as scratch:
        subprocess.run([ROOT / "tools/carry-libraries", f"{scratch}/first", sys.argv[1]], check=True)
        folder = pathlib.Path(scratch, "first").rename(f"{scratch}/moved").resolve()
        store = os.environ.get("TRILHA_TEST_POSTGRES_URL") or tap.skip("no PostgreSQL server")
        (folder / "trilha.yaml").write_text(f"store: {store}\n")
        done = subprocess.run([folder / "trilha", "outbox", "lanes", "--schema", "never_installed"], cwd=folder,
                              env={"LD_DEBUG": "files"}, capture_output=True, encoding="utf-8", check=False)
        assert "outbox install" in done.stderr, done.stderr[-2000:]  # the server has answered
        loaded = {path.name.split(".so")[0]: path.parent for path in map(pathlib.Path, re.findall("calling init: (.+)", done.stderr))}
        assert all(loaded[f"libtrilha-{name}"] == folder for name in ("utf8proc", "sqlite3", "fyaml", "pq", "ssl")), loaded
        assert not [name for name in loaded if not re.fullmatch("libtrilha-.*|ld-.*|libc|libm|libresolv|libnss_.*", name)], loaded
        assert "libpq.so.5" in (folder / "THIRD-PARTY-NOTICES.txt").read_text("utf-8")


tap.run(globals())
