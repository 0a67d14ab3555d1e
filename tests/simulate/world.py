"""One history's installation, with the actions that many operations share."""
import base64
import contextlib
import dataclasses
import itertools
import json
import shlex
import shutil
import time
from collections.abc import Callable

import clock
from model import ABSENT, COLONIES, COMMITTED, DESTINATIONS, LOG, OUTBOXES, WEBHOOK, Model, Violation, canaries_in, require
from outside import Outside
from program import subcommand
from registry import HOOKS

FEW_ATTEMPTS, DEFAULT_ATTEMPTS = 3, 10
TIMEOUT_S = 600  # of a handler and a send: a slow machine must not fail them


@dataclasses.dataclass(frozen=True)
class Setup:
    store: str = "sqlite"
    upgrades: bool = False  # the last release is installed at the start
    options: tuple = ()
    default_attempts: bool = False  # otherwise a message has FEW_ATTEMPTS


@dataclasses.dataclass
class Cause:
    """Something outside Trilha that is broken. `trilha doctor` must have a problem of the check `shows`, and may have one of `may_show`.

    Unless `commands_work`, workers and consumers may fail, and with `shows` all delivery may stop.
    `blocks(item)` says which messages the webhook cannot get. Any command may end with a code of `refusals`, and maintenance with one of `obstacles`."""
    remove: Callable
    shows: str | None = None
    may_show: tuple = ()
    level: str = "problem"  # that of `shows`
    commands_work: bool = False
    blocks: Callable = lambda item: False
    refusals: tuple = ()
    obstacles: tuple = ()
    fails_the_log: bool = False  # the log may refuse messages although commands work


class Refused(Exception):
    """A command ended with an error that an outside cause explains. The rest of its step or check is skipped."""


class World(contextlib.ExitStack):
    def __init__(self, installation, setup):
        super().__init__()
        self.installation, self.setup, self.model = installation, setup, Model()
        self.program = installation.previous if setup.upgrades else installation.program
        self.attempts = DEFAULT_ATTEMPTS if setup.default_attempts else FEW_ATTEMPTS
        self.performed, self.effective, self.commands, self.causes, self.state = [], [], [], {}, {}
        self.variables, self.settings, self.consumer_flags = {}, {}, {colony: {} for colony in COLONIES}
        self.services, self.process = [], None
        self.folder = self.store = self.outside = None

    def open(self):
        self.folder = self.installation.new_folder()
        self.callback(shutil.rmtree, self.folder, ignore_errors=True)
        server = next(filter(None, (each(self) for each in HOOKS["server"])), None)
        template, store = self.installation.template(self.program, self.setup.store, server)
        shutil.copytree(template, self.folder, dirs_exist_ok=True, ignore=shutil.ignore_patterns("app.db*"))
        self.store = store.copy(self.folder / "app.db")
        self.callback(lambda: self.store.drop())
        self.outside = Outside(self.model, self.installation.inbox_template(self.program).copy(self.folder / "erp.db"))
        self.callback(self.outside.close)
        self.write_secret(self.outside.secret)
        self.write_configuration()
        if self.store.kind == "postgresql":
            self.run("restore", "acknowledge", "--reason", "copied from a template")
        for each in HOOKS["open"]:
            each(self)
        self.callback(lambda: [service.kill() for service in self.services])

    @property
    def upgraded(self):
        """Whether no earlier release is installed or running."""
        return all(each.program is self.installation.program for each in (self, *self.services))

    @property
    def is_earlier(self):
        return self.program is not self.installation.program

    @property
    def is_mixed(self):
        """Whether services of an earlier release run on upgraded databases."""
        return not self.is_earlier and not self.upgraded

    def commands_may_fail(self):
        return any(not cause.commands_work for cause in self.causes.values())

    def is_halted(self):
        """Whether something is broken for which Trilha refuses to go on, and that the health report must show."""
        return any(cause.shows and not cause.commands_work for cause in self.causes.values())

    def is_blocked(self, lane):
        """Whether an outside cause keeps the lane's head from its destination."""
        head = self.model.by_id.get(lane.get("message_id"))
        if lane.get("held") == "COPY_HELD":
            return head in self.model.inherited
        return self.commands_may_fail() or (lane["destination"] == WEBHOOK and any(not head or cause.blocks(head) for cause in self.causes.values()))

    def eventually(self, check):
        """Calls `check()` until it raises no violation, if a service is running that can still change the result. Waiting excuses no disorder and no leak."""
        end, pause_s = time.monotonic() + self.installation.patience_s, 0.03
        while True:
            try:
                return check()
            except Violation as violation:
                if violation.number in (2, 4, 8) or not self.services or self.outside.errors or time.monotonic() > end:
                    raise
            time.sleep(pause_s)
            pause_s = min(pause_s * 1.5, 1)

    def kill_process(self):
        """Kills the running command. A handler or the receiver calls it."""
        self.process.kill()
        self.outside.ignore_running_processes()

    def write_secret(self, *secrets):
        (self.folder / "erp.secret").touch(0o600)
        (self.folder / "erp.secret").write_text("".join(f"whsec_{base64.b64encode(each).decode()}\n" for each in secrets))

    def configuration(self):
        attempts = {} if self.setup.default_attempts else {"attempts": self.attempts}
        sources = [{"name": outbox, "store": self.store.url, "schema": outbox, **attempts, "timeout_ms": TIMEOUT_S * 1000,
                    "lease_ms": TIMEOUT_S * 1000 + 10000, "scan_ms": 50} for outbox in OUTBOXES]
        return {"store": self.store.url, "keyring": "file:keys", "sources": sources, **self.settings}

    def write_configuration(self):
        """Call it after a change to `store` or `settings`."""
        (self.folder / "trilha.yaml").write_text(json.dumps(self.configuration(), indent=1))

    def environment(self):
        return {"TRILHA_STORE": self.store.url, "TRILHA_KEYRING": "file:keys", **self.variables}

    def run(self, *words, input="", may_fail=False, variables=None, quiet=False):
        """Runs `trilha WORDS`. A failure is a violation unless `may_fail`. A `quiet` command is left out of the printed script."""
        words = [str(word) for word in words]
        if not quiet:
            self.commands.append("trilha " + shlex.join("HANDLER" if "/dev/tcp" in word else word for word in words))
        try:
            result = self.program.run(self.folder, words, self.environment() | (variables or {}), input, may_fail,
                                      started=lambda process: setattr(self, "process", process))
        except Violation as failure:
            if self.explains(failure.detail):
                raise Refused from failure
            raise
        finally:
            self.raise_outside_errors()
        leaked = [item for item in self.model.items if item.erased and item.number in canaries_in(result.stderr)]
        require(not leaked, 4, f"`trilha {subcommand(words)}` logs an erased value", leaked)
        return result

    def attempt(self, *words, unless):
        """Returns whether the command succeeded. It may fail only with one of the codes in `unless`."""
        result = self.run(*words, may_fail=True)
        require(not result.returncode or result.code in unless, 0, f"`trilha {subcommand(words)}` failed with {result.code}", result.text[-2000:])
        return not result.returncode

    def explains(self, text):
        return any(code in text for cause in self.causes.values() for code in cause.refusals)

    def raise_outside_errors(self):
        if self.outside.errors:
            raise self.outside.errors[0]

    def read(self, *words, **more):
        """The rows of `trilha WORDS --json`."""
        return self.run(*words, "--json", quiet=True, **more).rows

    def request(self, item):
        return {"tipo": item.type, "versao_schema": item.version, "origem": "app", "event_id": item.id, "tenant_id": item.tenant,
                "aggregate_type": "cart", "aggregate_key": item.key, "payload": item.payload()}

    def acknowledge(self, item, sequence):
        """Records that a publish returned this sequence number."""
        earlier = max((other.sequence or 0 for other in self.model.having(COMMITTED)), default=0)
        require(sequence > earlier, 2, "a publish was acknowledged with a number that is not the highest", f"{item} got {sequence} after {earlier}")
        item.sequence = sequence
        self.model.done[LOG].add(item)

    def publish(self, *items, **more):
        for item in items:
            self.model.commit(item)  # first: a running consumer may get it before the answer arrives
        lines = "".join(json.dumps(self.request(item)) + "\n" for item in items)
        more.setdefault("may_fail", self.commands_may_fail())
        result = self.run("publish", "--ndjson", "--json", input=lines, **more)
        for item, answer in itertools.zip_longest(items, result.rows, fillvalue={}):
            if answer.get("sequence_number"):
                self.acknowledge(item, int(answer["sequence_number"]))
            else:
                require(self.explains(result.text), 0, f"`trilha publish` failed with {result.code}", result.text[-2000:])
                item.state = ABSENT

    def enqueue_statement(self, item, function="outbox_enqueue", **more):
        return self.store.call(f"{{{item.outbox}}}{function}", tenant_id=item.tenant, aggregate_type="order", aggregate_key=item.key,
                               message_type=item.type, version=item.version, payload=json.dumps(item.payload()), origin="app",
                               correlation_id=item.id, message_id=item.id, **more)

    def enqueue(self, *items, commit=True):
        """One business transaction, with a row of the application's and a message for each item."""
        statements = [each for item in items for each in (f"INSERT INTO orders VALUES ({item.number})", self.enqueue_statement(item))]
        for item in items if commit else ():
            self.model.commit(item)
        self.store.sql(*statements, commit=commit)

    def transport(self, destination):
        known = {LOG: ["--bus"], WEBHOOK: ["--webhook", self.outside.url, "--allow-network", "127.0.0.1/32", "--secret-file", "erp.secret"]}
        return known.get(destination) or next(filter(None, (each(self, destination) for each in HOOKS["transport"])))

    def deliver(self, outbox, destination, **more):
        """One run of a worker, after every backoff has passed."""
        clock.end_backoffs(self)
        more.setdefault("may_fail", self.commands_may_fail())
        first = len(self.model.calls)
        result = self.run("worker", "run", "--source", outbox, "--destination", destination, "--once", *self.transport(destination), **more)
        sent = [call for call in self.model.calls[first:] if (call.item.outbox, call.sink) in self.model.paused]
        require(not sent or self.services, 0, "a worker sends to a paused destination", sent)
        inherited = [call for call in self.model.calls[first:] if call.item in self.model.inherited and call.sink == destination]
        require(not inherited, 2, "a copy sends a message that it inherited", inherited)
        return result

    def handler(self, colony, timeout_s=100):
        return ["--each", "--timeout", timeout_s, "--exec", *self.outside.command(colony)]

    def consume(self, colony, timeout_s=TIMEOUT_S, flags=(), **more):
        """One run of a consumer, to the end of the log. A paused or held one would wait."""
        if colony in self.model.paused or self.model.held:
            return None
        types = [word for name in self.model.colonies[colony] for word in ("--type", name)]
        flags = [*flags, *(word for name, value in self.consumer_flags[colony].items() for word in (f"--{name.replace('_', '-')}", value))]
        may_fail, first = more.pop("may_fail", self.commands_may_fail()), len(self.model.calls)
        result = self.run("consume", "--colony", colony, *types, *flags, "--from", "start", "--once", *self.handler(colony, timeout_s),
                          may_fail=may_fail or bool(self.model.inherited), **more)
        inherited = [call for call in self.model.calls[first:] if call.item in self.model.inherited and call.sink == colony]
        require(not inherited, 2, "a copy delivers an event that it inherited", inherited)
        is_held = result.returncode and result.code == "COPY_HELD"
        require(may_fail or is_held or not result.returncode or self.explains(result.text), 0, f"`trilha consume` failed with {result.code}",
                result.text[-2000:])
        return None if is_held else result

    def colony_waits(self, colony: str) -> bool:
        """Whether it is paused, or held in a copy."""
        listed = self.read("consumers", "list", "--colony", colony) if self.model.inherited else ()
        return colony in self.model.paused or any(row["state"] == "held" for row in listed)

    def lanes(self, outbox):
        return self.read("outbox", "lanes", "--source", outbox)

    def movable_lanes(self, outbox):
        return [lane for lane in self.lanes(outbox) if lane["status"] != "DeadLettered" and (outbox, lane["destination"]) not in self.model.paused]

    def dead_letters(self):
        """The open ones."""
        return [row for row in self.read("dlq", "list", "--limit", "500") if row["status"] != "resolved"]

    def drain(self):
        """Runs workers and consumers until they can do no more. Running services do that themselves."""
        for outbox in OUTBOXES:
            self.drain_outbox(outbox)
        for each in HOOKS["drain"]:
            each(self)
        for colony in COLONIES if not self.services else ():
            self.consume(colony, quiet=True)

    def drain_outbox(self, outbox):
        """Ends when all lanes are dead or gone, or when as many runs as a message has attempts moved no head."""
        heads, unchanged = None, 0
        while unchanged < self.attempts:
            lanes = [lane for lane in self.movable_lanes(outbox) if not (self.services and lane["destination"] in DESTINATIONS)]
            if not lanes:
                return
            previous, heads = heads, {(lane["destination"], lane.get("message_id")) for lane in lanes}
            unchanged = unchanged + 1 if heads == previous else 0
            for destination in sorted({lane["destination"] for lane in lanes}):
                self.deliver(outbox, destination, quiet=True)

    def stop_services(self):
        while self.services:
            self.services.pop().stop()
