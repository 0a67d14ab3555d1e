"""Lets time pass by moving stored times. No other file of the simulator knows Trilha's tables; no check reads them."""
import time

from model import OUTBOXES, require
from support import failure_times
from support.failure_times import NOW_US


def change(world, sqlite, postgresql, outboxes=("",)):
    statement = sqlite if world.store.kind == "sqlite" else postgresql
    world.store.sql(*(statement.replace("{outbox}", f"{{{outbox}}}") for outbox in outboxes))


def change_outboxes(world, *statements, outboxes=OUTBOXES):
    world.store.sql(*(each.replace("{p}", f"{{{outbox}}}") for outbox in outboxes for each in statements))


def unlocked_lanes(condition):
    """Skips locked lanes, so that the statement cannot deadlock with a worker."""
    return f"ctid = ANY (ARRAY(SELECT ctid FROM {{outbox}}outbox_lane WHERE {condition} FOR UPDATE SKIP LOCKED))"


def end_backoffs(world, outboxes=OUTBOXES):
    change(world, f"UPDATE {{outbox}}outbox_lane SET due_us = {NOW_US} WHERE state = 'R' AND due_us > {NOW_US} AND error_code IS NOT 'COPY_HELD'",
           "UPDATE {outbox}outbox_lane SET due_at = now() WHERE "
           + unlocked_lanes("state = 'R' AND (failed_at IS NOT NULL OR attempts > 0) AND due_at BETWEEN now() AND now() + interval '1 hour'"), outboxes)
    change(world, f"UPDATE {{outbox}}outbox_breaker SET probe_us = {NOW_US}, version = version + 1 WHERE probe_us > {NOW_US}",
           "UPDATE {outbox}outbox_breaker SET probe_at = now(), version = version + 1 WHERE probe_at > now()", outboxes)
    change_outboxes(world, failure_times.end_tenant_pauses(world.store.kind == "sqlite"), outboxes=outboxes)
    change(world, "UPDATE {outbox}outbox_destination SET crash_pause_until_us = NULL WHERE crash_pause_until_us IS NOT NULL",
           "UPDATE {outbox}outbox_breaker SET crash_pause_until = NULL WHERE crash_pause_until IS NOT NULL", outboxes)


def age_failures(world, hours):
    change_outboxes(world, *failure_times.age(world.store.kind == "sqlite", hours))
    for item in world.model.items:
        item.hours_failing += hours if item.failures else 0


def wait_for_sessions(world):
    """The server may still be running the last claim of a killed process."""
    end = time.monotonic() + world.installation.patience_s
    while sessions := world.store.sql("SELECT query FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'trilha'"):
        require(time.monotonic() < end, 0, "the sessions of a killed process do not end", sessions)
        time.sleep(0.01)


def end_leases(world):
    """Ends the leases and heartbeats of killed processes. Only at a failover may a process be running."""
    if world.store.kind == "postgresql" and not world.services:
        wait_for_sessions(world)
    change(world, f"UPDATE {{outbox}}outbox_lane SET due_us = {NOW_US} WHERE state = 'L'",
           "UPDATE {outbox}outbox_lane SET due_at = now() WHERE state = 'L'", OUTBOXES)
    change(world, "UPDATE {outbox}outbox_worker SET seen_us = seen_us - 600000000, expected_us = expected_us - 600000000",
           "UPDATE {outbox}outbox_worker SET seen_at = seen_at - interval '10 min', expected_by = expected_by - interval '10 min'", OUTBOXES)
    for table in ("consumer_lease", "dead_letter_lease"):
        change(world, f"UPDATE {{core}}{table} SET boot_us = 0", f"UPDATE {{core}}{table} SET expires_at = now() WHERE expires_at > now()")
    change(world, "UPDATE {core}service_instance SET seen_us = seen_us - 60000000",
           "UPDATE {core}service_instance SET seen_at = seen_at - interval '1 min'")


def forget_workers(world, outbox):
    """Days pass for its leases and heartbeats, so the next worker that starts forgets those that stay silent."""
    change(world, f"UPDATE {{outbox}}outbox_lane SET due_us = {NOW_US} WHERE state = 'L'",
           "UPDATE {outbox}outbox_lane SET due_at = now() WHERE " + unlocked_lanes("state = 'L'"), (outbox,))
    change(world, "UPDATE {outbox}outbox_worker SET expected_us = 0", "UPDATE {outbox}outbox_worker SET expected_by = 'epoch'", (outbox,))
    change(world, "UPDATE {outbox}outbox_build SET starts_us = NULL", "UPDATE {outbox}outbox_build SET starts_until = NULL", (outbox,))


def pass_days(world, days):
    """Brings delayed messages closer to their due time."""
    change(world, f"UPDATE {{outbox}}outbox_delayed SET due_us = due_us - {days * 86400 * 10**6}",
           f"SELECT FROM {{outbox}}outbox_delayed_advance({days * 86400 * 1000})", OUTBOXES)


def pass_month(world):
    """Makes the open partition that of last month."""
    world.store.sql("UPDATE core.event_log_partition SET month = month - interval '1 month'")


def age_resolved_dead_letters(world):
    world.store.sql("UPDATE {core}dead_letter_queue SET resolvido_em = '2024-07-01T10:00:00.00Z' WHERE status = 'resolved'")


def end_rate_periods(world):
    change_outboxes(world, "DELETE FROM {p}outbox_rate")
