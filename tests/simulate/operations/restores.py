"""The application's database is backed up, goes back in time, and is copied for staging."""
import contextlib
import copy
import json
import shlex
import sqlite3
import subprocess

import clock
import health
import installation
import properties
import service
import stores
from model import ABSENT, COLONIES, DESTINATIONS, LOG, LOST, OUTBOXES, PLACED, SEALED, WEBHOOK, Item, Violation, require
from operations import archive, keys, operators, owner
from operations.deploys import KILLED, REFUSED_RELOAD, migrate
from operations.keys import WENT_BACK
from registry import HOOKS, hook, operation
from world import Cause

REASON = ("--reason", "disk failure")
ITEM_FIELDS = ("state", "position", "sequence", "excused", "due_days", "destinations", "note")
MODEL_FIELDS = ("routes", "versions", "paused", "stored")


class Moment:
    """What the model knows of the database now."""

    def __init__(self, world):
        properties.replay(world)
        model, self.program = world.model, world.program
        with world.outside.lock:
            self.items = {item: {name: copy.copy(getattr(item, name)) for name in ITEM_FIELDS} for item in model.items}
            self.fields = {name: copy.deepcopy(getattr(model, name)) for name in MODEL_FIELDS}
            self.done = {sink: set(items) for sink, items in model.done.items()}
            self.inherited = set(model.inherited)
            self.calls, self.doubts, self.erasures = list(model.calls), set(model.doubts), model.erasures

    def go_back(self, world):
        """Erasures stay, and so do effects at the receiver. What was delivered since is owed again, unless its commit is undone."""
        model = world.model
        world.state.setdefault("numbers given out", {}).update({item.sequence: item for item in model.items if item.sequence})
        for item in model.items:
            earlier = self.items.get(item) or {"state": ABSENT if item.state == ABSENT else LOST, "sequence": None}
            item.undone |= any(earlier.get(name) != getattr(item, name) for name in ("state", "excused"))
            vars(item).update(copy.deepcopy(earlier))
        vars(model).update(copy.deepcopy(self.fields))
        model.done.clear()
        model.done.update({sink: set(items) for sink, items in self.done.items()})
        model.calls[:] = self.calls
        model.lose_workers()
        model.allow_repeats(*COLONIES)
        model.doubts |= self.doubts | {"service"}  # the copy may list instances that are gone
        model.held = False
        model.inherited = set(self.inherited)
        world.state["the log was empty"] = not self.done.get(LOG)
        for name in (KILLED, WENT_BACK):
            world.causes.pop(name, None)


def stop_everything(world):
    owner.end_snapshot(world)
    world.stop_services()
    for each in HOOKS["stop"]:
        each(world)
    world.causes.pop(REFUSED_RELOAD, None)


@contextlib.contextmanager
def services_stopped(world):
    count = len(world.services)
    stop_everything(world)
    yield
    for _ in range(count):
        service.Service(world)


def save(world, store, method, path):
    """`tool` is `trilha backup` or pg_dump. `snapshot` is a copy that Trilha cannot recognise on SQLite, and a TEMPLATE on PostgreSQL."""
    if store.kind == "postgresql" and method == "snapshot":
        with services_stopped(world):
            saved = store.copy()
        world.callback(saved.drop)
        return saved
    if store.kind == "postgresql":
        subprocess.run(["pg_dump", "--no-sync", "--file", path, store.admin_url], check=True)
    elif method == "tool":
        world.run("backup", "--store", store.url, path.name)
    else:
        with contextlib.closing(sqlite3.connect(store.path, timeout=120)) as source, contextlib.closing(sqlite3.connect(path)) as target:
            source.backup(target)
    return path


def put_in_place(saved, store):
    """Under the name of `store`, which nothing may be using."""
    if store.kind == "sqlite":
        for each in store.path.parent.glob(f"{store.path.name}*"):
            each.unlink()
        stores.Sqlite(saved).copy(store.path)
        return
    store.drop()
    is_dump = not isinstance(saved, stores.Postgresql)
    store.server.admin(f"CREATE DATABASE {store.name} OWNER {store.server.owner} TEMPLATE {'template0' if is_dump else saved.name}")
    if is_dump:
        subprocess.run(["psql", "-Xq1", "-v", "ON_ERROR_STOP=1", "--file", saved, store.admin_url], check=True, capture_output=True)


def works(world):
    return not world.commands_may_fail()


@operation(when=works, method=("snapshot", "tool"))
def back_up(world, method):
    """Backs up the application's database."""
    world.state["backup"] = save(world, world.store, method, world.folder / f"backup-{len(world.performed)}"), method, Moment(world)


@operation(when=lambda world: works(world) and "backup" in world.state, needs=("back_up",), procedure=("complete", "begun", "none"))
def restore(world, procedure):
    """Stops everything and puts the backup in place. The operator follows the manual to the end, to `restore begin`, or not at all."""
    saved, method, moment = world.state["backup"]
    properties.replay(world)
    stop_everything(world)
    put_in_place(saved, world.store)
    moment.go_back(world)
    if moment.program is not world.program:
        migrate(world)
    clock.end_leases(world)
    owner.note_obstacles(world)
    if procedure == "none":
        if isinstance(saved, stores.Postgresql) and world.state["the log was empty"]:  # the manual calls such a copy a new log
            world.state["numbers given out"].clear()
        noticed = method == "tool" or world.store.kind == "postgresql"
        if noticed:
            world.model.inherited = set(moment.items)
        go_on_unattended(world, moment, noticed)
        return
    begin(world)
    world.causes[WENT_BACK] = Cause(lambda: follow_advice(world), shows="restore", may_show=AFTERMATH, obstacles=obstacles(world))
    if procedure == "complete":
        del world.causes[WENT_BACK]
        complete(world)


def begin(world):
    """Also the answer to the question whether this is production or a copy."""
    keys.run_with_ledger(world, "restore", "begin", *REASON)
    world.model.held = True
    world.model.inherited.clear()


AFTERMATH = ("restore", "archive", "service", "lanes", "workers")


def obstacles(world):
    """Once a log that was empty at its backup has new events, nothing proves that the archive is its own."""
    return ("ARCHIVE_NOT_OWNER", "ARCHIVE_NOT_PROVEN", "RESTORE_IN_PROGRESS", *["ARCHIVE_FOREIGN"] * world.state["the log was empty"])


def go_on_unattended(world, moment, noticed):
    """A worker applies the ledger after a noticed change, and otherwise waits. The operator applies it too, for the commands that read sealed fields."""
    def repair_late():
        keys.run_with_ledger(world, "restore", "begin", *REASON)
        world.model.inherited.clear()
        complete(world, "--since", "1d")
    if noticed and not (world.folder / "keys.erasures").exists():
        keys.await_ledger(world)
    elif world.model.erasures != moment.erasures and keys.LOST_LEDGER not in world.causes:
        for outbox in OUTBOXES:
            result = world.deliver(outbox, WEBHOOK, may_fail=not noticed or world.commands_may_fail())
            require(noticed or result.code == "ERASURE_NOT_APPLIED", 4, "a worker does not wait for an erasure that the database lacks", result.text)
    if noticed or world.model.erasures != moment.erasures:
        keys.run_with_ledger(world, "subject", "reapply")
    if not any(item.type == SEALED for item in moment.done.get(LOG, ())):
        world.state["subject ids may be new"] = True
    if not noticed:
        world.state["numbers given out"].clear()
    world.causes[WENT_BACK] = Cause((lambda: follow_advice(world)) if noticed else repair_late, shows="restore" if noticed else None,
                                    may_show=AFTERMATH, commands_work=True, obstacles=obstacles(world), blocks=lambda _: not noticed)


def complete(world, *since):
    """The steps of the manual after `restore begin`."""
    take_the_archive_back(world)
    for outbox in OUTBOXES:
        for destination in DESTINATIONS:
            reconcile(world, outbox, destination, *since)
    keys.run_with_ledger(world, "restore", "finish", "--grants", "confirm", *REASON)
    world.model.held = False


def follow_advice(world):
    """The same steps, as `trilha doctor` prints them."""
    followed = set()
    for _ in range(health.ROUNDS):
        todo = [row for row in health.findings(world) if row["check"] == "restore" and (row["level"] == "problem" or health.is_unused_backup(row))]
        if not todo:
            world.model.held = False
            take_the_archive_back(world)
            return
        if any(row.get("kind") == "copy_held" for row in todo):
            begin(world)
            continue
        if all(row["fix"] in followed for row in todo):  # a destination cannot be reconciled, and its error says to skip it
            keys.run_with_ledger(world, "restore", "finish", *REASON)
        for row in todo:
            if row["fix"] not in followed:
                followed.add(row["fix"])
                health.follow(world, row)
                if " begin" in row["fix"] or " finish" in row["fix"]:  # it covers the other parts too
                    break
    raise Violation(7, "the advice of the check 'restore' does not end its problem", health.describe(todo))


@hook("advice")
def discard_again(world, finding):
    """The manual says that a discard which the restore undid must be repeated, once the receiver has accepted later messages."""
    if finding["check"] == "lanes" and (outbox := finding["subject"].removeprefix("outbox ")) in OUTBOXES:
        effects = world.outside.effects()
        for destination, item in operators.dead_heads(world, outbox):
            if destination == WEBHOOK and item.undone and any(each.lane == item.lane and each.position > item.position for each in effects):
                operators.discard(world, destination, item)


@hook("advice")
def fill_in_a_step(world, finding):
    words = shlex.split(finding["fix"] or "")
    if words[1:3] == ["restore", "reconcile"] and (outbox := finding["subject"].removeprefix("outbox ")) in OUTBOXES:
        reconcile(world, outbox, words[words.index("--destination") + 1])
    elif words[1:3] in (["restore", "begin"], ["restore", "finish"]):
        keys.run_with_ledger(world, *words[1:])
        world.model.held = words[2] == "begin"
        world.model.inherited.clear()
    elif finding.get("kind") == "copy_held":
        begin(world)
    elif words[1:3] == ["subject", "ledger"] and "--rebuild" not in words:  # the erasures were made here
        keys.run_with_ledger(world, "subject", "reapply")
    else:
        return False
    return True


@operation(when=lambda world: WENT_BACK in world.causes and archive.UNREACHABLE not in world.causes and keys.LOST_KEYRING not in world.causes,
           needs=("restore",), weight=0.7)
def finish_restore(world):
    """The operator does what remains after a restore or a failover."""
    world.causes.pop(WENT_BACK).remove()


def reconcile(world, outbox, destination, *since):
    """Returns the output, which must list each effect whose business transaction is gone. Returns None for an empty inbox, which is skipped."""
    world.model.allow_repeats(destination)  # a message that is sent again brings the later ones of its aggregate
    sources = {LOG: ("--log", world.store.url), WEBHOOK: ("--inbox", world.outside.inbox.url, "--inbox-schema", "erp", "--consumer", outbox)}
    source = sources.get(destination, ("--received", f"{destination}.received"))
    in_inbox = [item for item in world.outside.effects() if item.outbox == outbox and item not in world.state.get("purged from the inbox", ())]
    result = world.run("restore", "reconcile", "--source", outbox, "--destination", destination, *source, *since,
                       may_fail=destination == WEBHOOK and not in_inbox)
    if result.returncode:
        require(result.code == "RECONCILE_NO_MATCH", 0, f"`trilha restore reconcile` failed with {result.code}", result.text)
        return None
    listed = result.text
    if destination == WEBHOOK and world.model.held:
        silent = [item for item in in_inbox if item.state == LOST and f"{item.id} Missing" not in listed]
        require(not silent, 1, "`trilha restore reconcile` does not list an effect whose transaction is gone", (silent, listed))
    if destination == LOG and " Purged" in result.stdout:
        check_purged_lines(world, outbox, result.stdout.splitlines())
    return listed


def check_purged_lines(world, outbox, lines):
    """A log cannot confirm purged messages, so the manual has the operator check each line. This log went back with its outboxes, and lacks nothing."""
    was_purged = {"purge", "purge_aggregates"} & set(world.performed)
    aggregates = tuple(f"{item.tenant}/order/{item.key}/" for item in world.model.items if item.outbox == outbox and was_purged)
    wrong = [line for line in lines if line.endswith(" Lost") or (line.endswith(" Purged") and not line.startswith(aggregates))]
    require(not wrong, 6, "`trilha restore reconcile` reports a loss that the log does not have", wrong)
    world.run("outbox", "resend", "--source", outbox, "--destination", LOG, "--lost", "--abandon-purged", "--yes", *REASON)


def take_the_archive_back(world):
    """Recovers the events that were archived after the backup, and makes this database the owner of the archive."""
    if not archive.location(world):
        return
    model = world.model
    with services_stopped(world):
        before = {row["event_id"] for row in world.read("events", "replay")}
        result = world.run("archive", "recover", "--yes", may_fail=owner.ATTACHED in world.causes)
        if result.returncode:
            owner.detach_objects(world)
            world.run("archive", "recover", "--yes")
        world.run("archive", "adopt", "--take-over", "--yes")
        logged = [model.by_id[row["event_id"]] for row in world.read("events", "replay") if row["origem"] != "trilha"]
        missing = world.state.get(archive.IN_FILES, set()).difference(logged)
        require(not missing, 1, "`trilha archive recover` does not bring back an archived event", missing)
        recovered = [item for item in logged if item.id not in before]
        for name, version in sorted({(item.type, item.version) for item in recovered if item.version != "1.0.0"}):
            installation.register(world.run, world.folder, name, version)
        for item in recovered:
            model.recover(item)
            item.abandoned |= item.number <= world.state.get("items before the keyring was lost", 0)
        give_up_lost_keys(world, {(item.person, item.tenant) for item in recovered if item.type == SEALED})


def give_up_lost_keys(world, people):
    """The manual says when subjects have new ids, so that only the erasure of their tenant reaches them."""
    def are_lost():
        return people and any("keys are lost" in row["text"] for row in health.findings(world))
    for person, tenant in sorted(people) if are_lost() else ():
        operators.erase(world, person, tenant)
    for tenant in sorted({tenant for _, tenant in people}) if world.state.get("subject ids may be new") and are_lost() else ():
        operators.erase_tenant(world, tenant)


@hook("check")
@hook("upgrade")
def check_numbers(world):
    """A reader may keep its cursor outside the database."""
    given_out = world.state.get("numbers given out", {})
    reused = [item for item in world.model.items if given_out.get(item.sequence, item) is not item]
    require(not reused, 2, "a sequence number was given out again after a restore", reused)


@contextlib.contextmanager
def on_a_copy(world):
    production, path = world.store, world.folder / f"staging-{len(world.performed)}.db"
    world.store = production.copy() if production.kind == "postgresql" else stores.Sqlite(save(world, production, "tool", path))
    try:
        world.write_configuration()
        clock.end_leases(world)
        yield
    finally:
        world.store.drop()
        world.store = production
        world.write_configuration()


def require_held(world):
    calls = len(world.model.calls)
    for outbox in OUTBOXES:
        world.deliver(outbox, WEBHOOK, may_fail=True)
    for colony in COLONIES:
        world.consume(colony, may_fail=True)
    require(len(world.model.calls) == calls, 2, "a copy delivers a message or an event that it inherited", world.model.calls[calls:])
    if not world.is_earlier and not world.model.held and any(item.state not in (ABSENT, LOST) for item in world.model.items):
        result = world.run(*keys.ERASE_ANA, may_fail=True)
        require(result.code == "COPY_HELD", 4, "an erasure is not refused in a copy", result.text)


@operation(when=lambda world: works(world) and not world.is_earlier and not world.causes, stores=("sqlite",), weight=0.4, maintenance=True)
def rehearse_erasure(world):
    """Somebody erases in a copied file, with production's settings. Production waits, and the operator rejects the erasure."""
    with services_stopped(world):
        production = world.store
        world.store = stores.Sqlite(save(world, production, "snapshot", world.folder / f"rehearsal-{len(world.performed)}.db"))
        world.write_configuration()
        world.run(*keys.ERASE_ANA)
        world.store = production
        world.write_configuration()
        result = world.deliver(OUTBOXES[0], WEBHOOK, may_fail=True)
        require(result.code == "ERASURE_NOT_APPLIED", 4, "production does not wait for a person after an erasure in its copy", result.text)
        world.run("subject", "ledger", "--reject", "--reason", "a rehearsal")


@operation(when=works, weight=0.5, maintenance=True, detach=(True, False))
def clone(world, detach):
    """Staging gets a copy and production's configuration. It publishes and archives; if it is detached, it also consumes and erases."""
    with services_stopped(world), on_a_copy(world):
        if detach:
            name = world.run("restore", "detach").stdout.splitlines()[0].removeprefix("dry run on ")
            world.run("restore", "detach", "--confirm", name, "--reason", "weekly refresh")
            calls = len(world.model.calls)
            for outbox in OUTBOXES:
                world.deliver(outbox, WEBHOOK)
            for colony in COLONIES:
                world.consume(colony)
            require(len(world.model.calls) == calls, 2, "a detached copy delivered what it inherited", world.model.calls[calls:])
            world.run(*keys.ERASE_ANA, may_fail=True)
        else:
            require_held(world)
        strangers = [Item(0, PLACED, "acme", "a", "ana", None, ()) for _ in range(2)]
        world.run("publish", "--ndjson", input="".join(json.dumps(world.request(item)) + "\n" for item in strangers))
        if archive.location(world):
            world.run("archive", "run", "--before", "2100-01-01", "--yes", may_fail=True)
