# release: the last release's examples and C samples build on this tree's library and packages, and do what they did.
"""test_examples.py BUILD_FOLDER LANGUAGE [FILTER], under released_manual.py. FILTER selects tests of the .NET example."""
import functools
import os
import pathlib
import re
import shutil
import subprocess
import sys

from docs.c_samples import compile_samples
from release.deployment import ROOT, TIMEOUT_S, Deployment
from release.dotnet_application import forget_other_packs, kept_folder, version_of
from support import tap
from support.manual import MANUAL

BUILD, LANGUAGE = pathlib.Path(sys.argv[1]).resolve(), sys.argv[2]
EXAMPLES, LIBRARY = MANUAL / "examples", BUILD / "src/api/lib"
ON_BOTH_STORES = ("approval", "purchase_order")


def run(*words, folder=MANUAL, timeout=None, **variables):
    done = subprocess.run(words, cwd=folder, env=os.environ | variables, capture_output=True, encoding="utf-8", timeout=timeout, check=False)
    assert done.returncode == 0, (done.stdout + done.stderr)[-4000:]
    return done.stdout


def check_example(source):
    flags = run("pkg-config", "--cflags", "--libs", "libpq", "sqlite3").split()
    run("cc" if source.suffix == ".c" else "c++", source, "-o", source.stem, "-D_GNU_SOURCE", "-Wall", "-Werror", "-pthread", f"-I{ROOT}/include",
        f"-L{LIBRARY}", f"-Wl,-rpath,{LIBRARY}", "-ltrilha", *flags)
    for store in ("sqlite", "postgresql") if source.stem in ON_BOTH_STORES else ("sqlite",):
        with Deployment(store, BUILD / "trilha") as site:
            assert run(MANUAL / source.stem, site.url(), timeout=TIMEOUT_S) == (EXAMPLES / f"expected/{source.stem}.txt").read_text(encoding="utf-8")


for each in sorted([*EXAMPLES.glob("*.c"), *EXAMPLES.glob("*.cc")]) if LANGUAGE == "c" else ():
    globals()[f"test_the_example_{each.stem}_prints_what_it_did"] = functools.partial(check_example, each)


@tap.only_if(LANGUAGE == "c")
def test_the_c_samples_compile_without_a_warning():
    compile_samples()


@tap.only_if(LANGUAGE == "nestjs")
def test_the_nestjs_example_builds_and_runs():
    example, installed = EXAMPLES / "nestjs", ROOT / "examples/nestjs"
    if not (installed / "node_modules/.installed").exists():
        tap.skip("the ORMs are missing: run tools/install-tools orm")
    os.environ["PATH"] = run(ROOT / "tools/install-node", "--find").strip() + ":" + os.environ["PATH"]
    (example / "node_modules").mkdir()
    for module in (installed / "node_modules").iterdir():
        if module.name != "trilha":
            (example / "node_modules" / module.name).symlink_to(module)
    run("npm", "run", "--silent", "generate", folder=example)
    run(ROOT / "bindings/node/scripts/pack", BUILD / "bindings/node/trilha.node", MANUAL / "trilha.tgz")
    run(example / "build", MANUAL / "trilha.tgz")
    with Deployment("postgresql", BUILD / "trilha") as site:
        assert run("node", "dist/src/main.js", folder=example, timeout=TIMEOUT_S, DATABASE_URL=site.url())


@tap.only_if(LANGUAGE == "dotnet")
def test_the_dotnet_example_builds_and_passes_its_own_tests():
    with kept_folder(BUILD, "example", EXAMPLES / "dotnet") as (folder, packages, is_stale):
        example, cache = folder / "examples/dotnet", BUILD / "release-nuget-cache"
        variables = {"TRILHA_PACKAGES": str(packages), "NUGET_PACKAGES": str(cache), "TRILHA_PROGRAM": str(BUILD / "trilha")}
        if is_stale:
            shutil.copytree(MANUAL, folder, dirs_exist_ok=True)
            forget_other_packs(cache, version_of(packages))
            run("dotnet", "build", "Tests", folder=example, **variables)
    said = run("dotnet", "test", "Tests", "--no-build", "--filter", sys.argv[3], folder=example, **variables)
    assert re.search(r"Failed: +0, Passed: +[1-9]", said), said[-4000:]


tap.run(globals())
