"""What the histories of a run share: the programs, the PostgreSQL server, and an installed database to copy."""
import contextlib
import json
import os
import pathlib
import subprocess
import tempfile

from model import BILLED, DESTINATIONS, GRANTED, OUTBOXES, PLACED, SEALED
from program import Program
from stores import Server, Sqlite

PACKAGE = pathlib.Path(__file__).resolve().parents[2] / "bindings/node"
INSTALL_MINIO = PACKAGE.parents[1] / "tools/install-minio"


def type_file(name, version="1.0.0"):
    fields = {"n": {"type": "integer", "x-redacao": "manter"}, "note": {"type": "string", "x-redacao": "manter"}}
    if name == SEALED:
        fields |= {field: {"type": "string", "x-redacao": {"selar": {"titular": "/person"}}} for field in ("person", "text")}
    return json.dumps({"tipo": name, "versao": version, "descricao": "A simulated event.", "schema": {"type": "object", "properties": fields}})


def register(run, folder, name, version="1.0.0"):
    (folder / "type.json").write_text(type_file(name, version))
    run("registry", "apply", "type.json")


def install(program, folder, store):
    """Creates the keyring in `folder`, and in `store` the log, the outboxes and the application's table."""
    def run(*words):
        program.run(folder, words, {"TRILHA_STORE": store.url, "TRILHA_KEYRING": "file:keys"})
    run("keyring", "add", "keys", "--kid", "k1")
    run("init")
    for name in (PLACED, BILLED, SEALED):
        register(run, folder, name)
    run("subject", "grant", GRANTED, "--type", SEALED, "--reason", "reads the text")
    for outbox in OUTBOXES:
        run("outbox", "install", "--schema", outbox)
        for destination in DESTINATIONS:
            run("outbox", "route", "*", destination, "--schema", outbox)
    store.sql("CREATE TABLE orders (number integer PRIMARY KEY)")


class Installation(contextlib.ExitStack):
    """`previous` is the program of the last release, from which a history may upgrade. `addon` and `package` are Node's."""

    def __init__(self, program, previous=None, addon=None, package=PACKAGE):
        super().__init__()
        self.program, self.addon, self.package = Program(program), addon and pathlib.Path(addon).resolve(), pathlib.Path(package).resolve()
        if addon:
            subprocess.run([self.package / "scripts/compile"], check=True)
        self.previous = previous and Program(previous)
        self.has_minio = not subprocess.run([INSTALL_MINIO, "--find"], capture_output=True, check=False).returncode
        self.has_kafka = bool(os.environ.get("TRILHA_TEST_KAFKA")) or (INSTALL_MINIO.parents[1] / "build-tools/kafka/installed").exists()
        memory = "/dev/shm" if os.access("/dev/shm", os.W_OK) and os.statvfs("/dev/shm").f_bavail > 1 << 18 else None
        self.folder = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="trilha-simulate-", dir=memory)))
        self.shared, self.patience_s = {}, 60

    def once(self, name, make):
        """Returns the thing with this name, which `make()` creates at its first use. Register its end with `callback`."""
        if name not in self.shared:
            self.shared[name] = make()
        return self.shared[name]

    def new_folder(self):
        return pathlib.Path(tempfile.mkdtemp(dir=self.folder))

    def connect(self, url):
        return self.enter_context(contextlib.closing(Server(url)))

    def server(self):
        return self.once("server", lambda: self.connect(os.environ["TRILHA_TEST_POSTGRES_URL"]))

    def template(self, program, kind, server=None):
        """A folder with a keyring, and an installed database."""
        def make():
            folder = self.new_folder()
            store = Sqlite(folder / "app.db") if kind == "sqlite" else (server or self.server()).create()
            install(program, folder, store)
            return folder, store
        return self.once(("template", program, kind, server), make)

    def inbox_template(self, program):
        def make():
            store = Sqlite(self.new_folder() / "erp.db")
            program.run(store.path.parent, ("outbox", "install", "--schema", "erp"), {"TRILHA_STORE": store.url})
            store.sql("CREATE TABLE effect (number integer)")
            return store
        return self.once(("inbox", program), make)
