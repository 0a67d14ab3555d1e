"""test_carried.py PROGRAM: after tools/carry-libraries, the program loads nothing from the system but its C library."""
import functools
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

from support import tap

ROOT = pathlib.Path(__file__).resolve().parents[3]
SCRATCH = tempfile.TemporaryDirectory(prefix="João Silva ")


def carry(name, **variables):
    """Returns the folder and the warnings."""
    folder = pathlib.Path(SCRATCH.name, name).resolve()
    return folder, subprocess.run([ROOT / "tools/carry-libraries", folder, sys.argv[1]], env=os.environ | variables, stderr=subprocess.PIPE, text=True,
                                  check=True).stderr


@functools.cache
def carried():
    return carry("first")[0]


def check_uses_its_own_libraries(folder):
    store = os.environ.get("TRILHA_TEST_POSTGRES_URL") or tap.skip("no PostgreSQL server")
    (folder / "trilha.yaml").write_text(f"store: {store}\n")
    done = subprocess.run([folder / "trilha", "outbox", "lanes", "--schema", "never_installed"], cwd=folder,
                          env={"LD_DEBUG": "files"}, capture_output=True, encoding="utf-8", check=False)
    assert "outbox install" in done.stderr, done.stderr[-2000:]  # the server has answered
    loaded = {path.name.split(".so")[0]: path.parent for path in map(pathlib.Path, re.findall("calling init: (.+)", done.stderr))}
    assert all(loaded[f"libtrilha-{name}"] == folder for name in ("utf8proc", "sqlite3", "fyaml", "pq", "ssl")), loaded
    assert not [name for name in loaded if not re.fullmatch("libtrilha-.*|ld-.*|libc|libm|libresolv|libnss_.*", name)], loaded


def test_a_moved_folder_uses_its_own_libraries_also_for_those_loaded_on_first_use():
    check_uses_its_own_libraries(shutil.copytree(carried(), carried().with_name("moved")))


def test_every_file_loads_after_strip():
    for stripper in (["strip"], ["strip", "--strip-unneeded", "--remove-section=.comment", "--remove-section=.note"]):
        folder = shutil.copytree(carried(), carried().with_name(f"stripped {len(stripper)}"))
        libraries = list(folder.glob("*.so*"))
        subprocess.run([*stripper, folder / "trilha", *libraries], check=True)
        subprocess.run([sys.executable, "-c", "import ctypes, sys; [ctypes.CDLL(path) for path in sys.argv[1:]]", *libraries], check=True)
        check_uses_its_own_libraries(folder)


def test_the_notices_have_each_librarys_source_and_the_text_of_its_licence():
    shutil.which("dpkg-query") or tap.skip("no dpkg")
    notices = (carried() / "THIRD-PARTY-NOTICES.txt").read_text("utf-8")
    with_source = " ".join(re.findall(r"(?m)^Libraries: (.+)\nSource package: \S+=\S+$", notices)).split()
    assert sorted(with_source) == sorted(path.name.replace("libtrilha-", "lib") for path in carried().glob("*.so*"))
    assert "Preact" in notices
    for licence in ("Apache-2.0", "LGPL-2.1", "LGPL-3", "GPL-3"):
        assert notices.count(pathlib.Path("/usr/share/common-licenses", licence).read_text()) == 1, licence


def test_a_pack_names_the_libraries_that_have_pending_updates():
    shutil.which("apt-get") or tap.skip("no apt")
    apt = pathlib.Path(SCRATCH.name, "apt")
    (apt / "lists/partial").mkdir(parents=True)
    (apt / "sources.list").write_text("")
    (apt / "apt.conf").write_text("".join(f'Dir::{name} "{value}";\n' for name, value in {
        "Etc::SourceList": apt / "sources.list", "Etc::SourceParts": "-", "Etc::Parts": "-", "State::Lists": apt / "lists", "Cache": apt}.items()))
    assert "apt has no indexes" in carry("without indexes", APT_CONFIG=str(apt / "apt.conf"))[1]

    architecture = subprocess.run(["dpkg", "--print-architecture"], capture_output=True, text=True, check=True).stdout.strip()
    with tempfile.TemporaryDirectory() as archive:
        pathlib.Path(archive, "Packages").write_text("".join(
            f"Package: {name}\nVersion: {version}\nArchitecture: {architecture}\nFilename: {name}.deb\nSize: 1\n\n"
            for name, version in (("libpq5", "99.1"), ("libsqlite3-0", "1.0"), ("bash", "99.1"))))
        (apt / "sources.list").write_text(f"deb [trusted=yes] file:{archive} ./\n")
        subprocess.run(["apt-get", "update"], env=os.environ | {"APT_CONFIG": str(apt / "apt.conf")}, capture_output=True, check=True)
        warnings = carry("outdated", APT_CONFIG=str(apt / "apt.conf"))[1]
    assert re.fullmatch(r"warning: .*pending updates.*\n  libpq5 \S+ -> 99.1\n", warnings), warnings


tap.run(globals())
