# dotnet: the packed NuGet packages, and the README's application on them. The arguments are BUILD [PACKAGES].
import functools
import json
import os
import pathlib
import re
import secrets
import subprocess
import sys
import tempfile
import urllib.parse

from release.dotnet_application import forget_other_packs, version_of
from support import postgres, tap, wait_until
from support.manual import MANUAL

ROOT = pathlib.Path(__file__).resolve().parents[2]

BUILD = pathlib.Path(sys.argv[1]).resolve()
README = (MANUAL / "bindings/dotnet/README.md").read_text()
CREATE, MIGRATE, REQUESTS = re.findall(r"(?s)```sh\n(.*?)```", README)
PROGRAM = re.search(r"(?s)```csharp\n(.*?)```", README)[1]
SCRATCH = tempfile.TemporaryDirectory(prefix="João Silva ")
START = "bin/Debug/net11.0/Shop --urls http://127.0.0.1:0"
TIMEOUT_S = 120


def shell(script, folder, status=0):
    done = subprocess.run(["bash", "-ec", script], cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    assert (done.returncode == 0) == (status == 0), done.stdout[-4000:]
    return done.stdout


@functools.cache
def packages():
    sdk = subprocess.run([ROOT / "tools/install-dotnet", "--find"], stdout=subprocess.PIPE, text=True, check=False).stdout.strip()
    if not sdk:
        tap.skip("the .NET 11 SDK is not installed")
    folder = pathlib.Path(sys.argv[2] if sys.argv[2:] else BUILD / "nuget").resolve()
    if not sys.argv[2:]:
        subprocess.run([ROOT / "bindings/dotnet/scripts/pack", BUILD, folder], stdout=sys.stderr, check=True)
    # Each pack has a new version, which would pile up in the user's cache.
    cache = BUILD / "nuget-cache"
    forget_other_packs(cache, version_of(folder))
    os.environ.update(PATH=f"{sdk}:{os.environ['PATH']}", DOTNET_ROOT=sdk, TRILHA_PACKAGES=str(folder), NUGET_PACKAGES=str(cache),
                      DOTNET_CLI_HOME=str(cache / "home"), DOTNET_CLI_TELEMETRY_OPTOUT="1", DOTNET_NOLOGO="1", DOTNET_GENERATE_ASPNET_CERTIFICATE="false",
                      MSBUILDDISABLENODEREUSE="1", UseSharedCompilation="false", DOTNET_BUNDLE_EXTRACT_BASE_DIR=SCRATCH.name)
    os.environ["TRILHA_VERSION"] = version_of(folder)
    return folder


class Shop:
    """The README's application on one store."""

    def __init__(self, store):
        packages()
        self.store, self.folder, self.name = store, pathlib.Path(SCRATCH.name, store, "Shop"), f"shop_{secrets.token_hex(6)}"
        self.folder.parent.mkdir()
        create, program, self.url = CREATE, PROGRAM, f"sqlite:{self.folder}/shop.db"
        if store == "postgresql":
            server = urllib.parse.urlsplit(os.environ.get("TRILHA_TEST_POSTGRES_URL") or tap.skip("no PostgreSQL server"))
            self.server, self.url = server.geturl(), server._replace(path=self.name).geturl()
            create = create.replace("Microsoft.EntityFrameworkCore.Sqlite", "Npgsql.EntityFrameworkCore.PostgreSQL")
            login = f"Host={server.hostname};Port={server.port};Username={server.username};Password={server.password};Database={self.name}"
            program = program.replace('UseSqlite("Data Source=shop.db")', f'UseNpgsql("{login}")')
        shell(create, self.folder.parent)
        (self.folder / "Program.cs").write_text(program)
        self.run(MIGRATE)

    def run(self, script, status=0):
        return shell(script, self.folder, status)

    def edit(self, old, new):
        path = self.folder / "Program.cs"
        assert old in path.read_text()
        path.write_text(path.read_text().replace(old, new))

    def calls(self, migration):
        return re.findall(r"migrationBuilder\.(\w+)", next(self.folder.glob(f"Migrations/*_{migration}.cs")).read_text())

    def empty(self):
        for path in self.folder.glob("shop.db*"):
            path.unlink()
        if self.store == "postgresql":
            postgres.query(self.server, f"DROP DATABASE {self.name} WITH (FORCE)")
            postgres.query(self.server, f"CREATE DATABASE {self.name}")

    def invoices_after_an_order(self, count=1, orders=1):
        log = self.folder.parent / "log"
        with log.open("w") as output, subprocess.Popen(START.split(), cwd=self.folder, stdout=output, stderr=output) as app:
            def until(get):
                return wait_until(get, lambda: log.read_text()[-4000:], TIMEOUT_S, pause_s=0.1, process=app)

            try:
                address = until(lambda: re.search(r"listening on: (\S+)\n", log.read_text()))[1]
                order, read = REQUESTS.replace("http://localhost:5000", address).replace("curl", "curl -sf --noproxy '*'").splitlines()
                self.run(f"seq {orders} | xargs -P 16 -I NUMBER {order}")
                invoices = until(lambda: len(listed := json.loads(self.run(read))) >= count and listed)
            finally:
                app.terminate()
        assert app.returncode == 0 and not re.search("fail:|warn: Trilha", log.read_text()), log.read_text()[-4000:]
        return sorted(invoice["total"] for invoice in invoices)


shop_on = functools.cache(Shop)
