"""Checks that a folder holds a whole release."""
import hashlib
import json
import os
import tarfile
import zipfile
from collections.abc import Iterator
from pathlib import Path
from xml.etree import ElementTree

from dist_steps.archives import Archives
from dist_steps.nuget import runtime_of
from dist_steps.toolchain import TARGETS, Target

from .commands import ReleaseError

SUMS, NPM = "SHA256SUMS", "trilha-node.tgz"
NUGET = ("Trilha", "Trilha.Relay", "Trilha.EntityFrameworkCore", "Trilha.AspNetCore", "Trilha.Tool")  # each after its dependencies


def archive_names(release: str) -> list[str]:
    built = [Archives(Path(), target) for target in TARGETS.values()]
    return [f"trilha-{release}-sources.tar", *(path.name for each in built for path in each.files if path != each.addon)]


def native_files(package: str, target: Target) -> list[str]:
    """The ends of their paths."""
    runtime, program = runtime_of(target), "trilha.exe" if target.windows else "trilha"
    return {NPM: [f"prebuilds/{target.name}/trilha.node", f"prebuilds/{target.name}/{program}"],
            "Trilha.Relay": [f"runtimes/{runtime}/native/libtrilha{Path(target.library('core')).suffix}"],
            "Trilha.Tool": [f"{runtime}/{program}"]}.get(package, [])


def package_faults(package: str, members: list[str], metadata: dict[str, str | None], release: str) -> Iterator[str]:
    for target in TARGETS.values():
        if not all(any(member.endswith(end) for member in members) for end in native_files(package, target)):
            yield f"{package} lacks the target {target.name}"
    for name, value in metadata.items():
        if value != (wanted := release if name == "version" else os.environ[f"RELEASE_{name.upper()}"]):
            yield f"{package} has the {name} '{value or ''}' instead of '{wanted}'"


def npm_faults(dist: Path, release: str) -> Iterator[str]:
    with tarfile.open(dist / NPM) as packed:
        file = packed.extractfile("package/package.json")
        members, manifest = packed.getnames(), json.load(file) if file else {}
    if manifest.get("private"):
        yield f"{NPM} is private"
    metadata = {name: manifest.get(name) for name in ("version", "license", "author")} | {"repository": manifest.get("homepage")}
    yield from package_faults(NPM, members, metadata, release)


def nuget_faults(dist: Path, release: str) -> Iterator[str]:
    elements = {"version": "version", "license": "license", "author": "authors", "repository": "projectUrl"}
    for package in NUGET:
        with zipfile.ZipFile(dist / f"{package}.{release}.nupkg") as packed:
            members, manifest = packed.namelist(), ElementTree.fromstring(packed.read(f"{package}.nuspec"))
        yield from package_faults(package, members, {name: manifest.findtext(f".//{{*}}{element}") for name, element in elements.items()}, release)


def folder_faults(dist: Path, release: str, names: list[str]) -> Iterator[str]:
    listed = {name: digest for digest, _, name in (line.partition("  ") for line in (dist / SUMS).read_text(encoding="utf-8").splitlines())}
    for name in sorted(listed.keys() - names):
        yield f"{name} has a build number" if name.endswith(".nupkg") and f".{release}." in name[:-6] else f"{name} is no file of release {release}"
    for name in names:
        if not (dist / name).is_file():
            yield f"{name} is missing"
        elif hashlib.sha256((dist / name).read_bytes()).hexdigest() != listed.get(name):
            yield f"{name} differs from {SUMS}"


def checked(dist: Path, release: str) -> list[Path]:
    names = [*archive_names(release), NPM, *(f"{package}.{release}.nupkg" for package in NUGET)]
    faults = list(folder_faults(dist, release, names)) if (dist / SUMS).exists() else [f"{SUMS} is missing"]
    if faults := faults or [*npm_faults(dist, release), *nuget_faults(dist, release)]:
        raise ReleaseError("\n  ".join([f"{dist} holds no release; run `make dist DIST_FLAGS=--release` with the owner's settings:", *faults]))
    return [dist / name for name in (*names, SUMS)]
