# publication: versions, tags and links, in a scratch repository with the files that tools/release edits.
import contextlib
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from release_steps.version import PREFIXES
from support import tap

ROOT = Path(__file__).resolve().parents[2]

COPIED = (*PREFIXES, ".ignore", ".gitattributes", "tools/release", "tools/*_steps/*.*", "tests/release/releases.txt",
          "bindings/dotnet/src/*/PublicAPI.*", "sql/sqlite/outbox/20261130*")
API = "bindings/dotnet/src/Trilha/PublicAPI"
# The real recording needs a build of the scratch repository.
FREEZE = f"""PYTHONPATH=tools {sys.executable} -B -c 'import sys
from release_steps import freeze
freeze.record = lambda v: freeze.run("sh", "-c", f"mkdir tests/release/{{v}} && sha256sum sql/*/*/2* >tests/release/{{v}}/migrations.sha256")
freeze.freeze(None, *sys.argv[1:])'"""


def shell(command: str, status: int = 0) -> str:
    done = subprocess.run(command, shell=True, env={"PATH": os.environ["PATH"]}, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    assert done.returncode == status, f"{command}\n{done.stdout}"
    return done.stdout.strip()


@contextlib.contextmanager
def repository() -> Iterator[None]:
    """Its unreleased version is 90.9.0."""
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
        for path in (path.relative_to(ROOT) for pattern in COPIED for path in ROOT.glob(pattern)):
            path.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / path, path)
        Path("CHANGELOG.md").write_text("# Changelog\n\n## 0.2.0 - unreleased\n\n- New.\n\n## 0.1.0 - 2026-12-25\n")
        shell(f"tools/release renumber 90.9.0 && echo Trilha.Added >>{API}.Unshipped.txt && echo Trilha.Gone >>{API}.Shipped.txt && "
              f"echo '*REMOVED*Trilha.Gone' >>{API}.Unshipped.txt && git init && git config user.name test && "
              "git config user.email test@localhost && git add . && git commit -m Start")
        yield


def test_a_freeze_tags_the_release_and_begins_the_next_version() -> None:
    with repository():
        shell(FREEZE)
        assert shell("git log --format=%s; git status --porcelain") == "Begin 90.10.0\nRelease 90.9.0\nStart"
        assert set(shell("git grep -lF 90.10.0").split()) == set(PREFIXES)
        assert shell("git grep -lF 90.9.0").split() == ["CHANGELOG.md", "tests/release/releases.txt"]
        assert shell("tail -n 1 tests/release/releases.txt") == "90.9.0 " + shell("git rev-parse v90.9.0^{}")
        assert shell("git grep -l Trilha.Added") == f"{API}.Shipped.txt"
        assert shell("git grep -l Trilha.Gone", 1) == ""
        assert "its tag is v90.10.0" in shell("tools/release check-tag v90.9.0", 1)
        assert "not a version after 90.9.0" in shell("tools/release renumber 90.9.0", 1)
        shell("git checkout v90.9.0 && tools/release check-tag v90.9.0")
        assert "is released" in shell("tools/release freeze", 1)
        assert "does not name this commit" in shell("git commit --allow-empty -m Later && tools/release check-tag v90.9.0", 1)


def test_a_freeze_pins_an_earlier_commit_only_if_it_has_the_same_product() -> None:
    with repository():
        given = shell("git rev-parse HEAD")
        assert "not a commit of this branch" in shell("tools/release freeze --commit unknown", 1)
        shell("echo >>include/trilha/version.h && git commit -am Changed")
        assert "include/trilha/version.h" in shell(f"tools/release freeze --commit {given}", 1)
        shell(f"git revert --no-edit HEAD && {FREEZE} {given[:7]}")
        assert shell("tail -n 1 tests/release/releases.txt") == f"90.9.0 {given}"


def test_a_tag_without_a_freeze_is_refused() -> None:
    with repository():
        output = shell("git tag v90.9.0 && tools/release check-tag v90.9.0", 1)
        assert all(fault in output for fault in ("no date", "90.9.0 is missing", "migrations differ", "lists members")), output
        assert "v90.9.0 exists" in shell("tools/release freeze", 1)
        assert "unlike docs/openapi.yaml" in shell("sed -i s/90.9.0/90.8.0/ docs/openapi.yaml && tools/release check-tag v90.9.0", 1)


def test_a_freeze_that_fails_leaves_the_tree_as_it_was() -> None:
    with repository():
        assert "MAJOR.MINOR.PATCH" in shell("tools/release freeze 91.0", 1)
        assert "commit or stash" in shell("sed -i 's/ - unreleased//' CHANGELOG.md && tools/release freeze", 1)
        assert "nothing in CHANGELOG.md" in shell(f"git commit -am Empty && {FREEZE}", 1)
        assert shell("git log --format=%s; git status --porcelain; git tag") == "Empty\nStart"


def test_a_packed_readme_links_to_the_tag_or_names_the_file() -> None:
    kept = "[a](#b) [c](https://example.invalid/d) `e[0](f)`\n```\ng[0](h)\n```"
    command = "tools/release readme bindings/README.md packed.md && cat packed.md"
    with repository():
        Path("bindings/README.md").write_text(f"{kept}\n[`Use`](../docs/use.md#first)")
        assert shell(command) == f"{kept}\n`Use` (`docs/use.md` in Trilha's sources)"
        assert shell(f"RELEASE_REPOSITORY=https://example.invalid/r {command}") == f"{kept}\n[`Use`](https://example.invalid/r/blob/v90.9.0/docs/use.md#first)"


tap.run(globals())
