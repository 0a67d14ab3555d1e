"""The application publishes and enqueues; workers and consumers run."""
import json

import clock
import installation
import properties
from model import (ABSENT, COLONIES, COMMITTED, DELAYED, DESTINATIONS, GRANTED, KEYS, LOG, OUTBOXES, PEOPLE, PLACED, SEALED, TENANTS, TYPES,
                   UNREGISTERED, require)
from registry import IDLE, hook, operation

ITEM = {"type": (*TYPES, SEALED), "tenant": TENANTS, "key": KEYS, "person": PEOPLE}


def no_service(world):
    return not world.services


@operation(always=True, weight=2, during_upgrade=True, **ITEM)
def publish(world, **fields):
    """Publishes one event."""
    world.publish(world.model.new(**fields))


@operation(always=True, weight=2, during_upgrade=True, outbox=OUTBOXES, **ITEM)
def enqueue(world, **fields):
    """Commits a business transaction with one message."""
    world.enqueue(world.model.new(**fields))


@operation(during_upgrade=True, outbox=OUTBOXES, **ITEM)
def roll_back(world, **fields):
    """Enqueues a message and rolls the transaction back."""
    world.enqueue(world.model.new(**fields), commit=False)


@operation(always=True, weight=1.5, when=no_service, during_upgrade=True, outbox=OUTBOXES, destination=DESTINATIONS)
def deliver(world, outbox, destination):
    """Runs a worker once."""
    world.deliver(outbox, destination)


@operation(always=True, when=no_service, during_upgrade=True, colony=COLONIES)
def consume(world, colony):
    """Runs a consumer to the end of the log."""
    world.consume(colony)


@operation(during_upgrade=True, weight=0.5, outbox=OUTBOXES, type=(PLACED, SEALED), aggregates=(1, 12))
def enqueue_many(world, outbox, type, aggregates):
    """Commits one transaction with several messages: of one aggregate, or of enough to open a circuit breaker."""
    world.enqueue(*(world.model.new(type, tenant=TENANTS[index >= 8], key=f"k{index % aggregates}", person=PEOPLE[index % 2], outbox=outbox)
                    for index in range(max(aggregates, 4))))


@operation(during_upgrade=True, weight=0.5, tenant=TENANTS)
def publish_many(world, tenant):
    """Publishes a stream with every type and person."""
    world.publish(*(world.model.new(type, tenant=tenant, person=person) for type in TYPES for person in PEOPLE))


@operation(when=lambda world: not world.commands_may_fail(), which=(0, -1))
def publish_again(world, which):
    """Repeats the first or the last publish, as after a lost answer."""
    if not (published := [item for item in world.model.having(COMMITTED) if not item.outbox and item.sequence]):
        return IDLE
    item = published[which]
    [answer] = world.run("publish", "--ndjson", "--json", input=json.dumps(world.request(item)) + "\n").rows
    require(answer["duplicate"] and int(answer["sequence_number"]) == item.sequence, 2, "a repeated publish is not a duplicate", (item, answer))
    return None


@operation(during_upgrade=True, weight=0.5, tenant=TENANTS)
def publish_invalid(world, tenant):
    """Publishes a payload that does not fit its schema."""
    request = world.request(world.model.new(PLACED, tenant=tenant)) | {"payload": {"n": "text"}}
    require(world.run("publish", "--ndjson", input=json.dumps(request) + "\n", may_fail=True).returncode, 1, "an invalid payload was accepted")


def waiting(world, outbox, tenant, delay_key):
    return [item for item in world.model.having(DELAYED) if (item.outbox, item.tenant, item.delay_key) == (outbox, tenant, delay_key)]


@operation(needs=("pass_a_day",), outbox=OUTBOXES, days=(1, 2), delay_key=("x", "y"), **ITEM)
def enqueue_delayed(world, days, delay_key, **fields):
    """Enqueues a delayed message, which replaces a waiting one with its key."""
    item = world.model.new(**fields)
    hours = days * 24 - 12
    due = {"delay_ms": hours * 3600 * 1000} if world.store.kind == "sqlite" else {"due_at": world.store.sql(f"SELECT now() + interval '{hours} h'")[0][0]}
    world.store.sql(world.enqueue_statement(item, "outbox_enqueue_delayed", delay_key=delay_key, **due))
    for replaced in waiting(world, item.outbox, item.tenant, delay_key):
        replaced.state = ABSENT
    item.state, item.delay_key, item.due_days = DELAYED, delay_key, days


@operation(when=lambda world: world.model.having(DELAYED), needs=("enqueue_delayed",), by=("application", "operator"))
def cancel_delayed(world, by):
    """Cancels the oldest waiting message."""
    item = world.model.having(DELAYED)[0]
    if by == "operator":
        world.run("outbox", "cancel", item.id, "--source", item.outbox, "--reason", "obsolete")
    elif world.store.kind == "sqlite":
        world.store.sql(f"DELETE FROM {{{item.outbox}}}outbox_delayed WHERE tenant_id = '{item.tenant}' AND delay_key = '{item.delay_key}'")
    else:
        world.store.sql(world.store.call(f"{{{item.outbox}}}outbox_cancel_delayed", tenant_id=item.tenant, delay_key=item.delay_key))
    item.state = ABSENT


@operation(when=lambda world: world.model.having(DELAYED) and not world.commands_may_fail(), needs=("enqueue_delayed",))
def pass_a_day(world):
    """Delayed messages come a day closer, and a worker promotes those that are due."""
    for item in world.model.having(DELAYED):
        item.due_days -= 1
    due = [item for item in world.model.having(DELAYED) if item.due_days <= 0]
    for item in sorted(due, key=lambda item: (item.due_days, item.number)):
        item.destinations = tuple(sorted(world.model.routes[item.outbox]))
        world.model.commit(item)
    clock.pass_days(world, 1)
    for outbox in sorted({item.outbox for item in due}):
        if not world.services:
            world.deliver(outbox, LOG)

        def require_promoted(outbox=outbox):
            listed = world.run("outbox", "delayed", "--source", outbox, "--json", quiet=True).stdout
            require(not any(item.id in listed for item in due), 1, "a delayed message that is due was not promoted", listed)
        world.eventually(require_promoted)


@operation(during_upgrade=True, weight=0.5, outbox=OUTBOXES, **ITEM)
def enqueue_unregistered(world, **fields):
    """A producer is deployed before its version of a type is registered."""
    item = world.model.new(**fields)
    item.version = UNREGISTERED
    world.enqueue(item)


@hook("advice")
def register_the_missing_version(world, finding):
    if finding["check"] == "lanes":
        for name in sorted({item.type for item in world.model.owed(LOG) if item.version == UNREGISTERED}):
            installation.register(world.run, world.folder, name, UNREGISTERED)


@operation(when=no_service, needs=("erase",))
def consume_requiring_full(world):
    """The colony with a grant refuses incomplete payloads. It can never get an erased event, which is no lasting problem."""
    if GRANTED not in world.model.paused and not world.commands_may_fail():
        properties.replay(world)
        failed = {row["event_id"] for row in world.dead_letters() if row["colonia"] == GRANTED}
        if not world.consume(GRANTED, flags=["--require-full"]):
            return IDLE
        failed &= {row["event_id"] for row in world.dead_letters() if row["colonia"] == GRANTED}  # these still wait for their retry
        for item in (each for each in world.model.owed(GRANTED) if each.erased and each.id not in failed):
            item.excused.add(GRANTED)
        return None
    return IDLE
