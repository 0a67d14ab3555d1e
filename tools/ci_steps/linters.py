"""The commands that check the format and the style of a set of files."""
import fnmatch
import json
import os
import re
import shlex
from collections.abc import Collection
from pathlib import Path

from . import changes
from .catalogue import BUILD

C_SUFFIXES = (".c", ".h", ".cc")
SCRIPT_SUFFIXES = (".ts", ".mts", ".cts", ".js")
# A change to a linter's settings counts as a change to every file that it checks.
SETTINGS = {
    ".clang-*": C_SUFFIXES,
    "*csharpier*": (".cs",),
    "ruff.toml": (".py", ""),
    "tools/*-check.txt": (".py", ""),
    "tools/conda-workflows.txt": (".yml",),
    ".prettier*": SCRIPT_SUFFIXES,
    "tools/node/*": SCRIPT_SUFFIXES,
    "*tsconfig*": SCRIPT_SUFFIXES,
}


def files_to_check(changed: Collection[str]) -> list[str]:
    suffixes = {suffix for pattern, checked in SETTINGS.items() if fnmatch.filter(changed, pattern) for suffix in checked}
    return [path for path in changes.files() if (path in changed or Path(path).suffix in suffixes) and not fnmatch.fnmatch(path, "tests/release/[0-9]*")]


def installation(paths: list[str]) -> str:
    """It runs before the tests: npm replaces a folder from which they load packages."""
    commands = ["tools/install-deps lint"]
    if any(path.endswith(SCRIPT_SUFFIXES) for path in paths):
        commands.append("tools/install-tools typescript")
    return " && ".join(commands)


def compilation(paths: list[str]) -> str | None:
    """Compiles the C files, also those of programs that will not run, and so generates the headers that clang-tidy reads."""
    entries = json.loads(Path(BUILD, "compile_commands.json").read_bytes())
    objects = [entry["output"] for entry in entries if os.path.relpath(Path(BUILD, entry["file"])) in paths]
    return shlex.join(["ninja", "-C", BUILD, "--quiet", *objects]) if objects else None


def commands(paths: list[str]) -> dict[str, str]:
    """By the name of their step. They write to no build folder, so tests can run beside them."""
    in_c = [path for path in paths if path.endswith(C_SUFFIXES)]
    scripts = [path for path in paths if Path(path).suffix in ("", ".py", ".sh", *SCRIPT_SUFFIXES) and not path.startswith("tests/fuzz/corpus/")]
    checks = {
        "lint": ("tools/lint", scripts),
        "workflows": ("tools/lint", [path for path in paths if path.startswith(".github/workflows/")]),
        "format-c": ("clang-format-14 --dry-run -Werror", in_c),
        "format-csharp": ("tools/csharpier check", [path for path in paths if path.endswith(".cs")]),
        "clang-tidy": (f"tools/lint --quick --build {BUILD}", in_c),
        "windows": (f"tools/check-portability --windows {BUILD}", in_c),
    }
    return {"tidy": "tools/tidy"} | {name: f"{command} {shlex.join(files)}" for name, (command, files) in checks.items() if files}


def dotnet_analysis(paths: list[str]) -> str | None:
    """The tests' builds leave out the analysers."""
    if any(re.fullmatch(r"bindings/dotnet/(.*\.props|\.editorconfig|tests/Shared/.*)", path) for path in paths):
        return f"bindings/dotnet/scripts/lint {BUILD}"
    projects = (re.match(r"bindings/dotnet/(src|tests)/Trilha[^/]*(?=/)|tests/deploy/dotnet(?=/)", path) for path in paths)
    changed = sorted({os.path.relpath(project[0], "bindings/dotnet") for project in projects if project})
    return shlex.join(["bindings/dotnet/scripts/lint", BUILD, *changed]) if changed else None
