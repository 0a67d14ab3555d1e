# support: a log with four old months on the store under test, and its twin.
"""The program is the first argument. TRILHA_TEST_STORE is sqlite, postgresql or partitioned."""
import contextlib
import json
import os
import random
import secrets
import signal
import uuid

from support import postgres, postgres_store, program, tap, wait_until
from support.lifecycle import Database
from support.stores import parsed

KIND = "partitioned" if os.environ.get("TRILHA_TEST_PARTITIONED") else os.environ.get("TRILHA_TEST_STORE", "sqlite")
MARKER = "_trilha-archive"
MONTHS = ("2024-01", "2024-02", "2024-03", "2024-04")
TYPES = ("pedido.criado", "pedido.pago", "pedido.raro")
COLUMNS = ("event_id, tipo, versao_schema, timestamp, origem, correlacao_id, payload, criado_em, tenant_id, company_id, aggregate_type, aggregate_key, "
           "aggregate_sequence, causation_id, traceparent, tracestate")
TEXTS = ("plain", "ação \U0001f33f", "quote ' and \" and \\", "line\nbreak", "")
on_postgresql = tap.only_if(KIND != "sqlite")


def literal(value):
    return "NULL" if value is None else str(value) if isinstance(value, int) else "'" + value.replace("'", "''") + "'"


def event_row(dice, month, n):
    """Ids and correlations are small numbers, so that tests/log/archive/twin.c can name them."""
    def sometimes(value):
        return value if dice.random() < 0.6 else None
    stored = f"{month}-15T10:00:00.{n % 100:02}Z"
    claimed = f"{month if dice.random() < 0.97 else '2023-12'}-{dice.randint(1, 28):02}T{dice.randint(0, 23):02}:30:00.25Z"
    aggregate = ("order", f"k{n % 7}", n) if dice.random() < 0.5 else (None, None, None)
    return (str(uuid.UUID(int=n)), dice.choices(TYPES, (60, 39, 1))[0], "1.0.0", claimed, dice.choice(("loja", "app")),
            sometimes(str(uuid.UUID(int=dice.randrange(40)))), json.dumps({"pedido": dice.choice(TEXTS), "total": n}, ensure_ascii=False), stored,
            dice.choice(("acme", "beta")) if aggregate[0] else None, sometimes(""), *aggregate, sometimes(str(uuid.UUID(int=dice.getrandbits(128)))),
            sometimes("00-" + "a" * 32 + "-" + "b" * 16 + "-01"), sometimes("k=v"))


def armed(step, action):
    point, _, count = step.partition(":")
    return f"{point}={action}:{count or 1}"


def paused(scene, step, *words):
    process = scene.log.start(*words, TRILHA_FAULT=armed(step, "pause"))
    scene.callback(process.communicate)
    scene.callback(process.kill)
    assert os.WIFSTOPPED(os.waitpid(process.pid, os.WUNTRACED)[1])
    return process


def resumed(process):
    process.send_signal(signal.SIGCONT)
    wait_until(lambda: process.poll() is not None, "the process ends")
    return process.returncode, process.stderr.read().decode()


class Log(Database):
    def fill(self, sizes, seed=1):
        """Old events, written with plain SQL. A failed statement between the months leaves gaps in PostgreSQL's numbers."""
        dice, n = random.Random(seed), self.number("SELECT count(*) FROM {core}event_position")
        for month, size in zip(MONTHS, sizes, strict=False):
            rows = [event_row(dice, month, n + i + 1) for i in range(size)]
            n += size
            self.sql(f"INSERT INTO {{core}}event_log ({COLUMNS}) VALUES " + ", ".join(f"({', '.join(map(literal, row))})" for row in rows))
            if self.is_sqlite:
                self.sql("UPDATE sqlite_sequence SET seq = seq + 5 WHERE name = 'core_event_log'")
            else:
                self.sql("SELECT nextval('core.event_log_sequence_number_seq') FROM generate_series(1, 5)")

    def archive(self, *words, to="cold", **more):
        return self.run("archive", "run", *(("--to", to) if to else ()), "--yes", *words, **more)

    def parts(self):
        return parsed(self.run("archive", "list", "--json").out)

    def replay(self, **more):
        return self.run("events", "replay", "--json", **more).out

    def rows(self):
        return self.sql("SELECT * FROM {core}event_log ORDER BY sequence_number")

    def consume(self, colony, *words, handler="cat >>handled", **more):
        """The sequence numbers that the handler was given."""
        handled = self.folder.path / "handled"
        handled.write_text("")
        self.run("consume", "--colony", colony, "--from", "start", "--once", *words, "--each", "--shell", handler, **more)
        return [int(event["sequence_number"]) for event in parsed(handled.read_text())]

    def refuses(self, statement, text):
        try:
            self.sql(statement)
        except Exception as error:  # each store's driver has its own class
            assert text in str(error), error
        else:
            raise AssertionError(f"accepted: {statement}")


class Scene(contextlib.ExitStack):
    """`log` has `sizes` events in the old months, then `today` of today."""

    def __init__(self, sizes=(30, 20, 25), today=3):
        super().__init__()
        self.sizes, self.today = sizes, today

    def __enter__(self):
        super().__enter__()
        self.folder = self.enter_context(program.Folder())
        self.log = self.database("log")
        self.log.install_log()
        self.log.fill(self.sizes)
        if KIND == "partitioned":
            self.log.run("log", "partition", "--yes")
        if self.today:
            self.log.publish(self.today)
        return self

    def database(self, name, template="template0"):
        if KIND == "sqlite":
            return Log(self.folder, f"sqlite:{self.folder.path}/{name}.db")
        name += "_" + secrets.token_hex(6)
        postgres_store.query_patiently(f"CREATE DATABASE {name} TEMPLATE {template}")
        base, mark, query = postgres_store.SERVER.partition("?")
        log = Log(self.folder, f"{base.rsplit('/', 1)[0]}/{name}{mark}{query}")
        self.callback(postgres_store.query_patiently, f"DROP DATABASE {name} WITH (FORCE)")
        self.callback(postgres.disconnect, log.url)
        return log

    def copy(self, name="twin"):
        if KIND == "sqlite":
            self.log.run("backup", f"{name}.db")
            return self.database(name)
        [(template,)] = self.log.sql("SELECT current_database()")
        postgres.disconnect(self.log.url)
        return self.database(name, template)

    def files(self, pattern="*.parquet"):
        return sorted(path for path in (self.folder.path / "cold").rglob(pattern) if path.is_file() and not path.name.startswith(MARKER))
