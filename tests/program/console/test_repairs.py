# console: runs repairs.mjs, which has the cases.
import pathlib
import shutil
import subprocess
import sys

from support import program

if not shutil.which("node") or not (program.ROOT / "tools/node/node_modules/playwright-core").exists():
    print("1..0 # SKIP needs node and playwright-core (tools/install-tools test)")
    sys.exit()
sys.exit(subprocess.run(["node", pathlib.Path(__file__).with_name("repairs.mjs"), program.PROGRAM], check=False).returncode)
