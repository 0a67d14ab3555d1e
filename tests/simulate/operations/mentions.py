"""Messages that name a person although their type has no rule for that, and their erasure."""
from model import OUTBOXES, PEOPLE, PLACED, TENANTS, UNREGISTERED
from operations.keys import erase_as_advised
from registry import operation


@operation(outbox=OUTBOXES, tenant=TENANTS, person=PEOPLE)
def enqueue_mention(world, **fields):
    """Enqueues a message of an unregistered version, with a person's text. The log never stores that text."""
    item = world.model.new(PLACED, mentions=True, **fields)
    item.version = UNREGISTERED
    world.enqueue(item)


@operation(when=lambda world: not world.commands_may_fail(), needs=("enqueue_mention",), person=PEOPLE,
           tenant=TENANTS)
def erase_mentions(world, person, tenant):
    """Erases a person, and empties the messages that mention them."""
    with world.model.erasure(tenant, person, mentions=True):
        erase_as_advised(world, lambda: world.run("subject", "erase", person, "--tenant", tenant, "--mentions", "--yes", "--force", "--reason", "request"))
