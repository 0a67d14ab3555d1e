"""What `make demo-kafka` runs, on the tests' broker and PostgreSQL server."""
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys
import tempfile

from cluster import cluster
from support import tap
from support.program import ROOT, TIMEOUT_S

EXAMPLE = ROOT / "examples/nestjs"


def build_copy(app, env):
    """Without type checks, which the tests of the ORMs make."""
    subprocess.run([ROOT / "bindings/node/scripts/pack", sys.argv[4], app / "trilha.tgz"], env=env, stdout=sys.stderr, check=True)
    shutil.copytree(EXAMPLE, app, ignore=lambda folder, _: ["node_modules", "dist"] if folder == str(EXAMPLE) else [], dirs_exist_ok=True)
    (app / "node_modules").mkdir()
    for module in (".bin", "@nestjs", "@prisma", "@types", "reflect-metadata"):
        (app / "node_modules" / module).symlink_to(EXAMPLE / "node_modules" / module)
    subprocess.run([app / "build", app / "trilha.tgz", "--noCheck"], env=env, stdout=sys.stderr, check=True)


def preload_sanitizer(folder, env):
    """Node needs the runtime of AddressSanitizer to load such an addon; the demonstration's other programs must not get it."""
    wrapper = folder / "node"
    folder.mkdir()
    wrapper.write_text(f'#!/bin/sh\nLD_PRELOAD="$TRILHA_TEST_ASAN" ASAN_OPTIONS="$ASAN_OPTIONS:detect_leaks=0" '
                       f'exec {shlex.quote(shutil.which("node", path=env["PATH"]))} "$@"\n')
    wrapper.chmod(0o755)
    env["PATH"] = f"{folder}:{env['PATH']}"


def processes_in(folder):
    return [link.parent.name for link in pathlib.Path("/proc").glob("[0-9]*/cwd") if os.path.isdir(link) and os.path.realpath(link) == str(folder)]


def test_the_examples_colonies_run_as_separate_services_and_print_what_its_readme_shows():
    node = subprocess.run([ROOT / "tools/install-node", "--find"], capture_output=True, text=True, check=False)
    server = os.environ.get("TRILHA_TEST_POSTGRES_URL")
    if len(sys.argv) < 5 or node.returncode != 0 or not server or not (EXAMPLE / "node_modules/.installed").exists():
        tap.skip("needs PostgreSQL, the addon and the example's packages (tools/install-tools orm)")
    env = {**os.environ, "PATH": f"{node.stdout.strip()}:{os.environ['PATH']}"}
    with tempfile.TemporaryDirectory() as scratch:
        app = pathlib.Path(scratch).resolve()
        build_copy(app, env)
        if "TRILHA_TEST_ASAN" in env:
            preload_sanitizer(app / "sanitized", env)
        done = subprocess.run([sys.executable, app / "demo-kafka", sys.argv[1], "--brokers", cluster()["brokers"], "--postgres", server], env=env,
                              capture_output=True, encoding="utf-8", timeout=5 * TIMEOUT_S, check=False)
        assert done.returncode == 0 and not processes_in(app), done.stdout + done.stderr
    shown = (EXAMPLE / "README.md").read_text(encoding="utf-8").split("```text\n")[-1].split("```")[0].splitlines()
    assert [line for line in done.stdout.splitlines() if line in shown] == shown, done.stdout
    assert sorted(re.findall(r"^D-4 .* normalizada-\w+ +\d+ +\d+ +(\d+)", done.stdout, re.MULTILINE)) == ["0", "0", "0", "1"], done.stdout
