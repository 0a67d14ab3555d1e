"""A real broker for the tests, and services around it. TRILHA_TEST_KAFKA may name the folder of a running
`tools/private-kafka start DIR --secure`; otherwise one is started on first use, or a mock if Apache Kafka does not install."""
import atexit
import concurrent.futures
import contextlib
import fcntl
import functools
import json
import os
import pathlib
import runpy
import secrets
import signal
import socket
import sqlite3
import struct
import subprocess
import sys
import tempfile
import uuid

from kafka import mock_broker, wire
from support import tap, wait_until
from support.postgres import query
from support.postgres_store import Database
from support.program import ROOT, TIMEOUT_S, Folder, environment
from support.stores import parsed

TOOL = str(ROOT / "tools/private-kafka")
TYPE = "pedido.criado"
KEEP = {"type": "string", "x-redacao": "manter"}
SCHEMA = {"type": "object", "required": ["pedido"],
          "properties": {"pedido": KEEP, "cliente": {"type": "string", "x-redacao": "remover"}}}
# Appends each event to the file `handled`, and answers as `trilha consume` expects.
HANDLER = """
import json, os, sys
for line in sys.stdin:
    event = json.loads(line)
    with open("handled", "a") as out:
        out.write(json.dumps({**event, "process": os.getppid()}) + "\\n")
    if "CRASH" in line:
        os.kill(os.getppid(), 9)
    fails = "FAIL" in line and not os.path.exists("fixed")
    print("error" if fails else "ok", event["sequence_number"], *([json.dumps(event["payload"])] if fails else []), flush=True)
"""


def start_cluster(*options):
    folder = pathlib.Path(tempfile.gettempdir()) / f"trilha-kafka-{secrets.token_hex(6)}"
    started = subprocess.run([TOOL, "start", folder, "--owner", str(os.getpid()), *options], stdin=subprocess.DEVNULL,
                             capture_output=True, text=True, check=False)
    if started.returncode != 0:
        tap.skip("no Kafka broker: " + " ".join(started.stderr.split())[-300:])
    atexit.register(subprocess.run, [TOOL, "stop", folder], check=False)
    return folder


def start_broker_or_mock() -> pathlib.Path:
    """A broker that is installed and fails to start is never replaced by the mock."""
    if subprocess.run([ROOT / "tools/install-tools", "kafka"], stdin=subprocess.DEVNULL, stdout=sys.stderr, check=False).returncode == 0:
        return start_cluster("--secure")
    return mock_broker.start(runpy.run_path(TOOL)["free_port"](set()))


@functools.cache
def cluster():
    folder = pathlib.Path(os.environ.get("TRILHA_TEST_KAFKA") or start_broker_or_mock())
    return {**json.loads((folder / "cluster.json").read_text()), "folder": folder}


@contextlib.contextmanager
def proxy_port():
    """Reserves the port of cluster()["proxy"]: programs may share a broker, which has only one."""
    with open(cluster()["folder"] / "proxy.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


@functools.cache
def unreachable():
    """An address that refuses connections: its port stays bound, and nothing listens."""
    held = socket.socket()
    held.bind(("127.0.0.1", 0))
    atexit.register(held.close)
    return f"127.0.0.1:{held.getsockname()[1]}"


until = functools.partial(wait_until, pause_s=0.1)  # most conditions here start a program


def text(value):
    return struct.pack(">h", len(value)) + value.encode()


def request(key, version, body):
    """One request of Kafka's protocol; the administration that would otherwise cost a JVM each time."""
    host, port = cluster()["brokers"].split(",")[0].split(":")
    message = struct.pack(">hhih", key, version, 1, -1) + body
    with socket.create_connection((host, int(port)), timeout=TIMEOUT_S) as link, link.makefile("rb") as answer:
        link.sendall(struct.pack(">i", len(message)) + message)
        return answer.read(struct.unpack(">i", answer.read(4))[0])[4:]


class Topic:
    """A new topic's name and settings. A service creates it."""

    def __init__(self, partitions=3):
        self.name, self.partitions = "t" + secrets.token_hex(6), partitions
        self.group = f"{self.name}.stock"
        self.one = struct.pack(">i", 1) + text(self.name)

    def settings(self, **more):
        if "consume" in more:
            more["consume"] = {"colonies": ["stock"], "group_prefix": self.name + ".", **more["consume"]}
        return {"brokers": cluster()["brokers"].split(","),
                "topics": [{"name": self.name, "types": ["pedido.*"], "partitions": self.partitions}], **more}

    def kcat(self, *words, stdin=""):
        return subprocess.run(["kcat", "-b", cluster()["brokers"], "-t", self.name, "-q", *words], input=stdin, text=True,
                              stdout=subprocess.PIPE, timeout=TIMEOUT_S, check=True).stdout

    def records(self):
        rows = parsed(self.kcat("-C", "-e", "-J", "-X", "fetch.wait.max.ms=10"))
        return [{**row, "headers": dict(zip(row.get("headers", [])[::2], row.get("headers", [])[1::2], strict=True))} for row in rows]

    def write(self, value, partition=0, **attributes):
        """One record from kcat: a redacted event unless the attributes say otherwise (None leaves one out)."""
        attributes = {"specversion": "1.0", "id": str(uuid.uuid4()), "source": "kcat", "type": TYPE, "payloadstate": "redigido", **attributes}
        headers = [word for name, given in attributes.items() if given is not None for word in ("-H", f"ce_{name}={given}")]
        self.kcat("-P", "-p", str(partition), *headers, stdin=(value if isinstance(value, str) else json.dumps(value)) + "\n")
        return attributes["id"]

    def write_batch(self, batch: bytes, partition: int = 0) -> None:
        """kcat cannot set a record's timestamp."""
        body = struct.pack(">hhi", -1, -1, 30000) + self.one + struct.pack(">ii", 1, partition) + wire.blob(batch)
        until(lambda: request(wire.PRODUCE, 7, body)[len(self.one) + 8:].startswith(wire.NO_ERROR), "the write")

    def configure(self, name, value):
        request(44, 0, struct.pack(">ib", 1, 2) + text(self.name) + struct.pack(">i", 1) + text(name) + b"\0" + text(str(value)) + b"\0")
        ask = struct.pack(">ib", 1, 2) + text(self.name) + struct.pack(">i", 1) + text(name) + b"\0"
        until(lambda: text(name) + text(str(value)) in request(32, 1, ask), "the new configuration")

    def grow(self, partitions):
        request(37, 0, self.one + struct.pack(">iiib", partitions, -1, 30000, 0))
        until(lambda: f"with {partitions} partitions" in self.kcat("-L"), "the new partitions")

    def delete_before(self, offset, partition=0):
        request(21, 0, self.one + struct.pack(">iiqi", 1, partition, offset, 30000))

    def allow_only(self, operation):
        """A topic with an ACL refuses what no ACL allows. Writing includes seeing the topic."""
        code = {"write": 4, "describe_configs": 10}[operation]
        request(30, 1, struct.pack(">ib", 1, 2) + text(self.name) + b"\3" + text("User:*") + text("*") + bytes([code, 3]))
        ask = b"\2" + text(self.name) + struct.pack(">bhhbb", 3, -1, -1, code, 3)
        until(lambda: text("User:*") in request(29, 1, ask), "the new ACL")

    def commit(self, offset):
        """As `kafka-consumer-groups --reset-offsets`, which also needs an empty group."""
        body = text(self.group) + struct.pack(">i", -1) + text("") + struct.pack(">q", -1) + self.one + struct.pack(">iiq", 1, 0, offset) + text("")
        until(lambda: request(8, 2, body)[-2:] == b"\0\0", "the commit")

    def committed(self):
        answer = request(9, 1, text(self.group) + self.one + struct.pack(">ii", 1, 0))
        return struct.unpack_from(">q", answer, len(self.one) + 8)[0]


class Service(Folder):
    """A folder with a store and a trilha.yaml. What it started is killed afterwards. `postgres` may be the URL of an empty database."""

    def __init__(self, settings, postgres=False, schema=None, **more):
        super().__init__()
        self.settings, self.postgres, self.schema, self.more = settings, postgres, schema, more
        self.stack, self.started, self.url = contextlib.ExitStack(), [], f"sqlite:{self.path}/trilha.db"

    def __enter__(self):
        if isinstance(self.postgres, str):
            self.url = self.postgres
        elif self.postgres:
            self.url = self.stack.enter_context(Database(migrated=True)).url
        self.configure()
        self.write("handler.py", HANDLER)
        self.ok("init", "--store", self.url, template=True)
        if self.schema:
            self.write("type.json", json.dumps({"tipo": TYPE, "versao": "1.0.0", "schema": self.schema}))
            self.ok("registry", "apply", "type.json")
        if self.settings:
            self.ok("kafka", "topics", "--create")
        return self

    def __exit__(self, *_):
        for process in self.started:
            process.kill()
            process.wait()
        self.stack.close()
        super().__exit__()

    def configure(self, **changes):
        self.settings = {**(self.settings or {}), **changes}
        self.write("trilha.yaml", json.dumps({"store": self.url, **({"kafka": self.settings} if self.settings else {}), **self.more}))

    def ok(self, *words, **more):
        outcome = self.run(*words, **more)
        assert outcome.status == 0, outcome
        return outcome

    def rows(self, *words):
        return parsed(self.ok(*words, "--json").out)

    def spawn(self, *words, **env):
        self.started.append(self.start(*words, stderr="log", **env))
        return self.started[-1]

    def member(self, program, *words, **env):
        """Starts member.c."""
        if self.settings:
            env["TRILHA_KAFKA"] = json.dumps(self.settings)
        with open(self.path / "log", "ab") as log:
            self.started.append(subprocess.Popen([program, self.url, TYPE, *words], stderr=log, stdout=log, env=environment(**env)))
        return self.started[-1]

    def log(self):
        return (self.path / "log").read_text()

    def stop(self, process):
        process.send_signal(signal.SIGTERM)
        assert process.wait(TIMEOUT_S) == 0, self.log()

    def sql(self, statement):
        """`core.` and `billing.` are written as on PostgreSQL; values come back as text."""
        if self.postgres:
            return [tuple(row) for row in query(self.url, statement) or []]
        with contextlib.closing(sqlite3.connect(self.path / "trilha.db", isolation_level=None, timeout=TIMEOUT_S)) as db:
            return [tuple(map(str, row)) for row in db.execute(statement.replace("core.", "core_").replace("billing.", "billing_"))]

    def create_effects(self):
        serial = "bigint GENERATED ALWAYS AS IDENTITY" if self.postgres else "INTEGER PRIMARY KEY"
        self.sql(f"CREATE TABLE effect (id {serial}, event_id text, aggregate text, n bigint, process bigint)")

    def publish(self, orders, keys=5, first=0, **more):
        """Each order is a payload, or a name for one."""
        lines = [{"tipo": TYPE, "origem": "loja", "payload": order if isinstance(order, dict) else {"pedido": str(order)}, "tenant_id": "acme",
                  "aggregate_type": "pedido", "aggregate_key": f"k{n % keys}", "aggregate_sequence": n // keys + 1, **more}
                 for n, order in enumerate(orders, first)]
        self.ok("publish", "--ndjson", stdin="".join(json.dumps(line) + "\n" for line in lines))

    def install_outbox(self):
        self.ok("outbox", "install", "--schema", "billing", "--store", self.url, template=True)
        self.ok("outbox", "route", "*", "kafka", "--schema", "billing")

    def enqueue(self, messages, kind=TYPE):
        """Pairs of an aggregate's key and a payload."""
        rows = ", ".join(f"('acme', 'pedido', '{key}', '{kind}', '1.0.0', '{json.dumps(payload)}', 'a loja', '{uuid.uuid4()}')" for key, payload in messages)
        if self.postgres:
            self.sql(f"SELECT billing.outbox_enqueue(a, b, c, d, e, f, g, h::uuid) FROM (VALUES {rows}) m (a, b, c, d, e, f, g, h)")
            return
        self.sql("INSERT INTO billing.outbox_enqueue (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, "
                 f"correlation_id) VALUES {rows}")

    def lanes(self):
        return self.rows("outbox", "lanes", "--schema", "billing")

    def handled(self):
        path = self.path / "handled"
        return parsed(path.read_text().rpartition("\n")[0]) if path.exists() else []

    def orders(self):
        return [event["payload"]["pedido"] for event in self.handled()]


def consume(*words):
    return ("consume", "--colony", "stock", "--type", TYPE, *words, "--exec", sys.executable, "-S", "handler.py")


def in_order(pairs):
    """Whether the first appearances of each key's numbers are 1, 2, 3 and so on."""
    highest = {}
    for key, number in pairs:
        if int(number) > highest.get(key, 0) + 1:
            return False
        highest[key] = max(int(number), highest.get(key, 0))
    return True


def together(*cases):
    with concurrent.futures.ThreadPoolExecutor(len(cases)) as pool:
        for future in [pool.submit(case) for case in cases]:
            future.result()


def on_both_stores(case):
    """Decorator: runs case(postgres) for both values, side by side."""
    return lambda: together(lambda: case(False), lambda: case(True))


def run(names):
    """As tap.run(), with a broker or the mock."""
    try:
        suffix = " (mock cluster)" if cluster().get("mock") else ""
        with Service(None), Service(None, postgres=True):  # prepares the templates that threads share
            pass
    except tap.Skipped as reason:
        print(f"1..0 # SKIP {reason}")
        return
    tap.run({name + suffix: case for name, case in names.items()})
