"""Properties 1 to 5: the model against what public interfaces show. health.py has 6 and 7, and damage.py has 8."""
import collections
import contextlib
import difflib
import json

import damage
from model import ABSENT, COMMITTED, DELAYED, GRANTED, LOG, LOST, OUTBOXES, SEALED, TENANTS, canaries_in, require
from registry import HOOKS
from world import Refused

FAIL_WITHOUT_A_CALL = {"handler_hangs", "kill_consumer", "consume_requiring_full"}


def replay(world):
    """Compares the log with the model, and returns its items in order."""
    model = world.model
    rows = [row for row in world.read("events", "replay", "--colony", GRANTED) if row["origem"] != "trilha"]
    logged = []
    for row in rows:
        item, sequence = model.by_id.get(row["event_id"]), int(row["sequence_number"])
        require(item and (item.state not in (ABSENT, DELAYED) or item.recovered), 1, "the log has an event that was never committed", row)
        require(item not in logged, 2, "the log has an event twice", item)
        require(item.sequence in (None, sequence), 2, "an event changed its sequence number", (item, item.sequence, sequence))
        require(not logged or logged[-1].sequence < sequence, 2, "a replay is out of order", item)
        require(item.is_in(row.get("tenant_id"), row["payload"]), 5, "an event has another tenant or payload", row)
        require((row["origem"], row["tipo"], row["versao_schema"], row.get("aggregate_key")) == ("app", item.type, item.version, item.key), 5,
                "an event has another origin, type, version or aggregate", (item, row))
        if item.type == SEALED:
            readable = canaries_in(json.dumps(row))
            require(not (item.erased and readable), 4, "a replay shows an erased value", item)
            require(item.erased or item.abandoned or readable == {item.number}, 4, "a replay lacks a value that was not erased", row)
            require(not readable or row["payload"].get("person") == item.person, 5, "an event names another person", row)
        item.sequence = sequence
        logged.append(item)
    missing = [item for item in model.having(COMMITTED) if item in model.done[LOG] and item not in logged]
    require(not missing, 1, "a replay lacks an event that the log had", missing)
    model.done[LOG].update(logged)
    require_lane_order([item for item in logged if item.outbox], "the log")
    return logged


def require_lane_order(items, where):
    last = {}
    for item in (each for each in items if each.state != LOST and not each.undone):
        previous = last.get(item.lane)
        require(not previous or previous.position < item.position, 2, f"{where} has an aggregate's messages out of order", (previous, item))
        last[item.lane] = item


def note_dead_letters(world):
    """Adds the listed dead letters to `model.failed`, and returns them."""
    rows = world.read("dlq", "list", "--limit", "500")
    world.model.failed.update((row["colonia"], row["event_id"]) for row in rows)
    return rows


def check_order(world, logged, calls):
    effects = world.outside.effects()
    repeated = [item for item, count in collections.Counter(effects).items() if count > 1]
    require(not repeated, 2, "an inbox let an effect happen twice", repeated)
    require_lane_order(effects, "the receiver")
    started = collections.defaultdict(set)
    failed = world.model.failed
    for call in (each for each in calls if each.types and each.item in logged):
        if call.item not in started[call.sink]:
            overtaken = [item for item in logged[:logged.index(call.item)]
                         if item.type in call.types and item not in started[call.sink] and call.sink not in item.excused and (call.sink, item.id) not in failed
                         and (call.ordered_by == "log" or item.tenant == call.item.tenant)]
            require(not overtaken, 2, "a consumer got an event before an earlier one", f"{call.sink}: {call.item} before {overtaken}")
        started[call.sink].add(call.item)


def check_named(world, dead_letters):
    """Whatever has not arrived after a drain is a dead letter, is in a listed lane, or waits for a reason that the model knows."""
    model = world.model
    named = {(row["colonia"], row["event_id"]) for row in dead_letters if row["status"] != "resolved"}
    require(named <= model.refused or FAIL_WITHOUT_A_CALL & set(world.performed), 1, "an event is a dead letter, and its handler never failed",
            [row for row in dead_letters if (row["colonia"], row["event_id"]) not in model.refused])
    for colony in model.colonies:
        silent = [item for item in model.owed(colony) if (colony, item.id) not in named]
        require(not silent or world.is_halted() or world.colony_waits(colony), 1, "an event reached neither its consumer nor the dead letters",
                (colony, silent))
    for outbox in OUTBOXES:
        if delayed := [item for item in model.having(DELAYED) if item.outbox == outbox]:
            listed = world.run("outbox", "delayed", "--source", outbox, "--json", quiet=True).stdout
            require(all(item.id in listed for item in delayed), 1, "a delayed message is gone before its time", (delayed, listed))
        owed = [(destination, item) for destination in model.destinations() for item in model.owed(destination) if item.outbox == outbox]
        lanes = {(lane["destination"], lane["tenant_id"], lane["aggregate_key"]): lane for lane in world.lanes(outbox)} if owed else {}
        for destination, item in owed:
            lane = lanes.get((destination, item.tenant, item.key))
            require(lane, 1, f"a message did not reach {destination} and is in no lane", item)
            require(lane["status"] == "DeadLettered" or (outbox, destination) in model.paused or world.is_blocked(lane), 1,
                    f"a message waits although {destination} would accept it", (item, lane))
            if lane["status"] == "DeadLettered":
                damage.check_dead_lane(world, lane)


def erased_items(world):
    return [item for item in world.model.having(COMMITTED, DELAYED) if item.erased]


def require_nothing_erased(world, command, result):
    found = canaries_in(result.text) & {item.number for item in erased_items(world)}
    require(not found, 4, f"`trilha {command}` shows an erased value", f"items {sorted(found)}")


def check_erasure(world):
    """Reads whatever could still quote an erased person. health.py does so for `trilha doctor`."""
    if not (erased := erased_items(world)):
        return
    listed = world.run("dlq", "list", "--limit", "500", "--json", quiet=True)
    require_nothing_erased(world, "dlq list", listed)
    unreadable = ("SUBJECT_ERASED", *["SUBJECT_KEY_ABANDONED"] * any(item.abandoned for item in erased))
    reveal = ("--reveal", "--reason", "audit")
    commands = [("events", "list", "--limit", "500"), ("audit", "list")]
    for row in [each for each in listed.rows if world.model.by_id.get(each["event_id"]) in erased][:4]:
        commands += [("dlq", "show", row["id"]), ("dlq", "show", row["id"], *reveal)]
    commands += [("subject", "export", person, "--tenant", tenant, "--reason", "audit") for person, tenant in sorted({(e.person, e.tenant) for e in erased})]
    commands += [("events", "show", item.id) for item in erased if item in world.model.done[LOG]][:1]
    for item in [each for each in erased if each.outbox][:4]:
        show = ("outbox", "show", item.id, "--source", item.outbox)
        commands += [(*show, *reveal), ("outbox", "lanes", "--source", item.outbox)]
        commands += [(*show, "--errors", "--reason", "audit")]
    for words in dict.fromkeys(commands):
        result = world.run(*words, *["--json"] * (words[0] != "subject"), may_fail=True, quiet=True)
        is_gone = "NOT_FOUND" in result.code or ("--reveal" in words and result.code in unreadable)
        require(not result.returncode or is_gone or world.commands_may_fail(), 0, f"`trilha {' '.join(words[:2])}` failed with {result.code}", result.text)
        require_nothing_erased(world, " ".join(words[:2]), result)
        if words[1] == "export":
            own = {item.number for item in world.model.sealed_for(words[4], words[2])}
            require(canaries_in(result.text) <= own, 4, "an export has another person's value", result.text[-2000:])


def check_application(world, logged):
    rows = {int(number) for number, in world.store.sql("SELECT number FROM orders")}
    expected = {item.number for item in world.model.having(COMMITTED) if item.outbox and not item.delay_key}
    require(rows == expected, 5, "the application's rows changed", f"items {sorted(rows ^ expected)}")
    logged = [item for item in logged if not item.is_in(item.tenant, {})]
    if logged:
        item = logged[len(logged) // 2]
        for tenant in TENANTS:
            [page] = world.read("events", "list", "--where", f"n={item.number}", "--tenant", tenant)
            found = [row["event_id"] for row in page["linhas"]]
            require(found == [item.id] * (tenant == item.tenant), 5, "a search in one tenant gives the wrong events", (item, tenant, found))


def check_other_reads(world, logged):
    [page] = world.read("events", "list", "--limit", "500")
    listed = [row["event_id"] for row in page["linhas"] if row["origem"] != "trilha"]
    require(listed == [item.id for item in logged] or len(page["linhas"]) == 500, 1, "`trilha events list` and a replay show different events",
            (listed, logged))
    sealed = [item for item in logged if item.type == SEALED and not item.erased and not item.abandoned]
    for item in sealed[-1:] if not world.commands_may_fail() else ():
        exported = canaries_in(world.run("subject", "export", item.person, "--tenant", item.tenant, "--reason", "audit", quiet=True).stdout)
        missing = [each for each in world.model.sealed_for(item.tenant, item.person) if each in sealed and each.number not in exported]
        require(not missing, 4, "an export lacks a value that was not erased", missing)


def check_quiet(world):
    """Call it after a drain."""
    with contextlib.suppress(Refused):
        logged = replay(world)
        calls = list(world.model.calls)  # first: a running consumer may add a dead letter and pass it
        dead_letters = note_dead_letters(world)
        check_order(world, logged, calls)
        check_named(world, dead_letters)
        check_application(world, logged)
        check_other_reads(world, logged)
    for each in (damage.check_repeats, check_erasure, *HOOKS["check"]):
        with contextlib.suppress(Refused):
            each(world)


def reads(world):
    """Answers that maintenance must not change."""
    commands = [("events", "replay"), ("events", "replay", "--colony", GRANTED), ("events", "list", "--limit", "500"),
                ("events", "list", "--newest-first", "--limit", "3", "--type", SEALED), ("events", "list", "--where", "n=2")]
    commands += [] if world.services else [("dlq", "list", "--limit", "500")]  # a consumer that starts tries its last dead letters again
    commands += [("events", "show", item.id) for item in world.model.having(COMMITTED)[:1] if item in world.model.done[LOG]]
    answers = {}
    for words in commands:
        result = world.run(*words, "--json", quiet=True, may_fail=world.commands_may_fail())
        require(GRANTED in words or not canaries_in(result.text), 4, f"`trilha {' '.join(words[:2])}` shows a sealed value without a grant", result.text)
        answers["trilha " + " ".join(words[:2] if words[1] == "show" else words)] = result.stdout
    for each in HOOKS["reads"]:
        answers.update(each(world))
    return answers


def require_same_reads(before, after):
    for name in (each for each in before if before[each] != after.get(each)):
        difference = difflib.unified_diff(str(before[name]).splitlines(), str(after.get(name)).splitlines(), "before", "after", n=0, lineterm="")
        require(False, 3, f"`{name}` gives another answer", "\n".join(list(difference)[:12]))
