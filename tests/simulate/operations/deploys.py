"""Releases of the application and of Trilha, and the life of `trilha serve`."""
import contextlib

import clock
import installation
import properties
import service
from model import BILLED, COLONIES, OUTBOXES, PLACED, TYPES, WEBHOOK
from operations.handlers import repair
from registry import HOOKS, IDLE, hook, operation
from world import Cause, Refused

REFUSED_RELOAD, KILLED = "a reload was refused", "a service was killed"
CONSUMER_FLAGS = {"plain": {}, "batch": {"batch": 3}, "retries": {"retry_attempts": 2, "retry_delay_ms": 1},
                  "concurrency": {"concurrency": 3, "order_by": "tenant_id"},
                  "concurrency and retries": {"concurrency": 2, "order_by": "tenant_id", "window": 3, "retry_attempts": 2, "retry_delay_ms": 1}}

hook("step")(service.wait_until_idle)
hook("drain")(service.wait_until_idle)


def is_running(world):
    return bool(world.services)


def deploy(world):
    """Gives the running services the present settings."""
    for each in world.services:
        each.reload()
    world.causes.pop(REFUSED_RELOAD, None)


def restart_services(world):
    """One by one, each beside its successor."""
    for old in list(world.services):
        service.Service(world)
        world.services.remove(old)
        old.stop()
    world.causes.pop(REFUSED_RELOAD, None)


@operation(when=lambda world: len(world.services) < 2 and not world.is_halted(), during_upgrade=True, weight=0.7)
def start_service(world):
    """Starts `trilha serve` with all workers and consumers, possibly beside another instance."""
    service.Service(world)
    world.causes.pop(KILLED, None)


@operation(when=is_running, needs=("start_service",), during_upgrade=True)
def stop_service(world):
    """Stops the oldest instance."""
    world.services.pop(0).stop()
    if not any(each.refused for each in world.services):
        world.causes.pop(REFUSED_RELOAD, None)


@operation(when=is_running, needs=("start_service",), weight=0.5)
def kill_services(world):
    """Kills every instance. A minute passes."""
    while world.services:
        world.services.pop().kill()
    world.outside.ignore_running_processes()
    world.model.lose_workers()
    world.model.allow_repeats(*COLONIES)
    clock.end_leases(world)
    world.causes.pop(REFUSED_RELOAD, None)
    world.causes[KILLED] = Cause(lambda: None, shows="service", level="warning", commands_work=True)


@hook("advice")
def start_the_missing_service(world, finding):
    if "trilha serve" in (finding["fix"] or "") and "--reload" not in finding["fix"]:
        if not world.services:
            service.Service(world)
        return True
    return False


@operation(when=is_running, needs=("start_service",))
def reload(world):
    """Reloads a good file."""
    deploy(world)


@operation(when=is_running, needs=("start_service",))
def reload_bad_file(world):
    """An instance refuses a file, which is then corrected without another reload."""
    refusing = world.services[-1]
    refusing.reload("serve.reload_failed", destinations=[{"name": WEBHOOK}])
    refusing.write()
    world.causes[REFUSED_RELOAD] = Cause(lambda: None, shows="service", commands_work=True)


def set_types(world, colony, types):
    world.model.colonies[colony] = tuple(name for name in TYPES if name in types)
    deploy(world)


@operation(colony=COLONIES)
def add_type(world, colony):
    """A release consumes one more type, from the start of the log."""
    repair(world, f"{colony} dropped {BILLED}")
    set_types(world, colony, {*world.model.colonies[colony], BILLED})


@operation(colony=COLONIES, type=(PLACED, BILLED))
def drop_type(world, colony, type):
    """A rollback no longer consumes a type. Its events must arrive when the type comes back."""
    if type in world.model.colonies[colony]:
        set_types(world, colony, set(world.model.colonies[colony]) - {type})
        world.causes[f"{colony} dropped {type}"] = Cause(lambda: set_types(world, colony, {*world.model.colonies[colony], type}),
                                                         may_show=("cursors", "dead letters"), commands_work=True)
        return None
    return IDLE


@operation(colony=COLONIES, mode=tuple(CONSUMER_FLAGS))
def change_consumer(world, colony, mode):
    """A release turns batches, retries or concurrency on or off."""
    world.consumer_flags[colony] = CONSUMER_FLAGS[mode]
    world.outside.ordered_by[colony] = "tenant"
    deploy(world)
    if "concurrency" not in mode and not world.services:  # a reload returns before the old consumer has ended
        del world.outside.ordered_by[colony]


@operation(when=lambda world: not world.is_halted(), type=TYPES)
def add_version(world, type):
    """Registers a new version of a type, which the application then uses."""
    version = f"1.{len(world.performed) + 1}.0"
    installation.register(world.run, world.folder, type, version)
    world.model.versions[type] = version


@operation(when=lambda world: "receiver" not in world.causes, weight=0.5)
def rotate_secret(world):
    """The workers sign with a new secret beside the old one, the receiver changes over, and the old one is removed."""
    old, new = world.outside.secret, bytes([len(world.performed)]) * 32
    world.write_secret(new, old)
    deploy(world)
    world.outside.secret = new
    world.write_secret(new)
    deploy(world)


@operation(outbox=OUTBOXES, remove=(True, False))
def change_route(world, outbox, remove):
    """Removes or adds the route to the webhook. Messages keep their destinations."""
    if remove == (WEBHOOK in world.model.routes[outbox]):
        world.run("outbox", "route", "*", WEBHOOK, "--source", outbox, *["--remove"] * remove)
        world.model.routes[outbox] ^= {WEBHOOK}
        return None
    return IDLE


@operation(when=lambda world: world.is_earlier, always=True, once=True)
def upgrade(world):
    """Upgrades the databases from the last release. Its services keep running."""
    for each in (properties.replay, *HOOKS["upgrade"]):  # damage that is already there is not the upgrade's
        with contextlib.suppress(Refused):
            each(world)
    world.program = world.installation.program
    migrate(world)
    migrate_inbox(world)
    for each in HOOKS["upgraded"]:
        each(world)


def migrate(world):
    world.run("init")
    for outbox in OUTBOXES:
        world.run("outbox", "install", "--source", outbox)


def migrate_inbox(world):
    with world.outside.lock:
        world.run("outbox", "install", "--store", world.outside.inbox.url, "--schema", "erp")


@operation(when=lambda world: is_running(world) and not world.is_halted(), needs=("start_service",), during_upgrade=True)
def roll_services(world):
    """Replaces each instance by one of the installed release."""
    restart_services(world)


@hook("end")
def finish_the_upgrade(world):
    if world.is_earlier:
        upgrade(world)
    if not world.upgraded:
        restart_services(world)
