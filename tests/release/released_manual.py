# release: runs a test of the manual on the last release's README, docs and examples.
"""released_manual.py COMMAND...: the command finds those files through support/manual.py."""
import os
import pathlib
import re
import subprocess
import sys
import tempfile

from release import previous
from release.deployment import LAST
from support import tap

FILES = ("README.md", "LEIA-ME.md", "bindings/dotnet/README.md", "bindings/node/README.md", "docs", "examples", "tests/docs",
         "bindings/dotnet/tests/Shared", "bindings/dotnet/tests/Trilha.Tests/Support")  # the tests of examples/dotnet use the last two
# The changelog's upgrade steps that the manual's own programs need, by release: (files, pattern, replacement).
UPGRADE_STEPS: dict[str, list[tuple[str, str, str]]] = {"0.8.0": [
    # The example creates its handler's connection, which a test's handler also takes.
    ("examples/dotnet/*/*.cs", r"(Handle<RequestChanged, \w+>)\(\)", r"\1(isolationLevel: System.Data.IsolationLevel.ReadCommitted)"),
    # The page's scene has no worker, which now comes first.
    ("docs/operating/runbook.md", r"crm keeps failing \(COMMAND_FAILED\)", "no worker delivers to crm"),
    *((files, r'export TRILHA_KEYRING="?file:\$PWD/keys"?', r"\g<0> TRILHA_ERASURE_LEDGER=$PWD/keys.erasures")
      for files in ("docs/event-log/sealed-fields.md", "tests/docs/before/docs-event-log-keys.md.sh")),
]}


def follow_upgrade_steps(folder):
    for files, pattern, replacement in UPGRADE_STEPS.get(LAST, ()):
        found = {path: text for path in folder.glob(files) if re.search(pattern, text := path.read_text(encoding="utf-8"))}
        assert found, f"no file of {files} has {pattern}"
        for path, text in found.items():
            path.write_text(re.sub(pattern, replacement, text), encoding="utf-8")


def main():
    with tempfile.TemporaryDirectory(prefix="trilha-manual-") as folder:
        try:
            previous.extract(folder, *FILES)
        except tap.Skipped as reason:
            print(f"1..0 # SKIP {reason}")
            return 0
        follow_upgrade_steps(pathlib.Path(folder))
        return subprocess.run(sys.argv[1:], env=os.environ | {"TRILHA_TEST_MANUAL": folder}, check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
