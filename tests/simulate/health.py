"""Properties 6 and 7: `trilha doctor` has a problem exactly when the model has one, and its commands lead back to health."""
import re
import shlex

import properties
from model import OUTBOXES, Violation, require
from registry import HOOKS

ROUNDS = 6
LANE_CHECKS = {"lanes", "workers"}
CONSUMER_CHECKS = {"dead letters", "cursors"}


def is_unused_backup(row):
    return row["check"] == "restore" and "this file is a backup" in (row["text"] or "")


def findings(world):
    """Problems, warnings, checks that could not run, and the note on a backup that nothing has written to."""
    configuration = ("--config", world.services[-1].file) if world.services else ()
    result = world.run("doctor", "--json", *configuration, may_fail=True, quiet=True)
    properties.require_nothing_erased(world, "doctor", result)
    found = [row for row in result.rows if row["level"] != "ok" or is_unused_backup(row)]
    require(result.rows and result.returncode == any(row["level"] == "problem" for row in found), 6,
            "the exit status of `trilha doctor` does not match its findings", result.text[-1500:])
    for row in found:
        for command in (row["fix"] or "").split(" && "):
            require_known_options(world, command)
    return found


def require_known_options(world, command):
    """For the commands that are not run: those of most warnings, and those that start a process."""
    if command.startswith("trilha "):
        words, options = shlex.split(command.partition(" --exec ")[0])[1:], re.findall(r"^trilha(?: [a-z]+){1,2}|--[a-z-]+", command)
        result = world.installation.once((world.program, *options), lambda: world.run(*words, "--help", may_fail=True, quiet=True))
        require(not result.returncode, 7, "`trilha doctor` prints a command that is not understood", f"{command}\n{result.text}")


def describe(found):
    return "\n".join(f"{row['level']}: {row['subject']}, {row['check']}: {row['text']}\n    {row['fix']}" for row in found)


def expectations(world):
    """Yields (what is wrong, fields that a finding must not contradict, checks that may report it, levels that are enough)."""
    model = world.model
    for colony in (each for each in model.colonies if model.owed(each)):
        yield "a consumer is behind", {"subject": "log", "colonia": colony}, CONSUMER_CHECKS, ("problem", "warning") if colony in model.paused else ("problem",)
    for destination in model.destinations():
        for outbox in (each for each in OUTBOXES if any(item.outbox == each for item in model.owed(destination))):
            levels = ("problem", "warning") if (outbox, destination) in model.paused else ("problem",)
            yield f"messages for {destination} are stuck", {"subject": f"outbox {outbox}", "destination": destination}, LANE_CHECKS, levels
    for name, cause in world.causes.items():
        if cause.shows:
            yield name, {}, {cause.shows}, ("problem", cause.level)


def check_honest(world):
    """Call it after `properties.check_quiet`. Returns the problems."""
    found = findings(world)
    problems = [row for row in found if row["level"] == "problem"]
    world.model.doubts &= {row["check"] for row in problems}
    explained = world.model.doubts | {check for cause in world.causes.values() for check in cause.may_show}
    behind = world.state.get("colonies that may be behind", ())
    unexplained = [row for row in problems if row["check"] not in explained and not (row["check"] == "cursors" and row.get("colonia") in behind)]
    for what, about, checks, levels in expectations(world):
        matching = [row for row in found if row["check"] in checks and all(row.get(name) in (None, value) for name, value in about.items())]
        halted = about and (world.is_halted() or (world.model.inherited and any(row.get("kind") == "copy_held" for row in found)))
        require(halted or any(row["level"] in levels or is_unused_backup(row) for row in matching), 6,
                f"`trilha doctor` does not report this: {what}", describe(found))
        unexplained = [row for row in unexplained if row not in matching]
    for outbox, routes in world.model.routes.items():
        idle = [name for name in world.model.destinations() if name not in routes and not any(name in item.destinations for item in world.model.items)]
        advised = [row for row in found if row["check"] == "workers" and row["subject"] == f"outbox {outbox}" and set(idle) & set((row["fix"] or "").split())]
        require(not advised, 6, "`trilha doctor` asks for a worker of a destination without routes and messages", describe(advised))
    for row in unexplained:
        require(False, 6, f"`trilha doctor` has a problem of the check '{row['check']}', and nothing is wrong", describe(unexplained))
    return problems


def check(world):
    """Properties 1 to 6 and 8, once all that can be delivered is delivered. Returns whether anything is broken or paused."""
    def check_all():
        world.drain()
        properties.check_quiet(world)
        return check_honest(world)
    return bool(world.eventually(check_all) or world.causes or world.model.paused)


def reprocess_dead_letters(world, colony):
    """What a retry advises while the colony has no running consumer."""
    for row in world.read("dlq", "list", "--colony", colony, "--status", "failed_permanent"):
        world.run("dlq", "retry", row["id"], "--reason", "handler fixed")
    if not world.services:
        world.run("dlq", "reprocess", "--colony", colony, *world.handler(colony), may_fail=True)


def follow(world, finding):
    """Runs a finding's command as it is printed. The operator supplies only transports and handlers."""
    if any(each(world, finding) for each in HOOKS["advice"]):
        return
    for command in (finding["fix"] or "").split(" && "):
        words, variables = shlex.split(command), {}
        while words and re.match(r"[A-Z_]+=", words[0]):
            variables.update([words.pop(0).split("=", 1)])
        if words[:1] != ["trilha"] or words[1] in ("worker", "consume"):  # the next drain runs these two
            continue
        result = world.run(*words[1:], may_fail=True, variables=variables)
        if result.returncode and "add --allow-old" in " ".join(result.stderr.split()):  # the operator has checked the receiver
            result = world.run(*words[1:], "--allow-old", may_fail=True, variables=variables)
        if result.returncode:
            world.commands.append(f"  failed: {' '.join(result.stderr.split())[-300:]}")
            if "`trilha dlq retry ID" in " ".join(result.stderr.split()):
                reprocess_dead_letters(world, words[words.index("--colony") + 1])
        elif words[2:3] == ["resume"]:
            value = dict(zip(words, words[1:], strict=False))
            world.model.paused.discard(value.get("--colony") or (value["--source"], value["--destination"]))


def recover(world):
    """Removes every outside cause, and follows the advice until nothing is wrong."""
    while world.causes:
        world.causes.popitem()[1].remove()
    world.eventually(lambda: follow_until_healthy(world))
    check(world)
    model = world.model
    left = [(sink, item) for sink in (*model.colonies, *model.destinations()) for item in model.owed(sink)]
    require(not left, 7, "the advice leaves something undelivered", left)


def follow_until_healthy(world):
    for _ in range(ROUNDS):
        world.drain()
        found = findings(world)
        todo = [row for row in found if row["level"] == "problem" or row["check"] == "service" or (world.model.paused and " resume " in (row["fix"] or ""))]
        if not todo:
            return
        for finding in todo:
            follow(world, finding)
    raise Violation(7, f"the advice of the check '{todo[0]['check']}' does not end its {todo[0]['level']}", describe(todo))
