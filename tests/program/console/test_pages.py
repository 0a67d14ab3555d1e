# console: lends pages.mjs, which has the cases, a PostgreSQL database.
import pathlib
import shutil
import subprocess
import sys

from support import postgres_store, program

if not shutil.which("node") or not (program.ROOT / "tools/node/node_modules/playwright-core").exists():
    print("1..0 # SKIP needs node and playwright-core (tools/install-tools test)")
    sys.exit()
command = ["node", pathlib.Path(__file__).with_name("pages.mjs"), program.PROGRAM]
if not postgres_store.SERVER:
    sys.exit(subprocess.run(command, check=False).returncode)
with postgres_store.Database() as database:
    sys.exit(subprocess.run([*command, database.url, postgres_store.SERVER], check=False).returncode)
