"""What this system's package manager knows of the libraries that tools/carry-libraries copies: licences, sources and pending updates."""
import dataclasses
import os
import pathlib
import re
import shutil
import subprocess
from collections.abc import Iterator

from .toolchain import ROOT

COMMON_LICENCES = pathlib.Path("/usr/share/common-licenses")
# A copyright file often only names one of these. The third version of the LGPL is a supplement to the GPL.
INCLUDED_LICENCES = {"LGPL": "GPL-3", "LGPL-3": "GPL-3"}


@dataclasses.dataclass(frozen=True)
class Package:
    name: str
    version: str
    source: str
    libraries: list[str]

    @property
    def copyright(self) -> str:
        """Empty where an image leaves out /usr/share/doc."""
        path = pathlib.Path("/usr/share/doc", self.name.partition(":")[0], "copyright")
        return path.read_text("utf-8", "replace") if path.exists() else ""


def ask(*words: str) -> str:
    if not shutil.which(words[0]):
        return ""
    return subprocess.run(words, capture_output=True, text=True, errors="replace", check=False, env=os.environ | {"LC_ALL": "C"}).stdout


def owners(libraries: dict[str, pathlib.Path]) -> tuple[list[Package], list[str]]:
    """Returns the packages of these libraries, and the libraries that are in none."""
    names = {str(file.resolve()).removeprefix(usr): name for name, file in libraries.items() for usr in ("", "/usr")}  # some packages name /lib
    owned: dict[str, set[str]] = {}
    for package, path in re.findall(r"(?m)^(\S+): (/.*)", ask("dpkg-query", "--search", *names)):
        owned.setdefault(package, set()).add(names[path])
    packages = []
    for package, files in sorted(owned.items()):
        version, source = ask("dpkg-query", "--show", "--showformat=${Version} ${source:Package}=${source:Version}", package).split()
        packages.append(Package(package, version, source, sorted(files)))
    return packages, sorted(set(libraries).difference(*owned.values()))


def common_licences(copyrights: str) -> list[pathlib.Path]:
    names = {name.rstrip(".") for name in re.findall(r"common-licenses/([\w.-]+)", copyrights)}
    names |= {INCLUDED_LICENCES[name] for name in names & INCLUDED_LICENCES.keys()}
    return sorted({(COMMON_LICENCES / name).resolve() for name in names if (COMMON_LICENCES / name).is_file()})


def notices(packages: list[Package], unowned: list[str]) -> str:
    system = re.search(r'(?m)^PRETTY_NAME="?([^"\n]+)', pathlib.Path("/etc/os-release").read_text() if os.path.exists("/etc/os-release") else "")
    parts = [f"This package has copies of libraries from {system[1] if system else 'the system that built it'}, under the names libtrilha-*.\n"
             "Only their names and search paths are changed, and you may replace each file. On that system, `apt-get source NAME=VERSION` gets\n"
             "a source package. A version that has been replaced is in the distribution's snapshot archive.\n"
             f"The licences that the entries name as files of {COMMON_LICENCES} are at the end."]
    parts += [f"{package.name} {package.version}\nLibraries: {' '.join(package.libraries)}\nSource package: {package.source}\n\n"
              f"{package.copyright or 'The source package has the licence.'}" for package in packages]
    if unowned:
        parts.append(f"Libraries: {' '.join(unowned)}\n\nThe licences and sources of these are unknown to the script that copied them.")
    parts.append(f"Preact, in the console\n\n{(ROOT / 'console/src/vendor/NOTICE').read_text('utf-8')}")
    parts += [f"{path}\n\n{path.read_text('utf-8', 'replace')}" for path in common_licences("\n".join(package.copyright for package in packages))]
    return f"\n\n{'=' * 79}\n".join(parts) + "\n"


def pending_updates(packages: list[Package]) -> list[str]:
    """By apt's indexes as they are: refreshing them needs root."""
    policy = ask("apt-cache", "policy", *(package.name for package in packages))
    return [f"{name} {installed} -> {candidate}" for name, installed, candidate in re.findall(r"(?m)^(\S+):\n +Installed: (\S+)\n +Candidate: (\S+)", policy)
            if candidate not in (installed, "(none)")]


def warnings(packages: list[Package], unowned: list[str]) -> Iterator[str]:
    if unlicensed := sorted([*unowned, *(name for package in packages if not package.copyright for name in package.libraries)]):
        yield (f"dpkg has no licence text for {' '.join(unlicensed)}. "
               "Before you give this package to others, add their licences and sources, or build it with `make dist`.")
    if not packages:
        return
    if not ask("apt-get", "indextargets", "--format", "$(FILENAME)", "Created-By: Packages").strip():
        yield "apt has no indexes, so pending updates of the carried libraries are unknown. Run `apt-get update`, and pack again."
    elif pending := pending_updates(packages):
        yield "\n  ".join(["this package carries libraries that have pending updates. A server's updates will not reach them. "
                           "Run `apt-get upgrade` here, and pack again:", *pending])
