# support: a store whose audit trail or disk refuses writes.
import contextlib
import functools
import resource
import signal
import sqlite3
import subprocess

from support import postgres
from support.server import KIND, Server
from support.stores import parsed

POSTGRES = KIND == "postgresql"
OUTBOX = ("--schema", "billing")
CORRELATION = "a8767a61-82e6-4978-b826-563ee88b6727"
ACCEPTED = "01a22b42-62b6-70d6-925b-e4ab243a1dc6"
TRAILS = ("core.audit_log", "billing.outbox_operation", "billing.outbox_upkeep", "billing.outbox_service_change", "billing.outbox_restore_step")
# That somebody works here, which is no action of an operator's: workers, how far an import is, a consumer's lease, what it promises and the place for its
# cursors.
PRESENCE = ("billing.outbox_worker", "billing.outbox_import", "core.consumer_lease", "core.handler_guarantee", "core.colony_schema", "core.fencing",
            "core.service_instance")


def named(table):
    return table if POSTGRES else table.replace(".", "_")


class Scene:
    """A store with an outbox beside the log, seen from behind."""

    def __init__(self, server):
        self.server, self.store = server, server.store
        for words in (("install",), ("route", "*", "erp")):
            self.verb("outbox", *words)

    def sql(self, text):
        """Rows as tuples of texts."""
        if POSTGRES:
            return postgres.query(self.server.database.url, text)
        with contextlib.closing(sqlite3.connect(self.store.path / "trilha.db", isolation_level=None, timeout=60)) as database:
            return [tuple(map(str, row)) for row in database.execute(text).fetchall()]

    def run(self, *words, **more):
        return self.store.run(*words, **more)

    def verb(self, noun, name, *words, status=0, **more):
        outcome = self.run(noun, name, *OUTBOX, *words, **more)
        assert outcome.status == status, outcome
        return outcome

    def say(self, key):
        values = f"('acme', 'invoice', '{key}', 'invoice.issued', '1.0.0', '{{\"total\": 1}}', 'billing', '{CORRELATION}'"
        if POSTGRES:
            self.sql(f"SELECT * FROM billing.outbox_enqueue{values}::uuid)")
        else:
            self.sql("INSERT INTO billing_outbox_enqueue (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, "
                     f"correlation_id) VALUES {values})")

    def delayed_message(self):
        """The id of a message that is due in 2100."""
        values = f"('acme', 'invoice', '1', 'invoice.issued', '1.0.0', '{{}}', 'billing', '{CORRELATION}', '2100-01-01T00:00:00Z')"
        self.sql(f"SELECT billing.outbox_enqueue_delayed{values}" if POSTGRES else "INSERT INTO billing_outbox_enqueue_delayed (tenant_id, aggregate_type, "
                 f"aggregate_key, message_type, version, payload, origin, correlation_id, due_at) VALUES {values}")
        return self.sql(f"SELECT message_id FROM billing{'.' if POSTGRES else '_'}outbox_delayed")[0][0]

    def dead_message(self, key):
        """The id of a message that its destination refused."""
        self.say(key)
        self.verb("worker", "run", "--destination", "erp", "--once", "--exec", "sh", "-c", "exit 65")
        return next(lane["message_id"] for lane in parsed(self.verb("outbox", "lanes", "--json").out) if lane["aggregate_key"] == key)

    def accept(self):
        when = "clock_timestamp() - interval '5 hours'" if POSTGRES else "(CAST(strftime('%s', 'now') AS INTEGER) - 18000) * 1000000"
        column = "accepted_at" if POSTGRES else "accepted_us"
        self.sql(f"INSERT INTO {named('billing.inbox_message')} (tenant_id, consumer, message_id, payload_sha256, {column}, result) "
                 f"VALUES ('acme', 'stock', '{ACCEPTED}', '{'0' * 64}', {when}, 'r-7')")

    def tables(self):
        if POSTGRES:
            known = self.sql("SELECT schemaname || '.' || tablename FROM pg_tables WHERE schemaname NOT IN ('pg_catalog', 'information_schema')")
        else:
            known = self.sql("SELECT name FROM sqlite_schema WHERE type = 'table' AND name NOT LIKE 'sqlite_%'")
        return sorted({row[0] for row in known} - set(map(named, PRESENCE)))

    def everything(self):
        """What every table holds, empty ones left out."""
        if POSTGRES:
            rows = self.sql(" UNION ALL ".join(f"SELECT '{table}', t::text FROM {table} t" for table in self.tables()))
        else:
            with contextlib.closing(sqlite3.connect(self.store.path / "trilha.db", timeout=60)) as database:
                rows = [(table, tuple(map(str, row))) for table in self.tables() for row in database.execute(f"SELECT * FROM {table}")]
        held = {}
        for table, row in rows:
            held.setdefault(table, []).append(row)
        return {table: sorted(rows) for table, rows in held.items()}

    def trail(self):
        """How often each action was written."""
        rows = self.sql(" UNION ALL ".join(f"SELECT action, count(*) FROM {named(table)} GROUP BY action" for table in TRAILS))
        return {action: int(count) for action, count in rows}

    @contextlib.contextmanager
    def full(self):
        """The trail takes no row."""
        if POSTGRES:
            self.sql("CREATE FUNCTION public.no_room() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE EXCEPTION 'no room' USING ERRCODE = "
                     "'53100'; END $$; " + "; ".join(f"CREATE TRIGGER no_room BEFORE INSERT ON {table} FOR EACH ROW EXECUTE FUNCTION "
                                                     "public.no_room()" for table in TRAILS))
        else:
            for table in map(named, TRAILS):
                self.sql(f"CREATE TRIGGER no_room_{table} BEFORE INSERT ON {table} BEGIN SELECT RAISE(ABORT, 'no room'); END")
        try:
            yield
        finally:
            if POSTGRES:
                self.sql("DROP FUNCTION public.no_room() CASCADE")
            else:
                for table in map(named, TRAILS):
                    self.sql(f"DROP TRIGGER no_room_{table}")


@contextlib.contextmanager
def full_disk(scene, pid):
    """On SQLite no file of the server's grows any more, its log neither; a PostgreSQL server says that its disk is full."""
    if POSTGRES:
        with scene.full():
            yield
        return
    resource.prlimit(pid, resource.RLIMIT_FSIZE, (0, resource.RLIM_INFINITY))
    try:
        yield
    finally:
        resource.prlimit(pid, resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY, resource.RLIM_INFINITY))


class Patient(Server):
    """A server that is not killed for writing beyond its limit: it is told, as by a full disk."""

    def start(self, *words):
        signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
        run, subprocess.Popen = subprocess.Popen, functools.partial(subprocess.Popen, restore_signals=False)
        try:
            super().start(*words)
        finally:
            subprocess.Popen = run
