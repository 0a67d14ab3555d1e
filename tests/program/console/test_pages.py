# console: lends pages.mjs, which has the cases, a PostgreSQL database.
import pathlib
import shutil
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).parent.parent / "serve"))
from server import program, test_postgres

if not shutil.which("node") or not (program.ROOT / "tools/node/node_modules/playwright-core").exists():
    print("1..0 # SKIP needs node and playwright-core (tools/install-tools test)")
    sys.exit()
command = ["node", pathlib.Path(__file__).with_name("pages.mjs"), program.PROGRAM]
if not test_postgres.SERVER:
    sys.exit(subprocess.run(command, check=False).returncode)
with test_postgres.Database() as database:
    sys.exit(subprocess.run([*command, database.url, test_postgres.SERVER], check=False).returncode)
