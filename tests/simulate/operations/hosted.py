"""A Node application hosts the relay of the receiver's destination, and its handler has a bug."""
import clock
from model import OUTBOXES, PLACED, TENANTS, WEBHOOK, require
from operations.node import KILLED, run
from registry import IDLE, operation

STARTS = 6  # four crashes find a message that is not its lane's head
EXIT_STATUSES = {"kills": KILLED, "forgets an await": 1}
HANG_MS = 300


def start(world, outbox, bad=None, fault=None):
    """One life of the application. Nothing here ends a lease: the next process must do that."""
    clock.end_backoffs(world)
    ended = run(world, "host", may_exit=EXIT_STATUSES.get(fault), outbox=outbox, colony=WEBHOOK, bad=bad and bad.id, fault=fault,
                options={"timeoutMs": HANG_MS} if fault == "hangs" else {},
                port=world.outside.servers[0].server_address[1], generation=world.outside.generation)
    world.outside.ignore_running_processes()
    if not ended or fault == "hangs":  # on a busy machine, a good call can pass so short a limit too
        world.model.lose_workers()
    if world.store.kind == "postgresql":
        clock.wait_for_sessions(world)


def start_until_delivered(world, items, complaint, **application):
    for _ in range(STARTS):
        start(world, **application)
        if world.model.done[WEBHOOK].issuperset(items):
            return
    require(False, 8, complaint, (items, world.lanes(application["outbox"])))


@operation(when=lambda world: not (world.causes or world.services or world.commands_may_fail() or world.model.held), options=("node",),
           outbox=OUTBOXES, fault=("throws", "hangs", *EXIT_STATUSES), before=(0, 2))
def hosted_handler_has_a_bug(world, outbox, fault, before):
    """The handler goes wrong for one message, which has others before it and beside it. Those must arrive, and so must that one after the fix."""
    if (outbox, WEBHOOK) in world.model.paused or WEBHOOK not in world.model.routes[outbox]:
        return IDLE
    key = f"n{len(world.model.items)}"
    *earlier, bad = (world.model.new(PLACED, tenant=TENANTS[0], key=key, outbox=outbox) for _ in range(before + 1))
    beside = [world.model.new(PLACED, tenant=tenant, key=f"{key}b", outbox=outbox) for tenant in TENANTS]
    world.enqueue(*earlier, bad, *beside)
    good = [*earlier, *beside]
    start_until_delivered(world, good, "a bad message keeps good ones from a hosted relay", outbox=outbox, bad=bad, fault=fault)
    start_until_delivered(world, [bad], "a hosted relay does not deliver a message after its handler was fixed", outbox=outbox)
    return None
