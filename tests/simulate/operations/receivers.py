"""The receiver's database is backed up and goes back in time."""
from model import COMMITTED, OUTBOXES, WEBHOOK, require
from operations.restores import REASON, put_in_place, reconcile, save, works
from registry import hook, operation
from world import Cause

LOST_EFFECTS = "the receiver has lost effects"
FORGOTTEN = "deliveries that the outbox has no record of"


@operation(since="0.2.0", method=("tool", "snapshot"))
def back_up_receiver(world, method):
    """Backs up the receiver's inbox and effects."""
    with world.outside.lock:
        world.state["receiver's backup"] = save(world, world.outside.inbox, method, world.folder / f"receiver-{len(world.performed)}")


@operation(when=lambda world: works(world) and "receiver's backup" in world.state, since="0.2.0", needs=("back_up_receiver",), at_once=(True, False))
def restore_receiver(world, at_once):
    """Puts that backup in place while the producers keep running. They are reconciled at once, or later."""
    with world.outside.lock:
        put_in_place(world.state["receiver's backup"], world.outside.inbox)
        for step in ("begin", "finish"):
            world.run("restore", step, "--store", world.outside.inbox.url, "--schema", "erp", *REASON)
    world.causes[LOST_EFFECTS] = Cause(lambda: send_again(world), may_show=("lanes", "workers", "restore"), commands_work=True, blocks=lambda _: True)
    if at_once:
        world.causes.pop(LOST_EFFECTS).remove()


def without_effect(world):
    effects = world.outside.effects()
    return [item for item in world.model.having(COMMITTED) if item.outbox and item in world.model.done[WEBHOOK] and item not in effects
            and WEBHOOK not in item.excused]


@hook("step")
def note_forgotten_deliveries(world):
    """Notes them right after the purge, because an aggregate that returns gets a new mark, which does not cover them."""
    if world.performed[-1] != "purge_aggregates" or "receiver's backup" not in world.state:
        return
    for outbox in OUTBOXES:
        kept = world.store.sql(f"SELECT message_id FROM {{{outbox}}}outbox_message")
        marked = world.store.sql(f"SELECT a.tenant_id, a.aggregate_key FROM {{{outbox}}}outbox_purged JOIN {{{outbox}}}outbox_aggregate a USING (aggregate_id) "
                                 f"JOIN {{{outbox}}}outbox_destination d USING (destination) WHERE d.name = '{WEBHOOK}'")
        world.state.setdefault(FORGOTTEN, set()).update(item for item in world.model.having(COMMITTED) if item.outbox == outbox
                                                        and (item.id,) not in kept and (item.tenant, item.key) not in marked)


def warns_of_purged_aggregates(world, outbox):
    result = world.run("restore", "reconcile", "--source", outbox, "--destination", WEBHOOK, "--inbox", world.outside.inbox.url, "--inbox-schema", "erp",
                       "--consumer", outbox, "--since", "1d", quiet=True)
    return "may be lost without being listed" in result.text


def send_again(world):
    """Each lost effect must be listed, by its message or by its purged aggregate. If `--aggregates` has deleted both, a warning must say so.
    The operator repairs the purged ones by hand."""
    for outbox in OUTBOXES:
        with world.outside.lock:
            lost, listed = [item for item in without_effect(world) if item.outbox == outbox], reconcile(world, outbox, WEBHOOK, "--since", "1d")
            if listed is None:
                send_all_again(world, outbox, lost)
                continue
            for item in lost:
                if f"{item.id} Lost" in listed:
                    world.model.done[WEBHOOK].discard(item)
                    continue
                named = any(line.startswith(f"{item.tenant}/order/{item.key}/") and line.endswith(" Purged") for line in listed.splitlines())
                require(named or (item in world.state.get(FORGOTTEN, ()) and warns_of_purged_aggregates(world, outbox)), 1,
                        "`trilha restore reconcile` does not list an effect that the receiver lost", (item, listed))
                item.excused.add(WEBHOOK)
            if " Lost" in listed or " Purged" in listed:
                world.run("outbox", "resend", "--source", outbox, "--destination", WEBHOOK, "--lost", *["--abandon-purged"] * (" Purged" in listed), "--yes",
                          *REASON)


def send_all_again(world, outbox, lost):
    """An empty inbox is not reconciled, and the error names this command. The operator repairs the effects of purged messages."""
    for item in lost:
        if world.run("outbox", "show", item.id, "--source", outbox, may_fail=True, quiet=True).returncode:
            item.excused.add(WEBHOOK)
        world.model.done[WEBHOOK].discard(item)
    if lost:
        world.run("outbox", "resend", "--source", outbox, "--destination", WEBHOOK, "--since", "1d", "--abandon-purged", "--yes", *REASON)


@hook("check")
def check_effects(world):
    if LOST_EFFECTS not in world.causes:
        require(not (lost := without_effect(world)), 1, "a message counts as delivered, and the receiver lacks its effect", lost)
