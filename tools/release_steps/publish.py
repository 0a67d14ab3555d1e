"""Publishes a release. Each step skips what is already there, and refuses to complete a version that another build began."""
import base64
import hashlib
import os
import shutil
import tempfile
from pathlib import Path

from . import files, readme, settings, version
from .commands import ROOT, ReleaseError, attempt, output_of, run, say


def require_same(published: str, ours: str, where: str | Path) -> None:
    if published.strip() != ours.strip():
        raise ReleaseError(f"{where} has this version from another build: publish that build's files, or release a new version")


def to_folder(paths: list[Path], sums: str, folder: Path) -> None:
    if (folder / files.SUMS).exists():
        require_same((folder / files.SUMS).read_text(encoding="utf-8"), sums, folder)
        return
    folder.mkdir(parents=True, exist_ok=True)
    for path in paths:  # the checksums come last
        Path(shutil.copyfile(path, folder / "unfinished")).replace(folder / path.name)


def to_github(paths: list[Path], sums: str, tag: str) -> None:
    """The release stays a draft until it has every file."""
    repository = os.environ["RELEASE_REPOSITORY"]
    release = (tag, "--repo", repository)
    draft = attempt("gh", "release", "view", *release, "--json", "isDraft", "--jq", ".isDraft")
    if "release not found" in draft.stderr:
        run("gh", "release", "create", *release, "--draft", "--verify-tag", "--title", tag, "--notes", readme.with_working_links(version.notes(), ROOT))
    elif output_of(draft) == "false":
        require_same(run("gh", "release", "download", *release, "--pattern", files.SUMS, "--output", "-"), sums, repository)
        return
    run("gh", "release", "upload", *release, "--clobber", *paths)
    run("gh", "release", "edit", *release, "--draft=false")


def to_npm(tarball: Path, release: str) -> None:
    registry = os.environ["RELEASE_NPM_REGISTRY"].rstrip("/") + "/"
    with tempfile.TemporaryDirectory() as scratch:
        # npm expands the variable, so the token is in no file.
        Path(scratch, "npmrc").write_text(f"{registry.partition(':')[2]}:_authToken=${{RELEASE_NPM_TOKEN}}\n", encoding="utf-8")
        npm = ("npm", "--registry", registry, "--userconfig", f"{scratch}/npmrc", "--cache", scratch, "--no-update-notifier")
        found = attempt(*npm, "view", f"trilha@{release}", "dist.integrity")
        if "E404" not in found.stderr and (integrity := output_of(found)):
            require_same(integrity, "sha512-" + base64.b64encode(hashlib.sha512(tarball.read_bytes()).digest()).decode(), registry)
        else:
            run(*npm, "publish", tarball, "--access", "public")


def publish(dist: Path, archives: Path | None) -> None:
    settings.check()
    dist, release = dist.resolve(), version.current()
    paths = files.checked(dist, release)
    sums, dotnet = (dist / files.SUMS).read_text(encoding="utf-8"), Path(run("tools/install-dotnet"), "dotnet")
    # First, because the packages contain libraries whose sources must be available.
    # Its checksums also identify the build for NuGet, whose server signs a package and so changes its bytes.
    say("publishing the archives")
    if archives:
        to_folder(paths, sums, archives / f"v{release}")
    else:
        to_github(paths, sums, f"v{release}")
    say("publishing the npm package")
    to_npm(dist / files.NPM, release)
    for package in files.NUGET:
        say(f"publishing {package}")
        run(dotnet, "nuget", "push", dist / f"{package}.{release}.nupkg", "--skip-duplicate",
            "--source", os.environ["RELEASE_NUGET_SOURCE"], "--api-key", os.environ["RELEASE_NUGET_KEY"])
    say(f"{release} is published")
