"""Publishes a release. Each step skips what is already there, and refuses to complete a version that another build began."""
import base64
import hashlib
import os
import re
import shutil
import subprocess
import tempfile
from collections.abc import Callable
from pathlib import Path

from . import files, readme, settings, version
from .commands import ROOT, ReleaseError, attempt, output_of, run, say


def require_same(published: str, ours: str, where: str | Path) -> None:
    if published.strip() != ours.strip():
        raise ReleaseError(f"{where} has this version from another build: publish that build's files, or release a new version")


def draft_in_folder(paths: list[Path], sums: str, folder: Path) -> Callable[[], object]:
    """Returns what makes the draft public."""
    if (folder / files.SUMS).exists():
        require_same((folder / files.SUMS).read_text(encoding="utf-8"), sums, folder)
        return lambda: None
    draft = folder.with_name(f".{folder.name}.draft")
    draft.mkdir(parents=True, exist_ok=True)
    for path in paths:
        shutil.copyfile(path, draft / path.name)
    return lambda: draft.replace(folder)


def draft_on_github(paths: list[Path], sums: str, tag: str) -> Callable[[], object]:
    """Returns what makes the draft public."""
    repository = os.environ["RELEASE_REPOSITORY"]
    release = (tag, "--repo", repository)
    draft = attempt("gh", "release", "view", *release, "--json", "isDraft", "--jq", ".isDraft")
    if "release not found" in draft.stderr:
        run("gh", "release", "create", *release, "--draft", "--verify-tag", "--title", tag, "--notes", readme.with_working_links(version.notes(), ROOT))
    elif output_of(draft) == "false":
        require_same(run("gh", "release", "download", *release, "--pattern", files.SUMS, "--output", "-"), sums, repository)
        return lambda: None
    run("gh", "release", "upload", *release, "--clobber", *paths)
    return lambda: run("gh", "release", "edit", *release, "--draft=false")


def npm(*words: str | Path) -> subprocess.CompletedProcess[str]:
    """In a workflow, npm first tries trusted publishing by itself, and then any token."""
    registry = os.environ["RELEASE_NPM_REGISTRY"].rstrip("/") + "/"
    token = f"{registry.partition(':')[2]}:_authToken=${{RELEASE_NPM_TOKEN}}\n"  # npm expands the variable, so the token is in no file
    with tempfile.TemporaryDirectory() as scratch:
        Path(scratch, "npmrc").write_text(token if os.environ.get("RELEASE_NPM_TOKEN") else "", encoding="utf-8")
        return attempt("npm", "--registry", registry, "--userconfig", f"{scratch}/npmrc", "--cache", scratch, "--no-update-notifier", *words)


def is_on_npm(tarball: Path, release: str) -> bool:
    found = npm("view", f"trilha@{release}", "dist.integrity")
    if "E404" in found.stderr or not (integrity := output_of(found)):
        return False
    require_same(integrity, "sha512-" + base64.b64encode(hashlib.sha512(tarball.read_bytes()).digest()).decode(), os.environ["RELEASE_NPM_REGISTRY"])
    return True


def to_npm(tarball: Path) -> None:
    done = npm("publish", tarball, "--access", "public", "--loglevel", "verbose")  # only at that level does it say why trusted publishing failed
    if done.returncode == 0:
        return
    lines = re.findall(r"(?m)^npm (?:verbose oidc|error|ERR!) .*", done.stderr) or [done.stderr[-4000:]]
    if re.search(r"code (ENEEDAUTH|EOTP|E40[134])\b", done.stderr):
        lines.append("The release is still a draft. Trusted publishing needs npm 11.5.1, and a trusted publisher that allows `npm publish` from release.yml.\n"
                     "A new one expires unless it publishes within two days: then delete it, and add it again.\n"
                     "Trusted publishing cannot create a package: tools/release_steps/README.md says how to publish the first version by hand.")
    raise ReleaseError("\n".join(["npm failed:", *lines]))


def publish(dist: Path, archives: Path | None) -> None:
    settings.check_before_publishing()
    dist, release = dist.resolve(), version.current()
    paths = files.checked(dist, release)
    sums, dotnet = (dist / files.SUMS).read_text(encoding="utf-8"), Path(run("tools/install-dotnet"), "dotnet")
    on_npm = is_on_npm(dist / files.NPM, release)
    # The packages contain libraries whose sources must be available, so those are uploaded first. They stay a draft while npm can still refuse.
    # Their checksums also identify the build for NuGet, whose server signs a package and so changes its bytes.
    say("uploading the archives")
    make_public = draft_in_folder(paths, sums, archives / f"v{release}") if archives else draft_on_github(paths, sums, f"v{release}")
    if not on_npm:
        say("publishing the npm package")
        to_npm(dist / files.NPM)
    say("publishing the archives")
    make_public()
    for package in files.NUGET:
        say(f"publishing {package}")
        run(dotnet, "nuget", "push", dist / f"{package}.{release}.nupkg", "--skip-duplicate",
            "--source", os.environ["RELEASE_NUGET_SOURCE"], "--api-key", os.environ["RELEASE_NUGET_KEY"])
    say(f"{release} is published")
