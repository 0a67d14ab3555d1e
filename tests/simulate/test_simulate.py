"""The kept histories pass, and the simulator catches a program that is wrong.

    test_simulate.py PROGRAM [ADDON]      on the store of TRILHA_TEST_STORE"""
import functools
import itertools
import os
import pathlib
import sys
import unittest

import history
import registry
from installation import Installation
from pairs import Pairs
from program import Program
from shrink import shrink
from support import tap
from world import Setup

STORE = os.environ.get("TRILHA_TEST_STORE", "sqlite")
PROGRAM = pathlib.Path(sys.argv[1]).resolve()
on_sqlite = tap.only_if(STORE == "sqlite")

registry.load()
# What needs a server of its own is left to `make simulate`.
SERVERS = frozenset(option for each in registry.OPERATIONS.values() for option in each.options) - {"node", "old-events", "shop"}
# The cases with a seed draw only from these files. After a change to an operation, or to this list, run them twenty times on a busy machine.
PROVEN = {f"operations.{name}" for name in ("api", "checks", "deploys", "handlers", "node", "operators", "traffic")}
UNPROVEN = SERVERS | {name for name, each in registry.OPERATIONS.items() if each.run.__module__ not in PROVEN}
TIMED = {"start_service", "handler_hangs", "hosted_handler_has_a_bug"}  # their threads and time limits depend on the machine's load
UNPROVEN |= TIMED
installation = Installation(PROGRAM, addon=sys.argv[2] if len(sys.argv) > 2 else None)


def passes(result):
    assert not result.violation, f"\n{result.script()}"


def kept_history_passes(kept):
    if "node" in kept.setup.options and not installation.addon:
        tap.skip("the addon was not built: run tools/install-tools node")
    if "bucket" in kept.setup.options and not installation.has_minio:
        tap.skip("MinIO is not installed: run tools/install-minio")
    passes(history.run_script(installation, kept))


def with_fault(subcommand, replacement, script):
    """Runs a script against a program that runs `replacement` for one subcommand. In it, `real` is the true program."""
    wrapper = installation.new_folder() / "trilha"
    wrapper.write_text(f'#!/bin/bash\nreal() {{ "{PROGRAM}" "$@"; }}\ncase "$*" in "{subcommand}"*) {replacement};; *) exec "{PROGRAM}" "$@";; esac\n')
    wrapper.chmod(0o755)
    real, installation.program = installation.program, Program(wrapper)
    for name, template in list(installation.shared.items()):
        installation.shared[tuple(installation.program if part is real else part for part in name)] = template
    try:
        return script()
    finally:
        installation.program = real


def violation_with(subcommand, replacement, *steps, setup="setup()"):
    script = history.parse("\n".join([setup, *steps]))
    return str(with_fault(subcommand, replacement, lambda: history.repeat(installation, script)).violation)


PUBLISH = "publish(type='complaint.received', tenant='acme', key='a', person='ana')"
ENQUEUE = "enqueue(outbox='billing', type='order.placed', tenant='acme', key='a', person='ana')"
FAIL = "handler_fails(colony='ledger', which='odd', status=1)"


@on_sqlite
def test_a_seed_repeats_its_history_and_its_script_can_be_read_back():
    first, second = (history.generate(installation, 1, (STORE,), 8, UNPROVEN | {"node"}) for _ in range(2))
    assert len(first.steps) == 8 and [*map(str, first.steps)] == [*map(str, second.steps)]
    again = history.parse(first.script())
    assert again.setup == first.setup and [*map(str, again.steps)] == [*map(str, first.steps)]


@on_sqlite
def test_each_property_catches_a_program_that_breaks_it():
    assert violation_with("consume", "true", PUBLISH).startswith("property 1")
    assert violation_with("events replay", 'real "$@" | tac', PUBLISH, PUBLISH).startswith("property 2")
    assert violation_with("purge run", "real worker run --source billing -d log --bus --once", ENQUEUE, "purge(outbox='billing')").startswith("property 3")
    assert violation_with("subject erase", "true", PUBLISH, "erase(person='ana', tenant='acme')").startswith("property 4")
    assert violation_with("events list", 'real "${@/beta/acme}"', PUBLISH).startswith("property 5")
    assert violation_with("doctor", 'real "$@" | grep -v problem', FAIL, PUBLISH).startswith("property 6")
    assert violation_with("dlq reprocess", "true", FAIL, PUBLISH, PUBLISH).startswith("property 7")


@on_sqlite
def test_a_worker_that_kills_a_good_message_is_caught():
    for destination, expected in (("erp", "its receiver never failed it"), ("log", "log had no reason")):
        worker = f"worker run --source billing --destination {destination}"
        first_refuses = f'if mkdir refused; then real {worker} --once --exec sh -c "exit 65"; else real "$@"; fi'
        assert expected in violation_with(worker, first_refuses, ENQUEUE)


@on_sqlite
def test_a_worker_that_lets_an_outage_kill_is_caught():
    worker, default = "worker run --source billing --destination erp", "setup(default_attempts=True)"
    outage = "receiver_is_down(status=503)", ENQUEUE
    assert "an outage made" in violation_with(worker, 'real "$@" --permanent-status 503', *outage)
    without_breaker = 'sqlite3 app.db "DELETE FROM billing_outbox_breaker; DELETE FROM billing_outbox_tenant_breaker"; real "$@" --attempts 10'
    assert "an outage made" in violation_with(worker, without_breaker, *outage, setup=default)
    of_one_tenant = "tenant_is_down(tenant='acme', status=503)", ENQUEUE, "deliver(outbox='billing', destination='erp')", ENQUEUE.replace("acme", "beta")
    assert "an outage made" in violation_with(worker, without_breaker, *of_one_tenant, setup=default)
    assert "before its last attempt" in violation_with(worker, 'real "$@" --permanent-status 500', "receiver_is_down(status=500)", ENQUEUE)


@on_sqlite
def test_a_worker_that_gives_up_before_a_day_is_caught():
    for attempts, expected in ((10, "before its last attempt"), (20, "before it has failed for a day")):
        assert expected in violation_with("worker run", f'real "$@" --attempts {attempts}', "one_message_fails(outbox='billing')",
                                          setup="setup(default_attempts=True)")


def test_a_message_that_fails_beside_good_ones_is_dead_after_a_day():
    script = history.parse("\n".join(["setup()", "one_message_fails(outbox='billing')", "age_failures(hours=25)",
                                      *[ENQUEUE, "deliver(outbox='billing', destination='erp')"] * 2]))

    def steps(world):
        yield from script.steps
        assert [lane["status"] for lane in world.lanes("billing") if lane["destination"] == "erp"] == ["DeadLettered"]
    passes(history.run(installation, Setup(STORE, default_attempts=True), steps))


@on_sqlite
def test_a_needless_repeat_is_caught_also_after_a_crash():
    twice = """real "${@:1:$#-6}" bash -c 'event=$(cat); "$@" <<<"$event" && "$@" <<<"$event"' - "${@: -6}" """
    assert "triage got a repeat" in violation_with("consume", twice, PUBLISH, PUBLISH)
    again = 'real "$@"; real outbox resend --source shipping -d erp --since 1d --reason test --yes; real "$@"'
    crash = "kill_worker(outbox='billing', moment='after the effect')"
    assert "erp got a repeat" in violation_with("worker run --source shipping --destination erp", again, crash, ENQUEUE.replace("billing", "shipping"))


@on_sqlite
def test_an_export_that_fails_is_not_taken_for_one_without_erased_values():
    assert "subject export` failed" in violation_with("subject export", "false", PUBLISH, "erase(person='ana', tenant='acme')")


@on_sqlite
def test_subtler_faults_are_caught():
    erase = "erase(person='ana', tenant='acme')"
    hide = '''found=$(real "$@" | grep -v "%s"); echo "$found"; [[ $found != *\\"problem\\"* ]]'''
    assert "another person" in violation_with("subject export", 'real "${@/ana/bia}"', PUBLISH, PUBLISH.replace("ana", "bia"), erase)
    assert "logs an erased value" in violation_with("consume", 'echo zq-0001.x9-kw >&2; real "$@"', PUBLISH, erase)
    assert "ledger is missing" in violation_with("doctor", hide % "subject keys", PUBLISH, erase, "lose_ledger()")
    assert "a consumer is behind" in violation_with("doctor", hide % "ledger", FAIL, FAIL.replace("ledger", "triage"), PUBLISH)
    assert "not understood" in violation_with("doctor", 'real "$@" | sed "s/outbox routes/& --nonsense/"')
    assert "never failed" in violation_with("consume", 'real "${@/#bash/false}"', PUBLISH)
    assert "another origin" in violation_with("publish", 'sed s/app/other/ | real "$@"', PUBLISH)
    assert "pause` failed" in violation_with("consumers pause", "false", "pause_consumer(colony='ledger')")
    lane = "(outbox='billing', destination='erp')"
    assert "paused destination" in violation_with("outbox pause", "true", f"pause_destination{lane}", ENQUEUE, f"deliver{lane}")


@on_sqlite
def test_a_purge_or_a_resend_that_does_nothing_is_caught():
    assert "keeps a settled message" in violation_with("purge run", "true", ENQUEUE, "check()", "purge(outbox='billing')")
    dismissed = "dismiss(colony='ledger')", PUBLISH, "check()"
    assert "keeps a resolved" in violation_with("dlq purge", "true", *dismissed, "purge_dead_letters()")
    resend = ENQUEUE, "check()", "resend(outbox='billing', destination='erp')"
    assert "leaves out" in violation_with("outbox resend", "true", *resend)
    assert "in no lane" in violation_with("outbox resend", 'real "$@"; real worker run --source billing -d erp --once --exec true', *resend)


@on_sqlite
def test_an_answer_that_is_incomplete_is_caught():
    assert "export lacks" in violation_with("subject export", "true", PUBLISH)
    assert "different events" in violation_with("events list --limit", 'real "${@/500/1}"', PUBLISH, PUBLISH)
    assert "without its correction" in violation_with("outbox correct", "true", "correct_message(outbox='billing')")
    assert "pauses nothing" in violation_with("consumers pause", "true", "pause_consumer(colony='ledger')")
    paused = "kill_worker(outbox='billing', moment='before the effect')", "pause_destination(outbox='billing', destination='erp')"
    advice = 'set -o pipefail; real "$@" | sed "s/outbox resume/outbox %s/"'
    assert "not understood" in violation_with("doctor", advice % "nonsense", *paused)
    assert "undelivered" in violation_with("doctor", advice % "pause", *paused)
    restored = PUBLISH, "back_up(method='tool')", PUBLISH, PUBLISH, "archive()", "restore(procedure='complete')"
    assert "does not bring back" in violation_with("archive recover", "find . -name '*.parquet' -delete", *restored)
    unmounted = PUBLISH, PUBLISH, "archive()", "lose_archive()", PUBLISH, "archive()"
    assert "was unreachable" in violation_with("archive run", 'real archive adopt --allow-missing --yes; real "$@"', *unmounted)


def shop_violation_with(damage, *steps, patience_s=10):
    """Runs the steps in a database whose schema `damage` has changed."""
    if not installation.addon:
        tap.skip("the addon was not built: run tools/install-tools node")
    script = history.parse("\n".join(["setup(options=('node', 'shop'))", *steps]))

    def damaged(world):
        world.store.sql(*damage)
        yield from script.steps
    usual_s, installation.patience_s = installation.patience_s, patience_s
    try:
        return str(history.run(installation, script.setup, damaged).violation)
    finally:
        installation.patience_s = usual_s


DEPLOY = "deploy_shop(renamed={0}, audits={1}, searches={0}, beside_old=False)"
RENAME_AND_BACKFILL = DEPLOY.format(False, False), "place_orders()", "stop_shop(newest=True)", DEPLOY.format(True, False), "place_orders()"
IGNORE = "CREATE TRIGGER damage BEFORE INSERT ON {shop}outbox_%s BEGIN SELECT RAISE(IGNORE); END"


@on_sqlite
def test_a_schedule_that_waits_for_an_absent_handler_is_caught():
    waits_for_all = ("DROP VIEW {shop}outbox_schedule_running", "CREATE VIEW {shop}outbox_schedule_running AS SELECT a.name "
                     "FROM {shop}outbox_schedule_awaited a JOIN {shop}outbox_lane l USING (destination, aggregate_id)")
    found = shop_violation_with(waits_for_all, DEPLOY.format(False, True), "stop_shop(newest=True)", DEPLOY.format(False, False))
    assert "report gets no more occurrences" in found, found


@on_sqlite
def test_a_move_that_adds_no_route_is_caught():
    to_books = "route WHEN NEW.destination = (SELECT destination FROM {shop}outbox_destination WHERE name = 'books')"
    found = shop_violation_with([IGNORE % to_books], *RENAME_AND_BACKFILL)
    assert "ledger lacks an order" in found, found


@on_sqlite
def test_a_backfill_that_is_not_stored_is_caught():
    found = shop_violation_with([IGNORE % "backfill"], *RENAME_AND_BACKFILL, patience_s=installation.patience_s)
    assert "search skips" in found, found


@on_sqlite
def test_a_script_with_a_mistake_does_not_pass():
    assert len(history.parse("\ufeffsetup()\r\ncheck()\r\n").steps) == 1
    for script in ("", "check()", "setup(store='sqllite')", "setup()\ncheck", "setup()\nrestore(procedure='compelte')"):
        with unittest.TestCase().assertRaises(ValueError):
            history.parse(script)
    assert "does not apply" in str(history.run_script(installation, history.parse("setup()\npartition()")).violation)


@on_sqlite
def test_a_step_that_finds_nothing_to_do_covers_no_pair():
    script = "setup()\npublish_again(which=0)\nretry_messages(outbox='billing')\nreprocess(colony='ledger', times=1)"
    passes(result := history.repeat(installation, history.parse(script)))
    pairs = Pairs()
    pairs.add("script", result)
    assert pairs.covered == {("retry_messages", "reprocess")}


@on_sqlite
def test_an_aimed_history_has_the_pair_that_is_wanted():
    pair = ("pause_destination", "roll_back")
    result = history.generate(installation, 1, (STORE,), 8, UNPROVEN | {"check"}, wanted=[pair])
    passes(result)
    assert pair in itertools.combinations([step.name for step in result.steps], 2), result.script()


@on_sqlite
def test_a_last_missing_pair_leaves_most_histories_free():
    pairs = Pairs()
    assert all(pairs.wanted(seed) for seed in range(10))
    pairs.covered.update(pairs.missing()[1:])
    assert 0 < sum(bool(pairs.wanted(seed)) for seed in range(50)) < 20


@on_sqlite
def test_a_failure_shrinks_to_the_steps_that_cause_it():
    long = history.parse("\n".join(["setup()", ENQUEUE, PUBLISH.replace("acme", "beta"), ENQUEUE]))
    repeat = functools.partial(history.repeat, installation)
    short = with_fault("events replay", 'real "$@" | grep -v complaint; true', lambda: shrink(repeat(long), repeat))
    assert short.setup == Setup() and [*map(str, short.steps)] == [PUBLISH]


for path in sorted(pathlib.Path(__file__).with_name("kept").glob("*.history")):
    parsed = history.parse(path.read_text())
    if parsed.setup.store == STORE and not parsed.setup.upgrades and "kafka" not in parsed.setup.options:  # tests/kafka runs those
        globals()[f"test_{path.stem}"] = functools.partial(kept_history_passes, parsed)

with installation:
    tap.run(globals())
