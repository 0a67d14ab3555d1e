# console: lends storage.mjs, which has the case, a PostgreSQL database.
import pathlib
import shutil
import subprocess
import sys

from support import postgres_store, program

if not shutil.which("node") or not (program.ROOT / "tools/node/node_modules/playwright-core").exists():
    print("1..0 # SKIP needs node and playwright-core (tools/install-tools test)")
    sys.exit()
with postgres_store.Database() as database:
    sys.exit(subprocess.run(["node", pathlib.Path(__file__).with_name("storage.mjs"), program.PROGRAM, database.url], check=False).returncode)
