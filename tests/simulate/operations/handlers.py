"""Handlers and the receiver fail."""
import json

import clock
import damage
import service
from model import COLONIES, OUTBOXES, PLACED, SEALED, TENANTS, WEBHOOK
from operations.traffic import no_service
from registry import IDLE, operation
from world import Cause

WHICH = {"all": lambda item: True, "odd": lambda item: item.number % 2, "acme": lambda item: item.tenant == "acme"}


def quotation(payload):
    """The payload as it came, and its text as a database or another service might spell it."""
    return f"cannot use {json.dumps(payload)}: key {payload.get('text', '').upper().replace('-', '').replace('.', '')} exists"


def break_handler(world, colony, behaviour):
    world.outside.handlers[colony] = behaviour
    world.causes[f"handler of {colony}"] = Cause(lambda: world.outside.handlers.pop(colony), commands_work=True)


def break_receiver(world, behaviour, blocks=WHICH["all"]):
    repair(world, "receiver")
    world.outside.receiver = behaviour
    world.causes["receiver"] = Cause(lambda: setattr(world.outside, "receiver", None), may_show=("lanes",), commands_work=True, blocks=blocks)


def repair(world, cause):
    if cause in world.causes:
        world.causes.pop(cause).remove()


@operation(during_upgrade=True, colony=COLONIES, which=tuple(WHICH), status=(1, 65))
def handler_fails(world, colony, which, status):
    """A handler fails until it is repaired, and quotes the payload."""
    break_handler(world, colony, lambda item, event: (status, quotation(event["payload"])) if WHICH[which](item) else None)


@operation(during_upgrade=True, colony=COLONIES)
def handler_fails_once(world, colony):
    """A handler fails at its first call for each event."""
    failed = set()

    def behaviour(item, _):
        return None if item in failed else failed.add(item) or (1, "try again")
    break_handler(world, colony, behaviour)


@operation(when=lambda world: any(name.startswith("handler") for name in world.causes), needs=("handler_fails",), during_upgrade=True)
def repair_handlers(world):
    """The handlers work again."""
    for colony in COLONIES:
        repair(world, f"handler of {colony}")


def fail_an_event(world, colony):
    """Publishes an event on which the colony's handler fails for now."""
    bad, earlier = world.model.new(SEALED, tenant=TENANTS[0]), dict(world.outside.handlers)
    usual = earlier.get(colony, lambda *_: None)
    world.outside.handlers[colony] = lambda item, event: (1, quotation(event["payload"])) if item is bad else usual(item, event)
    world.publish(bad)
    if not world.services:
        world.consume(colony)
    service.wait_until_idle(world)
    world.outside.handlers = earlier


def new_message(world, outbox):
    """Of a new aggregate, so that nothing waits before it."""
    return world.model.new(SEALED, tenant=TENANTS[0], key=f"n{len(world.model.items)}", outbox=outbox)


def refuse_a_message(world, outbox):
    """Enqueues a message that the receiver refuses for now."""
    bad, earlier = new_message(world, outbox), world.outside.receiver
    usual = earlier or (lambda _, accept: (accept(), ""))
    world.outside.receiver = lambda item, accept: (422, quotation(item.payload())) if item is bad else usual(item, accept)
    world.enqueue(bad)
    if not world.services:
        world.deliver(outbox, WEBHOOK)
    service.wait_until_idle(world)
    world.outside.receiver = earlier


def consume_with(world, colony, behaviour, events=1, **more):
    """First publishes what the colony lacks of so many events. It is idle unless a call fails."""
    if (lacking := events - len(world.model.owed(colony))) > 0 and not world.commands_may_fail():
        world.publish(*(world.model.new(SEALED, tenant=TENANTS[0]) for _ in range(lacking)))
    earlier, first = dict(world.outside.handlers), len(world.model.calls)
    world.outside.handlers[colony] = behaviour
    result = world.consume(colony, may_fail=True, **more)
    world.outside.ignore_running_processes()
    world.outside.handlers = earlier
    world.model.allow_repeats(colony)
    if result and result.returncode == -9:
        clock.end_leases(world)
    return IDLE if all(call.succeeded for call in world.model.calls[first:]) else None


@operation(when=no_service, weight=0.5, colony=COLONIES)
def handler_hangs(world, colony):
    """A handler passes its time limit while its consumer is being stopped."""
    stopping = []

    def behaviour(*_):
        if not stopping:
            stopping.append(world.process.terminate())
        return "hang", ""
    flags = world.consumer_flags[colony]
    world.consumer_flags[colony] = {name: value for name, value in flags.items() if not name.startswith("retry")}
    result = consume_with(world, colony, behaviour, timeout_s=1)
    world.consumer_flags[colony] = flags
    world.model.doubts.add("dead letters")  # on a slow machine the limit can pass before the handler has started
    return result


@operation(when=no_service, during_upgrade=True, colony=COLONIES, after=(0, 2))
def kill_consumer(world, colony, after):
    """A consumer is killed during a handler's call, after some that succeeded."""
    first = len(world.model.calls)

    def behaviour(*_):
        return world.kill_process() or (1, "") if len(world.model.calls) - first >= after else None
    return consume_with(world, colony, behaviour, events=after + 1)


@operation(when=no_service, during_upgrade=True, outbox=OUTBOXES, moment=("before the effect", "after the effect"))
def kill_worker(world, outbox, moment):
    """A worker is killed while the receiver has its request."""
    def behaviour(_, accept):
        if moment == "after the effect":
            accept()
        world.kill_process()
        world.model.lose_workers()
        return 503, ""
    if not any(item.outbox == outbox for item in world.model.owed(WEBHOOK)):
        world.enqueue(new_message(world, outbox))
    earlier, world.outside.receiver = world.outside.receiver, behaviour
    result = world.deliver(outbox, WEBHOOK, may_fail=True)
    world.outside.receiver = earlier
    return clock.end_leases(world) if result.returncode == -9 else IDLE


@operation(during_upgrade=True, status=(503, 500, 404))
def receiver_is_down(world, status):
    """The receiver fails every request."""
    break_receiver(world, lambda *_: (status, "down"))


@operation(needs=("age_failures",), tenant=TENANTS, status=(503, 500, 404, 401, 410, 429))
def tenant_is_down(world, tenant, status):
    """The receiver fails every request of one tenant, with `Retry-After` for 429. The other tenant's messages must arrive."""
    break_receiver(world, lambda item, accept: (status, "down") if item.tenant == tenant else (accept(), ""), lambda item: item.tenant == tenant)


@operation(when=no_service, needs=("age_failures",), weight=0.3, outbox=OUTBOXES)
def one_message_fails(world, outbox):
    """The receiver always fails one new message. Others of its tenant pass between its attempts, which are enough for a dead letter."""
    bad = new_message(world, outbox)
    break_receiver(world, lambda item, accept: (500, "bug") if item is bad else (accept(), ""), lambda item: item is bad)
    world.enqueue(bad)
    for _ in range(damage.RETRY_ATTEMPTS if world.setup.default_attempts else world.attempts):
        world.enqueue(world.model.new(PLACED, tenant=bad.tenant, key=f"beside-{bad.key}", outbox=outbox))
        world.deliver(outbox, WEBHOOK, quiet=True)


@operation(when=no_service, needs=("receiver_is_down",), hours=(1, 25))
def age_failures(world, hours):
    """Hours pass for the failed messages and the circuit breakers."""
    clock.age_failures(world, hours)


@operation(during_upgrade=True)
def receiver_loses_answers(world):
    """The receiver commits each effect, and a gateway answers 504."""
    break_receiver(world, lambda _, accept: accept() and (504, ""))


@operation(which=tuple(WHICH))
def receiver_refuses(world, which):
    """The receiver refuses some messages for good, and quotes them."""
    def behaviour(item, accept):
        return (422, "refused" if item.erased else quotation(item.payload())) if WHICH[which](item) else (accept(), "")
    break_receiver(world, behaviour, WHICH[which])


@operation(during_upgrade=True)
def receiver_has_wrong_secret(world):
    """The receiver expects another signing secret."""
    break_receiver(world, None)
    secret, world.outside.secret = world.outside.secret, b"w" * 32
    world.causes["receiver"].remove = lambda: setattr(world.outside, "secret", secret)


@operation(when=lambda world: "receiver" in world.causes, needs=("receiver_is_down",), during_upgrade=True)
def repair_receiver(world):
    """The receiver works again."""
    repair(world, "receiver")
