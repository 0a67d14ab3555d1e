# release: an application's transactions and a release's processes, which an upgrade must not harm.
import collections
import ctypes
import json
import random
import threading
import time
import uuid

from release import scenario
from release.deployment import SERVER, TIMEOUT_S, records
from support import postgres, wait_until

SAMPLE_S = 0.02
# The application's lock waits, and whether an upgrade is waiting too. Upgrades connect as the owner.
WAITS = """SELECT l.pid || ' ' || l.waitstart, extract(epoch FROM clock_timestamp() - l.waitstart), EXISTS (SELECT FROM pg_stat_activity u
        WHERE u.usename = '{owner}' AND u.wait_event_type IN ('Lock', 'Timeout') AND u.pid = ANY (pg_blocking_pids(l.pid)))
    FROM pg_locks l JOIN pg_stat_activity a USING (pid) WHERE a.datname = '{database}' AND a.usename <> '{owner}' AND l.waitstart IS NOT NULL"""


def enqueue(key):
    return f"SELECT billing.outbox_enqueue('acme', 'invoice', '{key}', 'invoice.issued', '1.0.0', '{{}}', 'billing', '{scenario.CORRELATION}');"


def accept():
    return f"SELECT billing.inbox_accept('acme', 'stock', '{uuid.uuid4()}', repeat('a', 64));"


class Session:
    """A connection of its own, whose statements may wait while other threads go on."""

    def __init__(self, url):
        self.pq = postgres._libpq()
        self.connection = self.pq.PQconnectdb(url.encode())
        self.pid = self.pq.PQbackendPID(ctypes.c_void_p(self.connection))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.pq.PQfinish(self.connection)

    def run(self, sql):
        self.pq.PQclear(self.pq.PQexec(self.connection, sql.encode()))
        assert not (error := self.pq.PQerrorMessage(self.connection)), error.decode()


class Traffic:
    """Producers and inbox consumers in overlapping transactions, about 200 a second, and the last release's publisher, consumer and workers.
    Without a `program` there are only the transactions: whoever skips a release stops its processes first.

    A loaded machine stretches the upgrade's own work. So a lock wait is measured by counting the samples in which the upgrade waited
    too, which load can only make fewer. The work is bounded separately, by the rows that it reads."""

    def __init__(self, site, program):
        self.site, self.program = site, program
        self.done, self.samples, self.longest_s = collections.Counter(), collections.Counter(), 0
        self.failures, self.stopping = [], threading.Event()

    def start_processes(self):
        site = self.site
        site.run(*scenario.CONSUME, "--once", "--shell", "true", role="writer", program=self.program)  # a new cursor starts at the end
        commands = {"publisher": ("writer", "publish", "--ndjson", "--json"),
                    "consumer": ("writer", *scenario.CONSUME, "--each", "--shell", "cat >>handled"),
                    **{f"worker{n}": ("relay", *scenario.worker_for(site, "erp"), "--stdout") for n in range(2)}}
        return {name: site.start(name, *words, role=role, program=self.program) for name, (role, *words) in commands.items()}

    def has_begun(self):
        site = self.site
        return site.read("handled") and all(site.read(f"worker{n}.out") for n in range(2)) if self.program else self.done

    def __enter__(self):
        site = self.site
        self.processes = self.start_processes() if self.program else {}
        jobs = [(self.publish,)] if self.program else []
        if site.postgres:
            kinds = {"enqueue new": lambda: enqueue(uuid.uuid4()), "enqueue known": lambda: enqueue(random.randrange(20)), "accept": accept,
                     "enqueue twice": lambda: enqueue(threading.get_ident()) + "SELECT pg_sleep(0.05);" + enqueue(uuid.uuid4()),
                     "enqueue reaction": lambda: accept() + "SELECT pg_sleep(0.01);" + enqueue(uuid.uuid4())}
            jobs += [(self.sample,), *2 * [(self.transact, *kind) for kind in kinds.items()]]
        else:
            jobs += [(self.enqueue_on_sqlite,)]
        self.threads = [threading.Thread(target=self.guard, args=job, daemon=True) for job in jobs]
        for thread in self.threads:
            thread.start()
        wait_until(lambda: self.failures or self.has_begun(), "all clients work")
        return self

    def guard(self, job, *arguments):
        try:
            job(*arguments)
        except Exception as error:
            self.failures.append(error)

    def transact(self, kind, statements):
        with Session(self.site.url("producer")) as session:
            while not self.stopping.is_set():
                session.run(f"BEGIN; {statements()} SELECT pg_sleep(0.01 + 0.04 * random()); COMMIT")
                self.done[kind, session.pid] += 1

    def enqueue_on_sqlite(self):
        while not self.stopping.wait(0.01):
            scenario.enqueue(self.site, (str(uuid.uuid4()),) * 2)
            self.done["enqueue", 0] += 1

    def publish(self):
        while not self.stopping.is_set():
            self.processes["publisher"].stdin.write(json.dumps(scenario.order(str(uuid.uuid4()))).encode() + b"\n")
            wait_until(lambda: len(self.site.read("publisher.out").splitlines()) > self.done["publish", 0], "the publisher answers")
            self.done["publish", 0] += 1

    def sample(self):
        while not self.stopping.is_set():
            time.sleep(SAMPLE_S)
            for wait, seconds, upgrade_waits in postgres.query(SERVER, WAITS.format(owner=self.site.role("owner"), database=self.site.name)):
                self.samples[wait] += upgrade_waits == "t"
                self.longest_s = max(self.longest_s, float(seconds))

    def goes_on(self):
        before = dict(self.done)
        wait_until(lambda: self.failures or all(self.done[key] > count + 2 for key, count in before.items()), "every client has made progress")
        assert not self.failures, self.failures

    def sent(self):
        return {message["message_id"] for n in range(2) for message in records(self.site.read(f"worker{n}.out"))}

    def __exit__(self, failure, *_):
        try:
            if failure:
                return
            self.goes_on()
        finally:
            self.stopping.set()
        for thread in self.threads:
            thread.join(TIMEOUT_S)
        assert not self.failures, self.failures
        if self.program:
            self.check_processes()
        if self.site.postgres:
            print(f"# {self.done.total()} transactions; longest lock wait by the clock: {self.longest_s:.2f} s")
            assert max(self.samples.values(), default=0) * SAMPLE_S < 0.8, self.samples.most_common(1)

    def check_processes(self):
        site, enqueued = self.site, sum(count * (2 if "twice" in kind else 1) for (kind, _), count in self.done.items() if kind.startswith("enqueue"))
        assert {answer["status"] for answer in records(site.read("publisher.out"))} == {"ok"}
        wait_until(lambda: len(self.sent()) >= enqueued, "every message is sent")
        wait_until(lambda: len(records(site.read("handled"))) >= self.done["publish", 0], "every event is handled")
        for name, process in self.processes.items():
            errors = [line for line in site.read(f"{name}.err").splitlines() if "STORE_" in line]
            late_heartbeats = [line for line in errors if "relay.unregistered code=STORE_BUSY" in line]  # on a loaded machine; they are repeated
            assert process.poll() is None and errors == late_heartbeats, (name, site.read(f"{name}.err"))
