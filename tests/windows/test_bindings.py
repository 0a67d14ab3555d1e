"""test_bindings.py DIST BUILD: the tests of bindings/node and bindings/dotnet on Windows, with the packed native files. `make test-windows` runs it.

BUILD is a build folder for Linux, on which the .NET tests are compiled. not-on-windows.txt lists the cases that are left out."""
import functools
import pathlib
import re
import shutil
import sys

import servers
from machine import DRIVE, ROOT, link_tree, new_folder, on_linux, run, windows_path
from support import tap

DIST, BUILD = (pathlib.Path(word).resolve() for word in sys.argv[1:])
LEFT_OUT = re.findall(r"(?m)^(\w+): (.+)", pathlib.Path(__file__).with_name("not-on-windows.txt").read_text())
NATIVE = "bindings/node/prebuilds/win-x64"
DOTNET_PARTS = 6


def left_out(kind: str) -> list[str]:
    return [name for its_kind, name in LEFT_OUT if its_kind == kind]


@functools.cache
def checkout() -> pathlib.Path:
    """What the tests read of the repository."""
    folder = new_folder("trilha")
    on_linux("bindings/node/scripts/compile")
    on_linux("cp", "-RL", "--parents", "bindings/node/dist", "bindings/node/test", "bindings/dotnet/src", "docs", "examples/types", "sql",
             "bindings/conflict-cases.json", "tests/release", "tests/schedules/cases.json", folder)
    on_linux("tar", "-xf", DIST / "trilha-node.tgz", "--strip-components=1", "-C", folder / "bindings/node")
    link_tree(DRIVE / "hosts/binding/node_modules", folder / "bindings/node/node_modules")
    return folder


def node_tests_pass(name: str, store: str) -> None:
    skips = (f"--test-skip-pattern={re.escape(case)}" for case in left_out("node"))
    output = run("node", "--test-reporter=tap", *skips, rf"dist\test\{name}.test.js", cwd=checkout() / "bindings/node", status=None, TRILHA_TEST_STORE=store)
    passed = re.search(r"# pass ([1-9]\d*)\n# fail 0\n# cancelled 0\n", output)
    assert passed, "\n".join(re.findall(r"(?ms)^ *not ok .*?^ +\.\.\.$", output)) or output[-4000:]
    print(f"# {passed[1]} cases")


@functools.cache
def dotnet_tests() -> pathlib.Path:
    servers.turn_scram_off()
    dotnet = pathlib.Path(on_linux("tools/install-dotnet").strip(), "dotnet")
    on_linux("bindings/dotnet/scripts/build", BUILD, "bindings/dotnet/tests/Trilha.Tests")
    folder = shutil.copytree(BUILD / "dotnet/bin/Trilha.Tests/debug", checkout() / "bin")
    shutil.copytree(checkout() / NATIVE, folder, dirs_exist_ok=True)
    on_linux(dotnet, "build", shutil.copytree(ROOT / "tests/windows/runner", checkout() / "runner"), "--disable-build-servers", "--output", folder,
             DOTNET_CLI_TELEMETRY_OPTOUT="1")
    return folder


def dotnet_tests_pass(part: int) -> None:
    folder = dotnet_tests()
    output = run("dotnet", "exec", "--depsfile", "Trilha.Tests.deps.json", "--runtimeconfig", "Trilha.Tests.runtimeconfig.json", "Runner.dll",
                 str(part), str(DOTNET_PARTS), *left_out("dotnet"), cwd=folder, TRILHA_TEST_Root=windows_path(checkout()) + "/",
                 TRILHA_TEST_Build=folder, ASPNETCORE_TEST_CONTENTROOT_TRILHA_TESTS=folder, TRILHA_TEST_THOROUGH="1")
    passed, failed = re.search(r"[1-9]\d* ran, 0 failed, 0 skipped", output), re.findall(r"(?m)^failed: .{,1000}", output)
    assert passed, "\n".join(failed) or output[-4000:]
    print(f"# {passed[0]}")


for program, stores in re.findall(r"(?m)^    \['([\w-]+)', \[(.*?)\]", (ROOT / "bindings/node/meson.build").read_text()):
    for each in re.findall(r"\w+", stores):
        if {program, f"{program}-{each}"}.isdisjoint(left_out("program")):
            globals()[f"test_node-{program}-{each}"] = functools.partial(node_tests_pass, program, each)
for number in range(DOTNET_PARTS):  # last, since they change the server
    globals()[f"test_dotnet-{number + 1}"] = functools.partial(dotnet_tests_pass, number)
tap.run(globals())
