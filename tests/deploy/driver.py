# deploy: runs one history under traffic, and returns its faults. Each method step_VERB is a step: see README.md.
import contextlib
import dataclasses
import json
import pathlib
import random
import signal
import sqlite3
import subprocess
import threading
import time
from collections.abc import Callable

from deploy.database import SCHEMA, Database
from deploy.histories import TYPES, Build, History
from deploy.hosts import Host, Launch, Replica
from deploy.oracle import Effect, Message, Oracle
from support import postgres, wait_until
from support.receiver import Receiver, Request

ORDERS, JAMMED_ORDER = 4, 0
TRAFFIC_PAUSE_S = 0.25
PATIENCE_S = 60  # without progress. A relay needs 20 s to forget a killed one.


class Service(Receiver):
    """Gets the effects outside the database, at a path that ends with their feature."""

    def __init__(self) -> None:
        self.effects: list[Effect] = []
        self.kills = 0
        super().__init__()

    def respond(self, request: Request) -> int:
        payload = json.loads(request.body)
        if pathlib.Path(payload["jam"]).is_file():
            return 500
        self.effects.append(Effect(request.path.rpartition("/")[2], payload["number"], request.headers["webhook-id"], self.kills))
        time.sleep(random.uniform(0, payload["work_ms"]) / 1000)
        return 200


class Run(contextlib.ExitStack):
    def __init__(self, history: History, host: Host, store: str, program: pathlib.Path, folder: pathlib.Path) -> None:
        super().__init__()
        self.history, self.host, self.program, self.folder = history, host, program, folder
        self.builds = dict(enumerate(history.builds, 1))
        self.database, self.service = self.enter_context(Database(store, folder)), self.enter_context(Service())
        self.oracle, self.faults, self.random = Oracle(history.builds), list[str](), random.Random(history.steps)
        self.live: dict[str, Replica] = {}
        self.launched: list[Replica] = []
        self.released: tuple[int, Build] = 0, ()  # the newest build that was started
        self.sent, self.jam = 0, folder / "jam"
        self.sending = threading.Lock()  # held for each enqueue, and for each change of `live`
        self.journal = self.enter_context((folder / "journal").open("w", buffering=1))

    def note(self, text: str) -> None:
        print(f"{time.strftime('%H:%M:%S', time.gmtime())} {text}", file=self.journal)

    def relays(self) -> list[Build]:
        return [each.launch.build for each in self.live.values() if each.launch.has_relay]

    def send(self, message_type: str | None = None, order: int | None = None, work_ms: int = 10, jam: str = "") -> None:
        with self.sending:
            if not self.live:
                return
            self.sent += 1
            message = Message(self.sent, message_type or self.random.choice(TYPES), self.random.randrange(ORDERS) if order is None else order)
            name = self.random.choice(list(self.live))
            self.note(f"  {message} through {name}")
            try:
                self.live[name].enqueue(message.type, message.order, {"number": message.number, "work_ms": work_ms, "jam": jam})
            except (OSError, AssertionError, sqlite3.Error, postgres.Error) as failure:
                self.faults.append(f"{name} cannot enqueue {message.type}: {str(failure)[-1000:]}")
            else:
                self.oracle.enqueued(message, self.relays(), self.service.kills)

    def launch(self, name: str, number: int, build: Build | None = None, **options: bool) -> Replica:
        build, (newest, stored) = build or self.builds[number], self.released
        is_release = number >= newest and build != stored
        self.released = (number, build) if is_release else self.released
        files = self.folder / f"{len(self.launched) + 1:02}-{name}"
        replica = self.host.start(Launch(build, self.database, self.service.url, files, migrates_from=stored if is_release else None, **options))
        self.callback(replica.close)
        self.launched.append(replica)
        return replica

    def becomes_ready(self, replica: Replica) -> bool:
        wait_until(lambda: replica.process.poll() is not None or replica.is_ready(), lambda: f"the start ends:\n{replica.log()[-2000:]}")
        return replica.process.poll() is None

    def step_start(self, *names: str, has_relay: bool = True, has_schedule: bool = False) -> None:
        before = self.effects()
        for name, replica in [(name, self.launch(name, int(name[1:]), has_relay=has_relay, has_schedule=has_schedule)) for name in names]:
            assert self.becomes_ready(replica), f"{name} did not start:\n{replica.log()[-2000:]}"
            with self.sending:
                self.oracle.note_absence(self.relays(), before)
                self.live[name] = replica
                if has_relay:
                    self.oracle.started(replica.launch.build)
                self.oracle.note_builds(self.relays(), before)

    def step_web(self, *names: str) -> None:
        self.step_start(*names, has_relay=False)

    def step_fail(self, number: str) -> None:
        replica = self.launch(f"fails{number}", int(number), fails=True)
        wait_until(lambda: replica.process.poll() is not None, lambda: f"the start fails:\n{replica.log()[-2000:]}")
        assert any(text in replica.log() for text in ("a provider failed", "in use")), f"the start failed for another reason:\n{replica.log()[-2000:]}"

    def step_forget(self, number: str) -> None:
        """If nothing stops the release, its authors never learn of the line, and the history goes on without it."""
        build, before = self.builds[int(number)], {each.key: each.name for each in self.builds[int(number) - 1]}
        renamed = [each for each in build if before.get(each.key, each.name) != each.name]
        without = tuple(dataclasses.replace(each, formerly=None) if each in renamed else each for each in build)
        lines = [self.host.line.format(each.formerly) for each in renamed]
        replica = self.launch(f"forgets{number}", int(number), without)
        if self.becomes_ready(replica):
            self.faults.append(f"build {number} starts without its line")
            self.builds[int(number)] = without
            self.terminate(replica)
        elif not any(line in replica.log() for line in lines):
            self.faults.append(f"the refusal of build {number} lacks its line:\n{replica.log()[-2000:]}")

    def leave(self, name: str) -> Replica:
        before = self.effects()
        with self.sending:
            replica = self.live.pop(name)
            self.oracle.note_builds(self.relays(), before)
        assert replica.process.poll() is None, f"{name} ended by itself:\n{replica.log()[-2000:]}"
        return replica

    def terminate(self, replica: Replica) -> None:
        replica.process.terminate()
        wait_until(lambda: replica.process.poll() is not None, lambda: f"it ends after SIGTERM:\n{replica.log()[-2000:]}")
        assert replica.process.returncode in (0, -signal.SIGTERM, 128 + signal.SIGTERM), f"status {replica.process.returncode}:\n{replica.log()[-2000:]}"

    def step_stop(self, name: str) -> None:
        self.terminate(self.leave(name))

    def step_kill(self, name: str) -> None:
        self.send(work_ms=300)
        replica = self.leave(name)
        with self.sending:
            replica.close()
            self.service.kills += 1

    def step_send(self, count: str) -> None:
        for _ in range(int(count)):
            self.send()

    def step_burst(self) -> None:
        for _ in range(10):
            self.send(order=1, work_ms=200)

    def step_jam(self, *types: str) -> None:
        self.jam.touch()
        for message_type in types or self.random.sample(TYPES, self.random.randint(1, len(TYPES))):
            self.send(message_type, JAMMED_ORDER, jam=str(self.jam))

    def step_unjam(self) -> None:
        self.jam.unlink(missing_ok=True)
        self.database.end_backoffs()

    def step_unroute(self, message_type: str, name: str) -> None:
        if (message_type, name) in self.database.routes():
            subprocess.run([self.program, "outbox", "route", "--remove", message_type, name, "--store", self.database.url, "--schema", SCHEMA],
                           check=True, capture_output=True)

    def step_age(self) -> None:
        self.database.age([each.process.pid for each in self.launched if each.process.returncode is not None])

    def await_none(self, left: Callable[[], object]) -> object:
        """Lets time pass until `left` returns nothing, or the same for too long. Returns its last result."""
        last, since = None, time.monotonic()
        while (now := left()) and time.monotonic() - since < PATIENCE_S:
            last, since = now, since if now == last else time.monotonic()
            self.step_age()
            if not self.jam.exists():
                self.database.end_backoffs()
            time.sleep(0.5)
        return now

    def step_settle(self) -> None:
        build, everyone = self.relays()[0], [each for build in self.builds.values() for each in build]
        changing = [each for each in build if each.retired or each.formerly]
        wanted = {(each.type, each.name) for each in changing if not each.retired}
        kept = {(each.type, each.name) for each in everyone if each.key not in {one.key for one in changing}}
        unwanted = {(each.type, each.name) for each in everyone} - kept - wanted
        if wrong := self.await_none(lambda: sorted((self.database.routes() & (wanted | unwanted)) ^ wanted)):
            self.faults.append(f"these routes do not follow the only live build: {wrong}")
        for message_type in TYPES:
            self.send(message_type, JAMMED_ORDER)

    def effects(self) -> list[Effect]:
        rows = self.database.query("SELECT feature, number, message_id FROM effects ORDER BY id")
        return [*(Effect(feature, int(number), message_id) for feature, number, message_id in rows), *self.service.effects]

    def step_drain(self) -> None:
        """A message of an absent handler holds up its aggregate at that name, so the handlers that share a name with one are left out."""
        live = {each.key for build in self.relays() for each in build}
        everyone = [each for build in self.builds.values() for each in build]
        held = {each.name for each in everyone if each.key not in live}
        awaited, last = live - {each.key for each in everyone if each.name in held}, self.sent

        def lacking() -> dict[object, list[int]]:
            effects = self.effects()
            with self.sending:
                missing = self.oracle.missing(effects)
            return {key: early for key, numbers in missing.items() if key in awaited and (early := [each for each in numbers if each <= last])}

        if left := self.await_none(lacking):
            self.faults.append(f"live handlers do not get these messages: {left}")

    def run_steps(self) -> None:
        ending = threading.Event()

        def keep_sending() -> None:
            while not ending.wait(TRAFFIC_PAUSE_S):
                self.send()

        traffic = threading.Thread(target=keep_sending)
        traffic.start()
        try:
            for step in self.history.steps.split("; "):
                self.note(step)
                verb, *words = step.split()
                getattr(self, f"step_{verb}")(*words)
                self.step_send("3")
        finally:
            ending.set()
            traffic.join()

    def run(self) -> list[str]:
        try:
            self.run_steps()
            self.note("the end")
            self.step_unjam()
            self.await_none(lambda: [each for each in (self.oracle.missing(self.effects()), self.database.undelivered()) if each])
            for name in list(self.live):
                self.step_stop(name)
        except AssertionError as failure:
            return [*self.faults, str(failure)]
        left = [f"{count} messages are {status} at {name}" for name, status, count in self.database.undelivered()]
        return self.faults + self.oracle.faults(self.effects()) + left
