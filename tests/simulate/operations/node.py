"""A Node application uses the same databases through the npm package."""
import collections
import functools
import json
import pathlib
import subprocess

import clock
from model import COLONIES, LOG, OUTBOXES, PEOPLE, PLACED, SEALED, TENANTS, Violation, require
from operations.keys import erase_as_advised
from program import TIMEOUT_S, Result, environment
from registry import IDLE, hook, operation

APPLICATION = pathlib.Path(__file__).resolve().parent.parent / "application.cjs"
DRIVER = APPLICATION.parents[2] / "tools/node/node_modules/pg"
KILLED = -9


def works(world):
    return not world.commands_may_fail()


def alone(world):
    return works(world) and not world.services


def may_consume(world) -> bool:
    """A consumer that a copy holds would wait."""
    return alone(world) and not world.model.inherited


node_operation = functools.partial(operation, options=("node",))


def run(world, name, may_exit=None, **task):
    """Returns the task's result, or None if the process died as planned."""
    world.commands.append(f"node application.cjs {name}")
    addon, package = world.installation.addon, world.installation.package
    if world.is_earlier:  # as tests/release/previous.py builds it
        addon, package = world.program.path.parent / "bindings/node/trilha.node", world.program.path.parents[1] / "bindings/node"
    task |= {"name": name, "package": str(package), "store": world.store.url, "timeoutMs": TIMEOUT_S * 1000}
    if settings := world.settings.get("archive"):
        task["archive"] = {"location": settings["to"]}
        if s3 := settings.get("s3"):
            task["archive"] |= {"endpoint": s3["endpoint"], "accessKeyId": s3["access_key_id"], "secretAccessKey": (world.folder / "s3.secret").read_text()}
    variables = environment(TRILHA_NODE_ADDON=str(addon), **world.variables)
    try:
        done = subprocess.run(["node", APPLICATION, json.dumps(task)], cwd=world.folder, env=variables, capture_output=True, text=True,
                              timeout=TIMEOUT_S, check=False)
    except subprocess.TimeoutExpired:
        raise Violation(0, f"Node's {name} does not end") from None
    world.raise_outside_errors()
    if done.returncode == may_exit:
        return None
    if task.get("dies") and done.returncode == KILLED:
        world.outside.ignore_running_processes()
        world.model.allow_repeats(task["colony"])
        clock.end_leases(world)
        return None
    result = Result(name, done.returncode, done.stdout, done.stderr)
    require(done.returncode == 0, 0, f"Node's {name} failed with {result.code}", done.stderr[-2000:])
    return json.loads(done.stdout)


def consume(world, colony, **task):
    if colony not in world.model.paused:
        flags = world.consumer_flags[colony]
        options = {"concurrency": flags["concurrency"], "orderBy": flags["order_by"]} if "concurrency" in flags and not task.get("dies") else {}
        run(world, "consume", colony=colony, types=world.model.colonies[colony], options=options, driver=str(DRIVER),
            port=world.outside.servers[0].server_address[1], generation=world.outside.generation, **task)


@node_operation(when=works, tenant=TENANTS)
def node_publish(world, tenant):
    """Publishes several events at once."""
    items = [world.model.new(type, tenant, person=person) for type in (SEALED, PLACED) for person in PEOPLE]
    for item in items:
        world.model.commit(item)
    sequences = run(world, "publish", requests=[world.request(item) for item in items])
    for item, sequence in sorted(zip(items, map(int, sequences), strict=True), key=lambda pair: pair[1]):
        world.acknowledge(item, sequence)


@node_operation(when=may_consume, colony=COLONIES)
def node_consume(world, colony):
    """Consumes to the end of the log."""
    return IDLE if colony in world.model.paused else consume(world, colony)


@node_operation(when=may_consume, stores=("postgresql",), colony=COLONIES, fault=("none", "dies after a commit", "rolls back unnoticed"))
def node_consume_atomically(world, colony, fault):
    """Confirms each event in the transaction of its effect."""
    world.store.sql("SET LOCAL client_min_messages = warning", "CREATE TABLE IF NOT EXISTS colony_effect (colony text, number integer)")
    earlier = dict(world.outside.handlers)
    if fault == "rolls back unnoticed":
        world.outside.handlers[colony] = lambda item, _: ("rollback", "") if item.number % 2 else None
    if fault == "dies after a commit":
        consume(world, colony, atomic=True, dies=True)
    consume(world, colony, atomic=True)
    world.outside.handlers = earlier
    return IDLE if colony in world.model.paused else None


@hook("check")
def check_atomic_effects(world):
    if "node_consume_atomically" in world.performed and world.store.sql("SELECT FROM pg_tables WHERE tablename = 'colony_effect'"):
        counts = collections.Counter(world.store.sql("SELECT * FROM colony_effect"))
        repeated = [effect for effect, count in counts.items() if count > 1 and effect[0] not in world.state.get("rewound", ())]
        require(not repeated, 2, "an atomic effect happened twice", repeated)


@node_operation(when=alone, outbox=OUTBOXES)
def node_relay(world, outbox):
    """Delivers an outbox's messages to the log."""
    if (outbox, LOG) not in world.model.paused:
        return run(world, "relay", outbox=outbox)
    return IDLE


@node_operation(when=works, person=PEOPLE, tenant=TENANTS)
def node_erase(world, person, tenant):
    """Erases a person."""
    with world.model.erasure(tenant, person):
        erase_as_advised(world, lambda: run(world, "erase", person=person, tenant=tenant))


@node_operation(when=works)
def node_replay(world):
    """Reads the log, which must be the one that the program shows."""
    rows = [[row["sequence_number"], row["event_id"], row["payload"]] for row in world.read("events", "replay")]
    require(run(world, "replay") == rows, 3, "Node and the program replay different events")
