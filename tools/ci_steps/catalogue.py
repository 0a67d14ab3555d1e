"""Everything that CI can run."""
import dataclasses
import json
import shlex
from pathlib import Path

from . import changes
from .changes import Program


@dataclasses.dataclass(frozen=True)
class Variant:
    """A way to build and run test programs. Its command passes $RUN_FLAGS to tools/run-tests."""
    name: str
    command: str
    folder: str = "build-test"
    slowdown: float = 1  # of its programs, compared with their recorded times


GCC = Variant("gcc", "make test-all")
ADDRESS = Variant("address", "make sanitize", "build-asan", 2)
THREAD = Variant("thread", "make threads", "build-tsan", 2)
VARIANTS = (GCC, ADDRESS, THREAD,
            Variant("portable", "make test-portable", "build-portable"),
            Variant("store-on-18", "tools/test-on-postgres 18 build-test"),
            *(Variant(f"node-{major}", f"tools/test-on-node build-test {major}") for major in (20, 22, 24)),
            Variant("partitioned", "make test-partitioned"))

PACKAGES = "tools/install-deps build test check ci deb dist roots valgrind && tools/install-tools node"
TOOLS = "tools/install-tools typescript test check && tools/install-postgres 18 && tools/install-minio"
FORMAT = "set -o pipefail; git ls-files '*.c' '*.h' '*.cc' | xargs -P 2 -n 40 clang-format-14 --dry-run -Werror"
LINT = "tools/lint --only shell --only python --only typescript"
C_SUFFIXES = (".c", ".h", ".cc")


def build(folder: str) -> str:
    """MESON_FLAGS apply only to a new folder. One that `make test` created earlier still accepts warnings."""
    options = Path(folder, "meson-info/intro-buildoptions.json")
    if options.exists() and any(each["name"] == "werror" and not each["value"] for each in json.loads(options.read_bytes())):
        return f"meson configure {folder} -Dwerror=true && make test-build"
    return "make test-build"


def clang_tidy(paths: list[str], *options: str) -> str:
    return shlex.join(["tools/lint", "--only", "c", "--build", "build-test", *options, *paths])


def compile_for_windows(paths: list[str]) -> str:
    return shlex.join(["tools/check-portability", "--windows", "build-test", *paths])


def long_steps() -> dict[Program, str]:
    """The commands of the steps that are not Meson's tests. Fuzzing and clang-tidy are cut into pieces of a few minutes."""
    steps = {Program("lint", tuple(path for path in changes.files() if not path.endswith((*C_SUFFIXES, ".md", ".sql")))): LINT,
             Program("install", parallel=False): "tools/try-install",
             Program("year-ahead"): "tools/test-ahead build-test",
             Program("portability"): "tools/check-portability build-test"}
    folders: dict[str, list[str]] = {}
    for path in changes.files():
        if path.endswith(C_SUFFIXES):
            folders.setdefault("/".join(Path(path).parts[:2 if path.startswith("src/") else 1]), []).append(path)
    for folder, paths in folders.items():
        steps[Program(f"clang-tidy {folder}", (".clang-tidy", *paths))] = clang_tidy(paths)
    targets = sorted(path.stem.removeprefix("fuzz_") for path in Path("tests/fuzz").glob("fuzz_*.c"))
    for first in range(0, len(targets), 2):
        pair = " ".join(targets[first:first + 2])
        steps[Program(f"fuzz {pair}")] = f"tools/fuzz --seconds ${{FUZZ_SECONDS:-60}} --seed ${{FUZZ_SEED:-1}} {pair}"
    for part in ("hazards", "npm", "nuget", "bindings"):
        steps[Program(f"windows-{part}")] = f"make test-windows T={part}"
    return steps | {Program("dist"): "make test-dist BUILD=build-ci", Program("dotnet"): "make test-dotnet BUILD=build-ci"}
