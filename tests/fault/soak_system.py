# fault: the system that the recovery soak runs: an application, two workers, a durable consumer and a receiver with an ordered inbox.
import collections
import concurrent.futures
import contextlib
import json
import socket
import threading
import urllib.parse
import uuid

from soak_history import History, lane_of
from support import program, wait_until
from support.lifecycle import InboxReceiver
from support.stores import order

BILLING = ("--schema", "billing")
ATTEMPTS = 10
PAUSE_S = 0.1  # between two writes of a thread
HANDLER = r"""while read -r event; do printf '%s\n' "$event" >>consumed; rest=${event#*'"sequence_number":"'}; echo "ok ${rest%%\"*}"; done"""


class Destination(InboxReceiver):
    """While `failure` is set, it fails every request in that way."""

    def __init__(self, folder, history, with_inbox):
        super().__init__(folder, with_inbox)
        self.history, self.failure, self.counts, self.connections = history, None, collections.Counter(), set()
        self.verify_request = lambda connection, _: self.connections.add(connection) or True
        self.close_request = lambda connection: self.connections.discard(connection) or connection.close()

    def receive(self, headers, body):
        number, failure, held = int(json.loads(body)["pedido"]), self.failure, not self.answering.is_set()
        tenant, key = lane_of(number)
        if headers["ce-tenantid"] != tenant or not urllib.parse.unquote(headers["ce-subject"]).endswith(key):
            self.history.report("payloads of another aggregate", [number])
        status = super().receive(headers, body) if failure in (None, "answers lost") else None
        with self.lock:
            self.counts.update(requests=1, held=int(held), failed=int(failure is not None), accepted=int(status == 200))
        if failure == "connections closed":
            raise ConnectionResetError
        return {None: status, "answers lost": 504}.get(failure, failure)

    def effects(self):
        """(order, message id) in the order of arrival."""
        return [(int(name), message) for name, message, _ in self.booked()]

    def wait_until_idle(self):
        """Handles what dead workers have sent. Connections are accepted in order, so a new one shows that none is queued."""
        with socket.create_connection(self.server_address, program.TIMEOUT_S) as last:
            last.shutdown(socket.SHUT_WR)
            last.recv(1)
        wait_until(lambda: not self.connections, "the receiver is idle")


def kill(process):
    process.kill()
    process.wait()
    for pipe in (process.stdin, process.stdout):
        with contextlib.suppress(BrokenPipeError):
            pipe.close()


class Application:
    """One thread commits orders with their messages. Another publishes events, and repeats each under its id until it is acknowledged."""

    def __init__(self, store, history):
        self.store, self.history = store, history
        self.stopping, self.threads, self.publisher = threading.Event(), [], None
        self.pool = concurrent.futures.ThreadPoolExecutor(2)

    def start(self):
        self.stopping.clear()
        self.threads = [self.pool.submit(self.commit_orders), self.pool.submit(self.publish_events)]

    def stop(self):
        self.stopping.set()
        self.kill_publisher()
        while self.threads:
            self.threads.pop().result(program.TIMEOUT_S)

    def kill_publisher(self):
        if publisher := self.publisher:
            publisher.kill()

    def commit_orders(self):
        while not self.stopping.wait(PAUSE_S):
            number = self.history.orders.begin()
            tenant, key = lane_of(number)
            committed = self.store.commit(f"INSERT INTO orders VALUES ({number})", self.store.enqueue_sql(number, key, tenant))
            self.history.orders.answer(number, committed)

    def publish_events(self):
        while not self.stopping.wait(PAUSE_S):
            number = self.history.events.begin()
            line = json.dumps({**order(number), "payload": {"pedido": str(number)}, "event_id": str(uuid.uuid4())}) + "\n"
            while not (sequence := self.publish(line)) and not self.stopping.wait(2 * PAUSE_S):
                pass
            self.history.events.answer(number, sequence > 0, sequence)
        self.end_publisher()

    def publish(self, line):
        """Returns the sequence number, or 0."""
        if self.publisher is None:
            self.publisher = self.store.folder.start("publish", "--ndjson", "--json", "--store", self.store.service_url, stderr="publisher.log")
        with contextlib.suppress(BrokenPipeError, json.JSONDecodeError):
            self.publisher.stdin.write(line.encode())
            self.publisher.stdin.flush()
            answer = json.loads(self.publisher.stdout.readline())
            if answer["status"] == "ok":
                return int(answer["sequence_number"])
        self.end_publisher()
        return 0

    def end_publisher(self):
        publisher, self.publisher = self.publisher, None
        if publisher:
            kill(publisher)


class System(contextlib.ExitStack):
    def __init__(self, open_store, with_inbox=True):
        super().__init__()
        self.history, self.processes, self.consumed, self.consumed_bytes = History(), {}, {}, 0
        with contextlib.ExitStack() as stack:
            self.folder = stack.enter_context(program.Folder())
            self.destination = stack.enter_context(Destination(self.folder, self.history, with_inbox))
            self.store = open_store(self.folder)
            self.application = Application(self.store, self.history)
            stack.callback(self.application.stop)
            stack.callback(self.store.close)  # first: a write may be waiting for a dead standby
            stack.callback(self.application.stopping.set)
            stack.callback(lambda: self.kill(*self.processes))
            self.install()
            self.start("worker 1", "worker 2", "consumer")
            self.application.start()
            self.push(stack.pop_all())

    def install(self):
        self.store.install()
        self.store.install_log()
        self.store.sql("CREATE TABLE orders (number integer PRIMARY KEY)")
        source = {"name": "billing", "store": self.store.service_url, "schema": "billing", "attempts": ATTEMPTS, "backoff_ms": 1000, "scan_ms": 50}
        self.folder.write("workers.yaml", json.dumps({"sources": [source]}))
        self.folder.write("consumed", "")

    def start(self, *names):
        worker = ("worker", "run", "--config", "workers.yaml", "--source", "billing", "--destination", "erp",
                  "--webhook", f"http://127.0.0.1:{self.destination.server_port}/", "--allow-network", "127.0.0.1/32")
        consumer = ("consume", "--store", self.store.service_url, "--colony", "D-4", "--type", "pedido.criado", "--from", "start",
                    "--timeout", str(program.TIMEOUT_S), "--shell", HANDLER)
        for name in names:
            if name not in self.processes:
                self.processes[name] = self.folder.start(*(consumer if name == "consumer" else worker), stderr=f"{name}.log")

    def kill(self, *names):
        for name in names:
            kill(self.processes.pop(name))

    def log(self, name):
        return (self.folder.path / f"{name}.log").read_text()[-1500:]

    def require_running(self):
        for thread in self.application.threads:
            assert not thread.done(), thread.result()
        for name, process in self.processes.items():
            assert process.poll() is None, f"{name} ended: {self.log(name)}"

    def wait_until(self, condition, what):
        wait_until(lambda: condition() or self.require_running(), lambda: "\n".join([what, str(self.heads()), *map(self.log, self.processes)]))

    def heads(self):
        """(order, message id, whether it is dead) for the first unsettled message of each lane."""
        rows = self.store.sql("SELECT m.payload, m.message_id, l.state FROM {p}outbox_lane l JOIN {p}outbox_message m ON m.aggregate_id = l.aggregate_id "
                              "AND m.aggregate_sequence = (SELECT min(n.aggregate_sequence) FROM {p}outbox_message n "
                              "WHERE n.aggregate_id = l.aggregate_id AND n.aggregate_sequence >= l.head_sequence)")
        return [(int(json.loads(payload)["pedido"]), message, state == "X") for payload, message, state in rows]

    def stored(self):
        events = self.store.sql("SELECT payload, sequence_number FROM {core}event_log WHERE tipo = 'pedido.criado'")
        numbered = {int(json.loads(payload)["pedido"]): int(sequence) for payload, sequence in events}
        self.history.report("events stored twice", range(len(events) - len(numbered)))
        return {int(number) for number, in self.store.sql("SELECT number FROM orders")}, numbered

    def read_consumed(self):
        """Each event's sequence number, in the order of first delivery."""
        with open(self.folder.path / "consumed", "rb") as file:
            file.seek(self.consumed_bytes)
            *lines, _ = file.read().split(b"\n")
        for line in lines:
            self.consumed_bytes += len(line) + 1
            event = json.loads(line)
            self.consumed.setdefault(int(event["payload"]["pedido"]), int(event["sequence_number"]))
        return self.consumed
