"""The receiver's database is backed up and goes back in time."""
from model import COMMITTED, OUTBOXES, WEBHOOK, require
from operations.deploys import migrate_inbox
from operations.restores import REASON, put_in_place, reconcile, save, works
from registry import hook, operation
from world import Cause

LOST_EFFECTS = "the receiver has lost effects"


@operation(method=("tool", "snapshot"))
def back_up_receiver(world, method):
    """Backs up the receiver's inbox and effects."""
    with world.outside.lock:
        world.state["receiver's backup"] = save(world, world.outside.inbox, method, world.folder / f"receiver-{len(world.performed)}")


@operation(when=lambda world: works(world) and "receiver's backup" in world.state, needs=("back_up_receiver",), at_once=(True, False))
def restore_receiver(world, at_once):
    """Puts that backup in place while the producers keep running. They are reconciled at once, or later."""
    with world.outside.lock:
        put_in_place(world.state["receiver's backup"], world.outside.inbox)
        if world.setup.upgrades:
            migrate_inbox(world)
        for step in ("begin", "finish"):
            world.run("restore", step, "--store", world.outside.inbox.url, "--schema", "erp", *REASON)
    world.causes[LOST_EFFECTS] = Cause(lambda: send_again(world), may_show=("lanes", "workers", "restore"), commands_work=True, blocks=lambda _: True)
    if at_once:
        world.causes.pop(LOST_EFFECTS).remove()


def without_effect(world):
    """A discard that a restore undid stays in force at an inbox that has purged a later message of the aggregate."""
    effects, purged = world.outside.effects(), world.state.get("purged from the inbox", ())
    discarded = [item for item in world.state.get(f"discarded for {WEBHOOK}", ())
                 if any(each.lane == item.lane and each.position > item.position for each in purged)]
    return [item for item in world.model.having(COMMITTED) if item.outbox and item in world.model.done[WEBHOOK] and item not in effects
            and WEBHOOK not in item.excused and item not in discarded]


def send_again(world):
    """Each lost effect must be listed, by its message or by its purged aggregate. The operator repairs the purged ones by hand.

    Once a purge has deleted the last record of a delivery, a warning must name the period instead."""
    for outbox in OUTBOXES:
        with world.outside.lock:
            lost, listed = [item for item in without_effect(world) if item.outbox == outbox], reconcile(world, outbox, WEBHOOK, "--since", "1d")
            if listed is None or (world.state.get("inbox purged after", set()) & set(lost) and "earlier deliveries are not compared" in listed):
                send_all_again(world, outbox, lost)
                continue
            for item in lost:
                if f"{item.id} Lost" in listed:
                    world.model.done[WEBHOOK].discard(item)
                    continue
                named = any(line.startswith(f"{item.tenant}/order/{item.key}/") and line.endswith(" Purged") for line in listed.splitlines())
                warned = item in world.state.get("aggregates purged after", ()) and "may be lost without being listed" in listed
                require(named or warned, 1, "`trilha restore reconcile` does not list an effect that the receiver lost", (item, listed))
                item.excused.add(WEBHOOK)
            if " Lost" in listed or " Purged" in listed:
                world.run("outbox", "resend", "--source", outbox, "--destination", WEBHOOK, "--lost", *["--abandon-purged"] * (" Purged" in listed), "--yes",
                          *REASON)


def send_all_again(world, outbox, lost):
    """For an inbox that is empty or purged, and so cannot be compared. The operator repairs the effects of purged messages."""
    for item in lost:
        if world.run("outbox", "show", item.id, "--source", outbox, may_fail=True, quiet=True).returncode:
            item.excused.add(WEBHOOK)
        world.model.done[WEBHOOK].discard(item)
    if lost:
        world.run("outbox", "resend", "--source", outbox, "--destination", WEBHOOK, "--since", "1d", "--abandon-purged", "--allow-old", "--yes", *REASON)


@hook("check")
def check_effects(world):
    if LOST_EFFECTS not in world.causes:
        require(not (lost := without_effect(world)), 1, "a message counts as delivered, and the receiver lacks its effect", lost)
