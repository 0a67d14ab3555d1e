# console: runs the cases of the file that its last argument names, on the store that TRILHA_TEST_STORE names.
import os
import pathlib
import shutil
import subprocess
import sys

from support import postgres_store, program

if not shutil.which("node") or not (program.ROOT / "tools/node/node_modules/playwright-core").exists():
    print("1..0 # SKIP needs node and playwright-core (tools/install-tools test)")
    sys.exit()
command = ["node", pathlib.Path(__file__).with_name(sys.argv[-1]), program.PROGRAM]
if os.environ.get("TRILHA_TEST_STORE") != "postgresql":
    sys.exit(subprocess.run(command, check=False).returncode)
if not postgres_store.SERVER:
    print("1..0 # SKIP there is no PostgreSQL server")
    sys.exit()
with postgres_store.Database() as database:
    sys.exit(subprocess.run([*command, database.url], check=False).returncode)
