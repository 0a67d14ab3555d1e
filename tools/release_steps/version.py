"""The version, in every file that repeats it."""
import datetime
import re

from .commands import ROOT, ReleaseError

RELEASES = ROOT / "tests/release/releases.txt"
NUMBER = r"(?:0|[1-9]\d*)(?:\.(?:0|[1-9]\d*)){2}"
# What precedes the version in each file.
PREFIXES = {
    "meson.build": r"^  version : '",
    "include/trilha/version.h": r'^#define TRILHA_VERSION "',
    "docs/openapi.yaml": r"^  version: ",
    "bindings/node/package.json": r'^  "version": "',
    "bindings/node/package-lock.json": r'"name": "trilha",\s+"version": "',
    "CHANGELOG.md": r"\A(?s:.*?)^## ",
}


def read(name: str) -> str:
    return (ROOT / name).read_text(encoding="utf-8")


def replace(name: str, pattern: str, replacement: str) -> None:
    text, count = re.subn(pattern, replacement, read(name), flags=re.M)
    if not count:
        raise ReleaseError(f"nothing in {name} matches {pattern}: correct that file, or the pattern in tools/release_steps")
    (ROOT / name).write_text(text, encoding="utf-8")


def current() -> str:
    found = {name: re.findall(f"{prefix}({NUMBER})", read(name), re.M) for name, prefix in PREFIXES.items()}
    version: str = found["meson.build"][0]
    if others := [name for name, versions in found.items() if set(versions) != {version}]:
        raise ReleaseError(f"meson.build has the version {version}, unlike {', '.join(others)}: run tools/release renumber {version}")
    return version


def require_later(new: str, old: str) -> None:
    if not re.fullmatch(NUMBER, new) or [*map(int, new.split("."))] <= [*map(int, old.split("."))]:
        raise ReleaseError(f"'{new}' is not a version after {old}: give a higher MAJOR.MINOR.PATCH")


def is_dated() -> bool:
    return bool(re.match(r"\S+ - \d{4}-\d\d-\d\d\n", read("CHANGELOG.md").split("\n## ")[1]))


def require_unreleased() -> None:
    if is_dated():
        raise ReleaseError("the newest version in CHANGELOG.md is released: check out the main branch")


def renumber(new: str) -> None:
    require_unreleased()
    require_later(new, RELEASES.read_text(encoding="utf-8").split()[-2])
    for name, prefix in PREFIXES.items():
        replace(name, f"({prefix}){NUMBER}", rf"\g<1>{new}")


def date() -> None:
    replace("CHANGELOG.md", r"^(## \S+) - unreleased$", rf"\1 - {datetime.datetime.now(datetime.UTC).date()}")


def begin(new: str) -> None:
    replace("CHANGELOG.md", PREFIXES["CHANGELOG.md"], rf"\g<0>{new} - unreleased\n\n### Upgrade steps\n\n### Added\n\n### Changed\n\n### Fixed\n\n## ")
    renumber(new)


def notes() -> str:
    return read("CHANGELOG.md").split("\n## ")[1].partition("\n")[2].strip()
