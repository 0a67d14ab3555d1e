"""Processes of `trilha serve`. After every step they get time to finish their work, so that a seed repeats its history."""
import json
import math
import signal
import subprocess
import time

import clock
from model import COLONIES, DESTINATIONS, LOG, OUTBOXES, WEBHOOK, Violation, require
from program import TIMEOUT_S


class Service:
    def __init__(self, world, **overrides):
        self.world, self.program, self.refused = world, world.program, False
        world.state["services"] = number = world.state.get("services", 0) + 1
        self.file, self.log = f"service-{number}.yaml", world.folder / f"service-{number}.log"
        self.write(**overrides)
        world.commands.append(f"trilha serve --config {self.file} &")
        with open(self.log, "w", encoding="utf-8") as log:
            self.process = self.program.start(world.folder, ["serve", "--verbose", "--config", self.file], world.environment(),
                                              stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        world.services.append(self)
        self.wait_for_line("serve.started", 1)

    def write(self, **overrides):
        world = self.world
        webhook = {"url": world.outside.url, "allow_networks": ["127.0.0.1/32"], "secret_file": "erp.secret"}
        consumers = [{"colony": colony, "types": world.model.colonies[colony], "from": "start", "each": True, "timeout_ms": 600000,
                      "command": world.outside.command(colony), **world.consumer_flags[colony]} for colony in COLONIES]
        parts = {"destinations": [{"name": LOG, "log": {}}, {"name": WEBHOOK, "webhook": webhook}], "consumers": consumers}
        (world.folder / self.file).write_text(json.dumps({**world.configuration(), **parts, "serve": {"status": {"port": 0}}, **overrides}))

    def text(self):
        return self.log.read_text(errors="replace")

    def require_running(self):
        require(self.process.poll() is None, 0, "`trilha serve` ended by itself", self.text()[-2000:])

    def wait_for_line(self, event, count):
        end = time.monotonic() + TIMEOUT_S
        while self.text().count(event) < count:
            self.require_running()
            require(time.monotonic() < end, 0, f"`trilha serve` does not log {event}", self.text()[-2000:])
            time.sleep(0.02)

    def reload(self, event="serve.reloaded", **overrides):
        self.write(**overrides)
        count = self.text().count(event)
        self.world.commands.append(f"kill -HUP the service of {self.file}")
        self.process.send_signal(signal.SIGHUP)
        self.wait_for_line(event, count + 1)
        self.refused = bool(overrides)

    def stop(self):
        self.require_running()
        self.world.commands.append(f"kill the service of {self.file}")
        self.process.terminate()
        try:
            require(self.process.wait(TIMEOUT_S) == 0, 0, "`trilha serve` fails when it is stopped", self.text()[-2000:])
        except subprocess.TimeoutExpired:
            self.kill()
            raise Violation(0, "`trilha serve` does not stop", self.text()[-2000:]) from None

    def kill(self):
        self.process.kill()
        self.process.wait()


def remaining_work(world):
    """What the services still have to do. Workers come first, because they feed the consumers."""
    for outbox in OUTBOXES:
        for lane in world.movable_lanes(outbox):
            if lane["destination"] in DESTINATIONS and not (lane.get("held") and world.is_blocked(lane)):
                clock.end_backoffs(world)
                return f"a lane to {lane['destination']}", lane
    cursors = {(row["colonia"], row["tipo"]): row for row in world.read("consumers", "list")}
    for colony in (each for each in COLONIES if not world.colony_waits(each)):
        for name in world.model.colonies[colony]:
            if cursors.get((colony, name), {}).get("lag_events", math.inf) > 0:
                return "a consumer's lag", cursors.get((colony, name))
    return None


def wait_until_idle(world):
    def require_idle():
        for service in world.services:
            service.require_running()
        if work := remaining_work(world):
            raise Violation(1, f"a running service leaves {work[0]}", f"{work[1]}\n{world.services[-1].text()[-1500:]}")
    if world.services and not world.is_halted():
        world.eventually(require_idle)
