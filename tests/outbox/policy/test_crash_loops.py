# policy: real workers whose handler kills them, restarted without a lock file, on a virtual clock.
"""test_crash_loops.py STORE PROGRAM"""
import dataclasses
import itertools
import signal
import sys
import time

from grown.pod import next_delay_s
from release import previous
from release.deployment import OUTBOX, Deployment
from release.scenario import CORRELATION
from support import tap
from support.failure_times import NOW_US

STORE, PROGRAM = sys.argv[1:3]
LEASE_S, REST_S = 50, 900  # the lease is that of Node and .NET
START_S = 2  # from a restart until the application serves
# $0 is the worker's pid. A handler that has outlived its worker does nothing.
HANDLER = """read -r m && kill -0 $0 || exit 1; case $m in *order.bad*) [ -e fixed ] || { kill -9 $0; exit 1; };; esac; printf '%s\\n' "$m" >> handled"""


@dataclasses.dataclass
class Loop:
    crashes: int = 0
    down_s: float = 0
    log: str = ""


class Site(Deployment):
    def __init__(self):
        super().__init__(STORE, PROGRAM)
        self.keys = itertools.count()

    def __enter__(self):
        super().__enter__()
        self.run("outbox", "install", *OUTBOX)
        self.run("outbox", "route", "order.*", "app", *OUTBOX)
        if self.postgres:
            self.run("outbox", "grant", self.role("relay"), "--duty", "relay", *OUTBOX)
        return self

    def enqueue(self, kind, count=1):
        columns = "tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, correlation_id"
        rows = [f"'acme', 'order', 'n{next(self.keys)}', 'order.{kind}', '1.0.0', '{{}}', 'shop', '{CORRELATION}'" for _ in range(count)]
        self.execute(";".join(f"SELECT {{p}}outbox_enqueue({row})" if self.postgres else
                              f"INSERT INTO {{p}}outbox_enqueue ({columns}) VALUES ({row})" for row in rows))

    def work(self, *options, program=None):
        """A worker that ends when nothing is due. Returns whether it was killed, and its log."""
        done = self.run("-c", 'exec "$@" $$', "sh", program or self.program, "worker", "run", *OUTBOX, "--destination", "app", "--once",
                        "--lease", str(LEASE_S), *options, "--exec", "sh", "-c", HANDLER, role="relay", status=None, program="/bin/sh")
        assert done.returncode in (0, -signal.SIGKILL) or "dead" in done.stderr, done
        return done.returncode == -signal.SIGKILL, done.stderr

    def handled(self):
        return len(self.read("handled").splitlines())

    def seconds_until(self, sqlite_column, postgres_column):
        return f"extract(epoch FROM {postgres_column} - clock_timestamp())" if self.postgres else f"({sqlite_column} - {NOW_US}) / 1e6"

    def lanes(self):
        return self.query(f"SELECT CAST(state AS text) AS state, attempts, expired_leases AS crashes, {self.seconds_until('due_us', 'due_at')} AS due_s "
                          "FROM {p}outbox_lane ORDER BY aggregate_id")

    def pause_s(self):
        table = "outbox_breaker" if self.postgres else "outbox_destination"
        return max(0, self.query(f"SELECT max({self.seconds_until('crash_pause_until_us', 'crash_pause_until')}) AS s FROM {{p}}{table}")[0]["s"] or 0)

    def pass_time(self, seconds):
        if self.postgres:
            self.execute(f"UPDATE {{p}}outbox_lane SET due_at = due_at - interval '{seconds:.3f} s';"
                         f"UPDATE {{p}}outbox_breaker SET crash_pause_until = crash_pause_until - interval '{seconds:.3f} s'")
        else:
            self.execute(f"UPDATE {{p}}outbox_lane SET due_us = due_us - {int(seconds * 1e6)};"
                         f"UPDATE {{p}}outbox_destination SET crash_pause_until_us = crash_pause_until_us - {int(seconds * 1e6)}")

    def crash(self, times, *options):
        """Leaves the last crash's lease expired, and not counted."""
        for _ in range(times):
            assert self.work(*options)[0]
            self.pass_time(LEASE_S + 1)

    def next_event_s(self):
        """Until a lease expires or a lane can be claimed."""
        pause_s = self.pause_s()
        return min(lane["due_s"] if lane["state"] == "L" else max(lane["due_s"], pause_s) for lane in self.lanes() if lane["state"] != "X")

    def supervise(self, minutes, delay_after, program=None):
        """Restarts the worker for so long. The real time that a step takes is taken back, so the machine's speed does not count."""
        loop, now_s, started_s, delay_s = Loop(), 0, 0, None
        while now_s < minutes * 60:
            begun = time.monotonic()
            killed, log = self.work(program=program)
            loop.log += log
            if killed:
                delay_s = delay_after(delay_s, now_s - started_s)
                step_s = delay_s + START_S
                loop.crashes, loop.down_s, started_s = loop.crashes + 1, loop.down_s + min(step_s, minutes * 60 - now_s), now_s + step_s
            else:
                step_s = max(self.next_event_s() + time.monotonic() - begun, 0) + 0.5
            now_s += step_s
            self.pass_time(step_s - (time.monotonic() - begun))
        print(f"# {loop.crashes} crashes in {minutes} minutes, down for {loop.down_s:.0f} s")
        return loop

    def findings(self):
        return self.run("status", status=None).stdout

    def bad_id(self):
        return self.query("SELECT message_id FROM {p}outbox_message WHERE message_type = 'order.bad'")[0]["message_id"]


def old_program():
    return previous.build() / "trilha"


def test_one_bad_message_costs_less_than_a_minute_of_29_under_kubernetes_and_a_retry_ends_its_rest():
    with Site() as site:
        site.enqueue("bad")
        loop = site.supervise(29, next_delay_s)
        assert loop.crashes == 4 and loop.down_s < 60 and site.bad_id() in loop.log, loop
        site.execute("UPDATE {p}outbox_lane SET " + ("due_at = now() + interval '10 min'" if site.postgres else f"due_us = {NOW_US} + 600000000"))
        assert f"trilha retry {site.bad_id()}" in " ".join(site.findings().split()), site.findings()
        site.write("fixed", "")
        site.work()
        assert site.handled() == 0
        site.run("retry", site.bad_id(), *OUTBOX, "--reason", "fixed")
        site.work()
        assert site.handled() == 1


def test_twenty_bad_messages_pause_their_destination_until_one_probe():
    with Site() as site:
        site.enqueue("bad", 20)
        loop = site.supervise(10, lambda *_: 0)
        assert loop.crashes <= 35 and "destination is paused" in loop.log, loop
        site.write("fixed", "")
        site.run("outbox", "probe", "--destination", "app", *OUTBOX, "--reason", "fixed")
        site.work()
        assert site.handled() == 20


def test_a_lease_that_expires_during_a_pause_is_counted_then():
    with Site() as site:
        site.enqueue("bad", 9)
        site.execute("UPDATE {p}outbox_lane SET state = 'L', attempts = 2, expired_leases = 2;"
                     "UPDATE {p}outbox_lane SET " + ("due_at = now() + interval '50 s'" if site.postgres else f"due_us = {NOW_US} + 50000000")
                     + " WHERE aggregate_id = 9")
        site.work()
        assert [lane["state"] for lane in site.lanes()] == ["R"] * 8 + ["L"] and "app is paused until" in " ".join(site.findings().split())
        site.pass_time(LEASE_S + 1)
        assert site.pause_s() > 0
        site.work()
        assert [(lane["state"], lane["crashes"]) for lane in site.lanes()] == [("R", 3)] * 9


def test_a_lease_that_expires_during_an_operators_pause_begins_no_wait_after_it():
    with Site() as site:
        site.enqueue("bad", 2)
        site.execute("UPDATE {p}outbox_lane SET state = 'L', attempts = 2, expired_leases = 2")
        site.run("outbox", "pause", "--destination", "app", *OUTBOX, "--reason", "crashes")
        site.write("fixed", "")
        site.work()
        assert site.handled() == 0
        site.pass_time(REST_S + 1)
        site.run("outbox", "resume", "--destination", "app", *OUTBOX, "--reason", "fixed")
        site.work()
        assert site.handled() == 2, (site.lanes(), site.pause_s())


def test_a_message_rests_from_its_third_crash_and_is_dead_after_ten():
    with Site() as site:
        site.enqueue("bad")
        site.crash(2)
        for crashes in range(3, 10):
            site.crash(1)
            assert not site.work()[0]
            [lane] = site.lanes()
            assert (lane["state"], lane["attempts"], lane["crashes"]) == ("R", crashes, crashes) and REST_S - 60 < lane["due_s"] <= REST_S + 1, lane
            site.pass_time(REST_S + 1)
        site.crash(1)
        assert not site.work()[0] and site.lanes()[0]["state"] == "X"
        assert site.query("SELECT count(*) AS n FROM {p}outbox_attempt WHERE error_code = 'LEASE_EXPIRED' AND worker IS NOT NULL") == [{"n": 10}]


def test_the_list_of_lanes_says_why_a_message_rests():
    with Site() as site:
        site.enqueue("bad")
        assert "LEASE_EXPIRED" not in site.run("outbox", "lanes", *OUTBOX).stdout
        site.crash(3)
        site.work()
        assert "LEASE_EXPIRED: a process died or stalled" in site.run("outbox", "lanes", *OUTBOX).stdout


def test_the_rest_is_three_maximum_backoffs_if_that_is_less():
    with Site() as site:
        site.enqueue("bad")
        site.crash(3)
        site.work("--backoff", "40")
        assert 80 < site.lanes()[0]["due_s"] <= 121


def test_an_expired_lease_leaves_its_owner_the_others_and_its_heartbeat():
    with Site() as site:
        site.enqueue("bad", 2)
        assert site.work()[0]
        site.execute("UPDATE {p}outbox_lane SET " + ("due_at = now()" if site.postgres else "due_us = 1") + " WHERE aggregate_id = 1")
        site.write("fixed", "")
        site.work()
        assert site.handled() == 1 and [(lane["state"], lane["attempts"]) for lane in site.lanes()] == [("L", 0)]
        assert site.query("SELECT count(*) AS n FROM {p}outbox_worker w JOIN {p}outbox_lane l ON l.lease_owner = w.worker") == [{"n": 1}]


def test_a_held_tenants_probe_takes_an_expired_lease_in_the_same_run_and_leaves_a_resting_lane():
    times = ("changed_at, failing_since, opened_at, throttled_until", "now() - interval '1 min'", "now() + interval '1 hour'") if STORE == "postgresql" else (
        "served_us, changed_us, failing_since_us, opened_us, throttled_until_us", f"{NOW_US} - 60000000", f"{NOW_US} + 3600000000")
    for crashes, handled in ((1, 1), (3, 0)):
        with Site() as site:
            site.enqueue("bad")
            site.crash(crashes)
            site.execute(f"INSERT INTO {{p}}outbox_tenant_breaker (destination, tenant_id, state, failures, lanes, {times[0]}) "
                         f"SELECT destination, 'acme', 'held', 5, 5, {(times[1] + ', ') * times[0].count(',')}{times[2]} FROM {{p}}outbox_lane;"
                         f"UPDATE {{p}}outbox_lane SET {'failed_at' if site.postgres else 'failed_us'} = {times[1]}, error_code = 'EXEC_FAILED'")
            site.write("fixed", "")
            site.work()
            assert site.handled() == handled, site.lanes()


def test_workers_of_the_previous_release_and_of_this_one_count_each_others_crashes_and_obey_a_rest():
    with Site() as site:
        site.enqueue("bad")
        for crashes, program in enumerate((old_program(), None, old_program())):
            assert site.work(program=program)[0] and site.lanes()[0]["attempts"] == crashes
            site.pass_time(LEASE_S + 1)
        assert not site.work(program=old_program())[0] and site.lanes()[0]["crashes"] == 3
        site.write("fixed", "")
        for program in (None, old_program()):
            site.work(program=program)
        assert site.handled() == 0
        site.pass_time(REST_S + 1)
        site.work(program=old_program())
        assert site.handled() == 1


if __name__ == "__main__":
    tap.run(globals())
