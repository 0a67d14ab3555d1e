"""A destination has its own concurrency and rate."""
import collections
import json
import subprocess
import threading
import time

import clock
from model import OUTBOXES, WEBHOOK, require
from program import TIMEOUT_S
from registry import IDLE, operation

REPLICAS, RATE, CONCURRENCY = 3, 3, 2


class Requests:
    """Keeps each request open for a moment, so that those under way at once overlap."""

    def __init__(self):
        self.room, self.too_many = threading.Semaphore(CONCURRENCY), False

    def __call__(self):
        self.too_many |= not self.room.acquire(blocking=False)
        time.sleep(0.05)
        self.room.release()


@operation(when=lambda world: not world.services and not world.is_earlier and not world.is_halted(), weight=0.5, outbox=OUTBOXES, per_tenant=(False, True))
def deliver_with_limits(world, outbox, per_tenant):
    """An hour passes, and three workers run at once under one hourly rate and one concurrency."""
    clock.end_backoffs(world)
    clock.end_rate_periods(world)
    webhook = {"url": world.outside.url, "allow_networks": ["127.0.0.1/32"], "secret_file": "erp.secret"}
    limited = {"name": WEBHOOK, "webhook": webhook, "concurrency": CONCURRENCY,
               "rate_limit": {"max": RATE, "period_ms": 3600000, "per_tenant": per_tenant}}
    (world.folder / "limited.yaml").write_text(json.dumps({**world.configuration(), "destinations": [limited]}))
    words = ["worker", "run", "--config", "limited.yaml", "--source", outbox, "--destination", WEBHOOK, "--once"]
    world.commands.append(f"for each in $(seq {REPLICAS}); do trilha {' '.join(words)} & done; wait")
    first, may_fail = len(world.model.calls), world.commands_may_fail()
    requests = world.outside.on_request = Requests()
    workers = [world.program.start(world.folder, words, world.environment(), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
               for _ in range(REPLICAS)]
    try:
        texts = [each.communicate(timeout=2 * TIMEOUT_S)[0] for each in workers]
    finally:
        world.outside.on_request = None
        for each in workers:
            each.kill()
    world.raise_outside_errors()
    for worker, text in zip(workers, texts, strict=True):
        require(may_fail or worker.returncode == 0 or world.explains(text), 0, "a worker with limits fails", text[-2000:])
    calls = collections.Counter(call.item.tenant if per_tenant else "all" for call in world.model.calls[first:] if call.sink == WEBHOOK)
    require(max(calls.values(), default=0) <= RATE, 1, "three workers exceed their rate limit", calls)
    require(not requests.too_many, 1, "three workers exceed their concurrency", calls)
    return None if calls else IDLE
