"""The application publishes and enqueues; workers and consumers run."""
from model import COLONIES, DESTINATIONS, KEYS, OUTBOXES, PEOPLE, PLACED, SEALED, TENANTS, TYPES
from registry import operation

ITEM = {"type": (*TYPES, SEALED), "tenant": TENANTS, "key": KEYS, "person": PEOPLE}


def new(world, type, **fields):
    """Release 0.1.0 has no sealed fields."""
    return world.model.new(type if type != SEALED or world.has("0.2.0") else PLACED, **fields)


def no_service(world):
    return not world.services


@operation(always=True, weight=2, before_upgrade=True, **ITEM)
def publish(world, **fields):
    """Publishes one event."""
    world.publish(new(world, **fields))


@operation(always=True, weight=2, before_upgrade=True, outbox=OUTBOXES, **ITEM)
def enqueue(world, **fields):
    """Commits a business transaction with one message."""
    world.enqueue(new(world, **fields))


@operation(before_upgrade=True, outbox=OUTBOXES, **ITEM)
def roll_back(world, **fields):
    """Enqueues a message and rolls the transaction back."""
    world.enqueue(new(world, **fields), commit=False)


@operation(always=True, weight=1.5, when=no_service, before_upgrade=True, outbox=OUTBOXES, destination=DESTINATIONS)
def deliver(world, outbox, destination):
    """Runs a worker once."""
    world.deliver(outbox, destination)


@operation(always=True, when=no_service, before_upgrade=True, colony=COLONIES)
def consume(world, colony):
    """Runs a consumer to the end of the log."""
    world.consume(colony)
