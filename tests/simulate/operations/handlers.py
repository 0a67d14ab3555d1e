"""Handlers and the receiver fail."""
import json

import clock
from model import COLONIES, OUTBOXES, WEBHOOK
from operations.traffic import no_service
from registry import operation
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


@operation(before_upgrade=True, colony=COLONIES, which=tuple(WHICH), status=(1, 65))
def handler_fails(world, colony, which, status):
    """A handler fails until it is repaired, and quotes the payload."""
    quote = quotation if world.upgraded else lambda _: "failed"
    break_handler(world, colony, lambda item, event: (status, quote(event["payload"])) if WHICH[which](item) else None)


@operation(before_upgrade=True, colony=COLONIES)
def handler_fails_once(world, colony):
    """A handler fails at its first call for each event."""
    failed = set()

    def behaviour(item, _):
        return None if item in failed else failed.add(item) or (1, "try again")
    break_handler(world, colony, behaviour)


@operation(when=lambda world: any(name.startswith("handler") for name in world.causes), needs=("handler_fails",), before_upgrade=True)
def repair_handlers(world):
    """The handlers work again."""
    for colony in COLONIES:
        repair(world, f"handler of {colony}")


def consume_with(world, colony, behaviour, **more):
    earlier = dict(world.outside.handlers)
    world.outside.handlers[colony] = behaviour
    result = world.consume(colony, may_fail=True, **more)
    world.outside.ignore_running_processes()
    world.outside.handlers = earlier
    if result and result.returncode == -9:
        clock.end_leases(world)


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
    consume_with(world, colony, behaviour, timeout_s=1)
    world.consumer_flags[colony] = flags
    world.model.doubts.add("dead letters")  # on a slow machine the limit can pass before the handler has started


@operation(when=no_service, before_upgrade=True, colony=COLONIES, after=(0, 2))
def kill_consumer(world, colony, after):
    """A consumer is killed during a handler's call, after some that succeeded."""
    first = len(world.model.calls)

    def behaviour(*_):
        return world.kill_process() or (1, "") if len(world.model.calls) - first >= after else None
    consume_with(world, colony, behaviour)


@operation(when=no_service, before_upgrade=True, outbox=OUTBOXES, moment=("before the effect", "after the effect"))
def kill_worker(world, outbox, moment):
    """A worker is killed while the receiver has its request."""
    def behaviour(_, accept):
        if moment == "after the effect":
            accept()
        world.kill_process()
        return 503, ""
    earlier, world.outside.receiver = world.outside.receiver, behaviour
    result = world.deliver(outbox, WEBHOOK, may_fail=True)
    world.outside.receiver = earlier
    if result.returncode == -9:
        clock.end_leases(world)


@operation(before_upgrade=True, status=(503, 500, 404))
def receiver_is_down(world, status):
    """The receiver fails every request."""
    break_receiver(world, lambda *_: (status, "down"))


@operation(before_upgrade=True)
def receiver_loses_answers(world):
    """The receiver commits each effect, and a gateway answers 504."""
    break_receiver(world, lambda _, accept: accept() and (504, ""))


@operation(which=tuple(WHICH))
def receiver_refuses(world, which):
    """The receiver refuses some messages for good, and quotes them."""
    def behaviour(item, accept):
        return (422, "refused" if item.erased else quotation(item.payload())) if WHICH[which](item) else (accept(), "")
    break_receiver(world, behaviour, WHICH[which])


@operation(before_upgrade=True)
def receiver_has_wrong_secret(world):
    """The receiver expects another signing secret."""
    break_receiver(world, None)
    secret, world.outside.secret = world.outside.secret, b"w" * 32
    world.causes["receiver"].remove = lambda: setattr(world.outside, "secret", secret)


@operation(when=lambda world: "receiver" in world.causes, needs=("receiver_is_down",), before_upgrade=True)
def repair_receiver(world):
    """The receiver works again."""
    repair(world, "receiver")
