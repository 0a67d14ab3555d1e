"""Debian's archive, through the mirrors that apt is configured with. Nothing here changes the system's apt."""
import functools
import pathlib
import sys
import tempfile

from . import user_cache
from .toolchain import run


def mirrors(security: bool) -> list[str]:
    found = run("apt-get", "indextargets", "--format", "$(REPO_URI)", f"Label: Debian{'-Security' if security else ''}").split()
    return [url.rstrip("/") for url in dict.fromkeys(found) if url.startswith("http")]


def mirror(security: bool) -> str:
    return (mirrors(security) or sys.exit(f"dist: apt has no mirror of Debian{'-Security' if security else ''} over HTTP; run `apt-get update`"))[0]


def pool_urls(path: str) -> list[str]:
    """The pool of the security archive is updates/main. A point release moves its files to main."""
    security = mirrors(True) if path.startswith("updates/") else []
    return [*(f"{url}/pool/{path}" for url in security), *(f"{url}/pool/{path.removeprefix('updates/')}" for url in mirrors(False))]


@functools.cache
def apt_options(name: str, *lines: str) -> list[str]:
    """Downloads the signed indexes of these lines of a sources.list, and returns the options with which apt reads them."""
    folder = user_cache.folder() / "indexes" / name
    (folder / "lists/partial").mkdir(parents=True, exist_ok=True)
    (folder / "sources.list").write_text("".join(f"{line}\n" for line in lines))
    options = [f"-oDir::Etc::SourceList={folder}/sources.list", "-oDir::Etc::SourceParts=-", f"-oDir::State::Lists={folder}/lists", f"-oDir::Cache={folder}",
               "-oDir::State::status=/dev/null", "-oAcquire::Languages=none"]
    run("apt-get", *options, "--error-on=any", "update")
    return options


def source_index(suite: str, package: str) -> str:
    lines = [f"deb-src {mirror(False)} {suite} main", *([] if suite == "sid" else [f"deb-src {mirror(True)} {suite}-security main"])]
    return run("apt-cache", *apt_options(suite, *lines), "showsrc", "--only-source", package)


def extract(suite: str, architecture: str, packages: list[str], folder: pathlib.Path) -> None:
    """Unpacks the current revision of each binary package into the folder."""
    options = apt_options(f"{suite}-{architecture}", f"deb [arch={architecture}] {mirror(False)} {suite} main")
    with tempfile.TemporaryDirectory() as scratch:
        run("apt-get", *options, f"-oAPT::Architecture={architecture}", "download", *packages, cwd=pathlib.Path(scratch))
        for package in pathlib.Path(scratch).glob("*.deb"):
            run("dpkg-deb", "-x", package, folder)
