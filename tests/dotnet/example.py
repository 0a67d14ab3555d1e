"""Builds examples/dotnet-interop against the self-contained libtrilha, and runs it on a database that has only an outbox."""
import contextlib
import functools
import http.client
import os
import pathlib
import re
import secrets
import shutil
import sqlite3
import subprocess
import sys
import tempfile
import time
import urllib.parse
import uuid
from collections.abc import Callable, Iterable

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/support"))
import postgres

DIST = pathlib.Path(sys.argv[1]).resolve()
WORK = DIST.parent / "dotnet"
SERVER = os.environ["TRILHA_TEST_POSTGRES_URL"]
SECRET = "whsec_" + "A" * 43 + "="
TIMEOUT_S = 180
PROJECTS = {"example": "examples/dotnet-interop", "hook": "tests/dotnet/hook"}
os.environ.update(DOTNET_CLI_HOME=str(WORK), DOTNET_CLI_TELEMETRY_OPTOUT="1", DOTNET_CLI_WORKLOAD_UPDATE_NOTIFY_DISABLE="1", DOTNET_NOLOGO="1",
                  DOTNET_GENERATE_ASPNET_CERTIFICATE="false", DOTNET_SYSTEM_GLOBALIZATION_INVARIANT="1", DOTNET_EnableDiagnostics="0")


def run(*words: str | pathlib.Path) -> str:
    done = subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    assert done.returncode == 0, done.stdout[-4000:]
    return done.stdout


@functools.cache
def built() -> pathlib.Path:
    """The only package source is an empty folder, so the build can use nothing but the SDK."""
    shutil.rmtree(WORK, ignore_errors=True)
    (WORK / "no-packages").mkdir(parents=True)
    for name, source in PROJECTS.items():
        shutil.copytree(ROOT / source, WORK / name, ignore=shutil.ignore_patterns("bin", "obj", "libtrilha", "archive"))
    run("tar", "-xf", *DIST.glob("libtrilha-*-linux-x64.tar.gz"), "-C", WORK / "example")
    run("tar", "-xf", *DIST.glob("trilha-*-linux-x64.tar.gz"), "-C", WORK)
    for name in PROJECTS:
        run("dotnet", "build", WORK / name, "--source", WORK / "no-packages", "--disable-build-servers", "--output", WORK / "out")
    return WORK


class App:
    """One process of the example."""

    def __init__(self, site: "Site", **settings: str) -> None:
        self.log = site.folder / f"{secrets.token_hex(4)}.log"
        settings = {"ConnectionString": site.connection, "WebhookSecret": SECRET, "TimeoutMs": "120000"} | settings
        variables = site.variables | {f"Trilha__{name}": value for name, value in settings.items()}
        with self.log.open("w") as output:
            self.process = site.enter_context(subprocess.Popen(
                ["dotnet", built() / "out/Invoices.dll", "--urls", "http://127.0.0.1:0"], cwd=site.folder, stdin=subprocess.PIPE, stdout=output,
                stderr=output, bufsize=0, env=os.environ | variables | {"DOTNET_STARTUP_HOOKS": str(WORK / "out/Hook.dll")}))
        site.callback(self.process.kill)

    def until(self, condition: Callable[[], object]) -> None:
        end = time.monotonic() + TIMEOUT_S
        while not condition():
            assert self.process.poll() is None and time.monotonic() < end, self.log.read_text()[-4000:]
            time.sleep(0.02)

    def logged(self, pattern: str) -> list[str]:
        return re.findall(pattern, self.log.read_text(errors="replace"))

    def ready(self) -> "App":
        self.until(lambda: self.logged("Application started"))
        return self

    @property
    def address(self) -> str:
        return self.logged(r"listening on: http://(\S+)")[0]

    def request(self, path: str, body: bytes | None = None, headers: dict[str, str] | None = None) -> tuple[int, bytes]:
        with contextlib.closing(http.client.HTTPConnection(self.address, timeout=TIMEOUT_S)) as connection:
            connection.request("GET" if body is None else "POST", path, body, headers or {})
            answer = connection.getresponse()
            return answer.status, answer.read()

    def command(self, word: str) -> None:
        self.process.stdin.write(f"{word}\n".encode())

    def expect_exit(self, status: int = 0) -> None:
        assert self.process.wait(TIMEOUT_S) == status, (self.process.returncode, self.log.read_text()[-4000:])


class Site(contextlib.ExitStack):
    """A folder and an empty database. On PostgreSQL its owner is an ordinary role with the same name."""

    def __init__(self, store: str) -> None:
        super().__init__()
        self.folder = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory()))
        self.name, self.url = "dotnet_" + secrets.token_hex(6), ""
        self.variables: dict[str, str] = {"HOME": str(self.folder)}
        self.connection = f"Data Source={self.folder}/app.db;Cache=Shared;Foreign Keys=True"
        if store == "postgresql":
            postgres.query(SERVER, f"CREATE ROLE {self.name} LOGIN PASSWORD 'S3CRET0'")
            self.callback(postgres.query, SERVER, f"DROP ROLE {self.name}")
            postgres.query(SERVER, f"CREATE DATABASE {self.name} OWNER {self.name}")
            self.callback(postgres.query, SERVER, f"DROP DATABASE {self.name} WITH (FORCE)")
            self.url = f"{SERVER.rsplit('/', 1)[0]}/{self.name}"
            self.connection = (f"Host=127.0.0.1;Port={urllib.parse.urlsplit(SERVER).port};Database={self.name};Username={self.name};Password=S3CRET0;"
                               "Timezone=America/Sao_Paulo;GSS Encryption Mode=Prefer;Require Auth=ScramSHA256")

    def query(self, sql: str) -> list[tuple[str, ...]]:
        if self.url:
            return postgres.query(self.url, sql)
        with contextlib.closing(sqlite3.connect(self.folder / "app.db", timeout=TIMEOUT_S, isolation_level=None)) as db:
            return [tuple(map(str, row)) for row in db.execute(sql.replace("billing.", "billing_"))]

    def enqueue(self, keys: Iterable[object], payload: str = '{"total": 10.5, "pages": 1}', tenant: str = "acme") -> list[str]:
        """One message for each aggregate key. Returns their ids."""
        messages = {str(uuid.uuid4()): key for key in keys}
        rows = {each: f"'{tenant}', 'invoice', '{key}', 'invoice.issued', '1.0.0', '{payload}', 'billing', '{each}'" for each, key in messages.items()}
        if self.url:
            self.query(";".join(f"SELECT billing.outbox_enqueue({row}, message_id => '{each}')" for each, row in rows.items()))
        else:
            self.query("INSERT INTO billing.outbox_enqueue (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, "
                       "correlation_id, message_id) VALUES " + ",".join(f"({row}, '{each}')" for each, row in rows.items()))
        return list(messages)

    def lanes(self) -> set[tuple[str, ...]]:
        """The states and used attempts of the unfinished lanes."""
        return set(self.query("SELECT state, attempts FROM billing.outbox_lane"))

    def archived(self) -> dict[str, str]:
        return {path.stem: path.read_text(encoding="utf-8") for path in self.folder.glob("archive/*.json")}

    def trilha(self, *words: str | pathlib.Path) -> str:
        return run(built() / "trilha/trilha", *words, "--store", self.connection, "--schema", "billing")
