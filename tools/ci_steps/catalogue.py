"""The builds, and the checks that are not Meson's tests."""
import dataclasses
import json
from pathlib import Path


@dataclasses.dataclass(frozen=True)
class Variant:
    """A way to build and run test programs. Its command passes $RUN_FLAGS to tools/run-tests, which builds only what it runs."""
    name: str
    command: str


BUILD = "build-test"
GCC = Variant("gcc", "make test")
ADDRESS = Variant("address", "make sanitize")
THREAD = Variant("thread", "make threads")

CORE_TOOLS = "tools/install-deps build core ci && tools/install-tools core"
ALL_TOOLS = "tools/install-deps test check valgrind && tools/install-tools typescript test check && tools/install-postgres 18 && tools/install-minio"

# The full run. The first variant runs every program that is in no other's share.
SHARES = (GCC, Variant(ADDRESS.name, f"TRILHA_POSTGRES_BIN=$(tools/install-postgres 18) {ADDRESS.command}"), THREAD)
FULL_STEPS = {
    "dotnet-deployment": f"TRILHA_TEST_MESSAGES=0 TRILHA_TEST_EXITS=3 tools/test-python tests/dotnet/test_deployment.py {BUILD}",
    "partitioned": "make test-partitioned",
    "records-a-year-ahead": f"tools/test-ahead {BUILD} 'release-upgrade-*' 'release-older-*'",
    "fresh-histories": "make simulate",
}

# Before a release. Each command installs and builds what it needs, so that each can be a job on its own machine.
BUILT = f"{ALL_TOOLS} && make test-build"
RELEASE_STEPS = {
    "dist": "make test-dist BUILD=build-ci",
    "production": "make test-production",
    "dotnet": "make test-dotnet BUILD=build-ci",
    **{f"windows-{part}": f"make test-windows T={part}" for part in ("hazards", "npm", "nuget", "bindings")},
    "install": f"tools/install-deps deb && {BUILT} && tools/try-install",
    "portability": f"{BUILT} && tools/check-portability {BUILD}",
    "portable": "make test-portable",
    "postgresql-18": f"{BUILT} && tools/test-on-postgres 18 {BUILD}",
    # The group kafka fails without Apache Kafka, and the tests use their mock only if that group fails.
    "real-kafka": "tools/install-deps test && tools/install-tools kafka orm && make test T='kafka-*'",
    "all-gcc": "make test-all",
    "every-case": "TRILHA_TEST_THOROUGH=1 make test-all T='dotnet-* deploy-*' RUN_FLAGS=--times=40",
    "all-address": f"{ALL_TOOLS} && {ADDRESS.command}",
    "all-thread": f"{ALL_TOOLS} && {THREAD.command}",
    "year-ahead": f"{BUILT} && tools/test-ahead {BUILD}",
    "clang-tidy": f"{BUILT} && tools/lint --only c --build {BUILD}",
    "fuzz": "tools/install-deps check && tools/fuzz --seconds ${FUZZ_SECONDS:-60} --seed ${FUZZ_SEED:-0}",
    "soak": "make soak",
}


def accepts_warnings(folder: str) -> bool:
    """MESON_FLAGS apply only to a new folder, and not to one that `make test` created earlier."""
    options = Path(folder, "meson-info/intro-buildoptions.json")
    return options.exists() and any(each["name"] == "werror" and not each["value"] for each in json.loads(options.read_bytes()))
