"""What operators do on purpose."""
import json

import properties
from model import COLONIES, COMMITTED, DESTINATIONS, LOG, OUTBOXES, PEOPLE, PLACED, SEALED, TENANTS, WEBHOOK, require
from operations.deploys import restart_services
from operations.handlers import fail_an_event, refuse_a_message
from operations.keys import erase_as_advised
from registry import IDLE, hook, impossible, operation
from world import Cause

REASON = ("--reason", "ticket 7")
ANY_AGE = ("--allow-old", *REASON)  # after a purge with NO_RETENTION, every message is old
NO_RETENTION = ("--messages", "0s", "--inbox", "0s", "--retry", "0s", "--restore", "0s", *REASON)
BACKUPS = "back_up back_up_receiver cut_standby"
STALE_KEYRING = "the services lack a root key"


def works(world):
    return not world.commands_may_fail()


def dead_heads(world, outbox):
    """(destination, item) for each dead lane, oldest first."""
    heads = [(lane["destination"], world.model.by_id[lane["message_id"]]) for lane in world.lanes(outbox) if lane["status"] == "DeadLettered"]
    return sorted(heads, key=lambda head: (head[1].number, head[0]))


def some_dead_heads(world, outbox):
    """Tries to make one if there is none."""
    return dead_heads(world, outbox) or refuse_a_message(world, outbox) or dead_heads(world, outbox)


def discard(world, destination, item):
    with world.outside.lock:  # a running worker sends the next message at once
        if not world.run("outbox", "discard", item.id, "--source", item.outbox, "--destination", destination, "--override", *REASON,
                         may_fail=bool(world.services)).returncode:
            item.excused.add(destination)
            world.state.setdefault(f"discarded for {destination}", set()).add(item)


@operation(when=works, needs=("receiver_refuses",), during_upgrade=True, outbox=OUTBOXES)
def retry_messages(world, outbox):
    """Retries every dead message."""
    for destination, item in (heads := some_dead_heads(world, outbox)):
        world.run("retry", item.id, "--source", outbox, "--destination", destination, *ANY_AGE, may_fail=bool(world.services))
    return None if heads else IDLE


@operation(when=works, needs=("receiver_refuses",), outbox=OUTBOXES)
def discard_message(world, outbox):
    """Discards the oldest head of a lane to the webhook, dead or not."""
    if not any(item.outbox == outbox for item in world.model.owed(WEBHOOK)):
        refuse_a_message(world, outbox)
    heads = [world.model.by_id[lane["message_id"]] for lane in world.lanes(outbox) if lane["destination"] == WEBHOOK and lane.get("message_id")]
    return discard(world, WEBHOOK, min(heads, key=lambda item: item.number)) if heads else IDLE


@operation(when=works, needs=("receiver_refuses",), outbox=OUTBOXES)
def correct_message(world, outbox):
    """Corrects the oldest dead message, unless its person was erased."""
    for item in (items := [item for _, item in some_dead_heads(world, outbox) if not item.erased][:1]):
        note = f"correction {len(world.performed)}"
        item.corrected, item.note = True, None
        world.run("outbox", "correct", item.id, "-", "--source", outbox, *REASON, input=json.dumps(item.payload() | {"note": note}),
                  may_fail=bool(world.services))
        item.note = None if world.services else note  # a running worker may have read the earlier content
    return None if items else IDLE


@hook("advice")
def discard_what_arrived_before_its_correction(world, finding):
    """The finding offers a discard, and a retry cannot end a conflict with the earlier content."""
    if finding["check"] == "lanes" and (outbox := finding["subject"].removeprefix("outbox ")) in OUTBOXES:
        arrived = {LOG: world.model.done[LOG], WEBHOOK: world.outside.effects()}
        for destination, item in dead_heads(world, outbox):
            if item.corrected and item in arrived.get(destination, ()):
                discard(world, destination, item)


def deliveries(world, item):
    """For each destination, when it acknowledged the message, or None. Empty if the message was purged."""
    result = world.run("outbox", "show", item.id, "--source", item.outbox, "--json", may_fail=True, quiet=True)
    require(not result.returncode or result.code == "MESSAGE_NOT_FOUND", 0, f"`trilha outbox show` failed with {result.code}", result.text)
    return {row["destination"]: row["dispatched_at"] if row["status"] == "Dispatched" else None for row in result.rows}


@operation(when=works, outbox=OUTBOXES, destination=DESTINATIONS)
def resend(world, outbox, destination):
    """Sends everything again that a destination has received."""
    sent = {item: time for item in world.model.having(COMMITTED) if item.outbox == outbox and (time := deliveries(world, item).get(destination))}
    world.run("outbox", "resend", "--source", outbox, "--destination", destination, "--since", "1d", "--yes", *ANY_AGE)
    world.model.allow_repeats(destination)
    left = [item for item, time in sent.items() if deliveries(world, item).get(destination) == time]
    require(not left, 1, "`trilha outbox resend` leaves out a delivered message", left)
    if destination == WEBHOOK and not world.services:  # a running worker may have sent them already
        world.model.done[WEBHOOK].difference_update(sent)
    if (outbox, destination) in world.model.paused or any(item.corrected for item in world.model.items):
        world.model.doubts |= {"lanes", "workers"}


def open_dead_letters(world, colony):
    return sorted((row for row in world.dead_letters() if row["colonia"] == colony), key=lambda row: int(row["sequence_number"]))


def some_dead_letters(world, colony):
    """Tries to make one if there is none."""
    return open_dead_letters(world, colony) or fail_an_event(world, colony) or open_dead_letters(world, colony)


@operation(when=works, needs=("handler_fails",), during_upgrade=True, colony=COLONIES, times=(1, 5))
def reprocess(world, colony, times):
    """Runs a colony's dead letters again, by its running consumer if there is one. Five times use up their attempts."""
    some_dead_letters(world, colony)
    calls = len(world.model.calls)
    for _ in range(0 if world.services and world.colony_waits(colony) else times):
        world.run("dlq", "reprocess", "--colony", colony, *(() if world.services else world.handler(colony)), may_fail=True)
    return None if world.model.calls[calls:] else IDLE


@operation(when=works, needs=("handler_fails",), colony=COLONIES)
def dismiss(world, colony):
    """Gives up the oldest dead letter."""
    for row in (rows := some_dead_letters(world, colony)[:1]):
        if not world.run("dlq", "dismiss", row["id"], *REASON, may_fail=bool(world.services)).returncode:
            world.model.by_id[row["event_id"]].excused.add(colony)
        if world.services:  # a consumer that has just started may be failing it again
            world.model.doubts.add("dead letters")
    return None if rows else IDLE


def create_cursors(world, colony):
    if not world.services and not world.read("consumers", "list", "--colony", colony):
        world.consume(colony)


def change_cursors(world, colony, *words):
    """Returns False if the colony never consumed that."""
    return world.attempt("consumers", *words, "--colony", colony, *REASON, unless=("CURSOR_NOT_FOUND",))


@operation(when=lambda world: works(world) and any(call.types for call in world.model.calls), colony=COLONIES, type=(PLACED, SEALED))
def rewind_consumer(world, colony, type):
    """Moves a cursor to the start of the log. The type's events are then owed again, also those whose dead letter is closed."""
    world.state.setdefault("rewound", set()).add(colony)
    world.model.allow_repeats(colony)
    create_cursors(world, colony)
    properties.note_dead_letters(world)
    with world.outside.lock:
        if moved := change_cursors(world, colony, "move", "--type", type, "--after", "start"):
            for item in (each for each in world.model.items if each.type == type):
                world.model.done[colony].discard(item)
                item.excused.discard(colony)
    return None if moved else IDLE


@operation(when=lambda world: works(world) and not world.services, weight=0.5, colony=COLONIES, type=(PLACED, SEALED))
def skip_events(world, colony, type):
    """Moves a cursor to the end of the log. Dead letters stay open."""
    create_cursors(world, colony)
    logged, failed = properties.replay(world), {row["event_id"] for row in open_dead_letters(world, colony)}
    if moved := change_cursors(world, colony, "move", "--type", type, "--after", "end"):
        for item in (each for each in logged if each.type == type and each.id not in failed and each not in world.model.done[colony]):
            item.excused.add(colony)
    return None if moved else IDLE


@operation(when=works, weight=0.7, colony=COLONIES)
def pause_consumer(world, colony):
    """Pauses a colony."""
    create_cursors(world, colony)
    if not change_cursors(world, colony, "pause"):
        return IDLE
    states = {row["state"] for row in world.read("consumers", "list", "--colony", colony)}
    require(states & {"paused", "pausing"}, 0, "`trilha consumers pause` pauses nothing", states)
    return world.model.paused.add(colony)


@operation(when=works, weight=0.7, outbox=OUTBOXES, destination=DESTINATIONS)
def pause_destination(world, outbox, destination):
    """Pauses a destination."""
    world.run("outbox", "pause", "--source", outbox, "--destination", destination, *REASON)
    world.model.paused.add((outbox, destination))


@operation(when=lambda world: works(world) and world.model.paused, needs=("pause_consumer", "pause_destination"))
def resume(world):
    """Ends every pause."""
    for paused in sorted(world.model.paused, key=str):
        if isinstance(paused, str):
            world.run("consumers", "resume", "--colony", paused, *REASON)
        else:
            world.run("outbox", "resume", "--source", paused[0], "--destination", paused[1], *REASON)
    world.model.paused.clear()


def purge_messages(world, outbox, *flags):
    """Looks for the newest settled message afterwards. The next check notices a purge of too many."""
    busy = {(outbox, lane["tenant_id"], lane["aggregate_key"]) for lane in world.lanes(outbox)}
    settled = [item for item in world.model.having(COMMITTED) if item.outbox == outbox and item.lane not in busy and not item.delay_key]
    world.run("purge", "run", "--source", outbox, *flags, *NO_RETENTION)
    require(not (settled and deliveries(world, settled[-1])), 0, "`trilha purge run` keeps a settled message", settled[-1:])


@operation(when=works, maintenance=True, during_upgrade=True, outbox=OUTBOXES)
def purge(world, outbox):
    """Deletes every settled message."""
    purge_messages(world, outbox)


@operation(when=works, maintenance=True, outbox=OUTBOXES)
def purge_aggregates(world, outbox):
    """Deletes every settled message, with its receipts and its aggregate's counter."""
    purge_messages(world, outbox, "--receipts", "0s", "--aggregates", "0s")
    world.state.setdefault("aggregates purged after", set()).update(item for item in world.model.done[WEBHOOK] if item.outbox == outbox)


@operation(when=works, maintenance=True)
def purge_inbox(world):
    """Deletes the rows of the receiver's inbox, whose order must still stop repeats."""
    with world.outside.lock:
        world.state.setdefault("purged from the inbox", set()).update(world.outside.effects())
        world.run("purge", "run", "--store", world.outside.inbox.url, "--schema", "erp", *NO_RETENTION)
        world.state.setdefault("inbox purged after", set()).update(world.model.done[WEBHOOK])


@operation(when=lambda world: works(world) and not set(BACKUPS.split()) & set(world.performed))
def purge_inbox_marks(world):
    """If nothing is waiting, the producers and then the receiver forget all aggregates."""
    world.drain()
    if not any(world.lanes(outbox) for outbox in OUTBOXES):
        for outbox in OUTBOXES:
            purge_aggregates(world, outbox)
        world.state.setdefault("purged from the inbox", set()).update(world.outside.effects())
        world.run("purge", "run", "--store", world.outside.inbox.url, "--schema", "erp", "--inbox-marks", "0s", *NO_RETENTION)
        return None
    return IDLE


impossible(f"{BACKUPS} restore restore_receiver", "purge_inbox_marks", "an inbox must keep its marks for as long as a backup may be restored")


def has_sealed(world):
    return works(world) and any(item.type == SEALED and item in world.model.done[LOG] for item in world.model.having(COMMITTED))


@operation(when=works, person=PEOPLE, tenant=TENANTS)
def erase(world, person, tenant):
    """Erases a person."""
    with world.model.erasure(tenant, person):
        erase_as_advised(world, lambda: world.run("subject", "erase", person, "--tenant", tenant, "--yes", *REASON, "--force"))
    # At once, because the next failure of a handler overwrites the error text.
    properties.require_nothing_erased(world, "dlq list", world.run("dlq", "list", "--limit", "500", "--json", quiet=True))


@operation(when=works, weight=0.5, tenant=TENANTS)
def erase_tenant(world, tenant):
    """Erases all people of a tenant."""
    with world.model.erasure(tenant, *PEOPLE):
        erase_as_advised(world, lambda: world.run("subject", "erase", "--all", "--tenant", tenant, "--yes", "--force", *REASON))


@operation(when=works, maintenance=True)
def add_root_key(world):
    """Adds a root key, which running services do not have until they restart."""
    world.run("keyring", "add", "keys", "--kid", f"k{len(world.performed) + 2}")
    if world.services:
        world.causes[STALE_KEYRING] = Cause(lambda: restart_services(world), may_show=("service",), commands_work=True, fails_the_log=True)


@operation(when=has_sealed, needs=("add_root_key",), maintenance=True)
def rotate_keys(world):
    """Restarts the services, and wraps all subject keys with the newest root key."""
    if STALE_KEYRING in world.causes:
        world.causes.pop(STALE_KEYRING).remove()
    world.run("subject", "rotate")
    [keys] = world.read("subject", "keys")
    require(not keys["old_root"], 0, "`trilha subject rotate` leaves keys under an old root key", keys)
