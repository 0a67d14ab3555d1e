"""Property 8: a message dies, and a delivery is repeated, only for a reason that the model has seen."""
from model import CRASH, LOG, UNREGISTERED, WEBHOOK, require
from registry import hook

REFUSAL = 422
OUTAGES = {401, 404, 410, 429, 503, 504}  # the receiver's answers that say nothing about the message
BREAKER_FAILURES = 5  # with fewer attempts, the manual lets a message die before the circuit breaker opens
RETRY_HOURS, RETRY_ATTEMPTS = 24, 20  # by default a message dies only after both


def check_repeats(world):
    for call in list(world.model.repeats):
        require(call.sink in call.item.may_repeat, 8, f"{call.sink} got a repeat without a crash, a restore or an operator's action", call.item)


def check_dead_lane(world, lane):
    item, destination = world.model.by_id[lane["message_id"]], lane["destination"]
    if destination == WEBHOOK:
        check_failures(world, item, lane)
    else:
        is_refused = destination == LOG and log_may_refuse(world, item)
        is_explained = item.failures.count(CRASH) >= world.attempts or is_refused
        require(is_explained, 8, f"a message is dead, and {destination} had no reason to fail it", (item, lane))


def check_failures(world, item, lane):
    detail = item, item.failures, lane
    require(item.failures, 8, "a message is dead, and its receiver never failed it", detail)
    if REFUSAL in item.failures:
        return
    if world.setup.default_attempts:
        check_time_ran_out(world, item, detail)
    else:
        check_attempts_ran_out(world, item, detail)


def check_time_ran_out(world, item, detail):
    if item.failures.count(CRASH) >= world.attempts:
        return
    require(item.overtaken_in_tenant, 8, "an outage made a message a dead letter", detail)
    require(len(item.failures) >= RETRY_ATTEMPTS, 8, "a message is dead before its last attempt", detail)
    require(item.hours_failing >= RETRY_HOURS, 8, "a message is dead before it has failed for a day", detail)


def check_attempts_ran_out(world, item, detail):
    has_attempts_left = len(item.failures) < world.attempts
    is_protected = has_attempts_left or (world.attempts >= BREAKER_FAILURES and not item.overtaken)
    require(not (OUTAGES.issuperset(item.failures) and is_protected), 8, "an outage made a message a dead letter", detail)
    require(not has_attempts_left, 8, "a message is dead before its last attempt", detail)


def log_may_refuse(world, item):
    """The simulator cannot see the log's answers. After a restore, the log may lack a version or have another event with the message's number."""
    return (item.version == UNREGISTERED or item.corrected or item.number <= world.state.get("items when the log last failed", 0)
            or not {"restore", "fail_over"}.isdisjoint(world.performed))


@hook("step")
def note_a_failing_log(world):
    if world.commands_may_fail() or any(cause.fails_the_log for cause in world.causes.values()):
        world.state["items when the log last failed"] = len(world.model.items)
