# policy: a short form of each promise, on real workers with default settings. test_policy.c checks the waiting times.
"""test_workers.py STORE PROGRAM"""
import collections
import json
import random
import sys
import threading
import time

from release import previous
from release.deployment import OUTBOX, Deployment
from release.scenario import CORRELATION
from support import tap, wait_until
from support.receiver import Receiver

STORE, PROGRAM = sys.argv[1:3]
HANG = "hang"
TENANTS = [f"t{number}" for number in range(10)]
# Posts its input to the receiver, and turns the answer into an exit status.
FORWARD = r"""read -r body; exec 3<>/dev/tcp/127.0.0.1/$1; printf 'POST / HTTP/1.0\r\nContent-Length: %d\r\n\r\n%s' ${#body} "$body" >&3
read -r _ status _ <&3; case $status in 204) exit 0;; 400) exit 65;; 500) exit 1;; *) exit 75;; esac"""


class CountingReceiver(Receiver):
    """`answer(tenant, kind)` gives each request's status. A request that hangs ends with 503 when `released` is set."""

    def __init__(self, answer):
        super().__init__(keep_alive=False, retry_after=3600)
        self.answer, self.lock, self.released = answer, threading.Lock(), threading.Event()
        self.offered, self.accepted = collections.Counter(), collections.Counter()
        self.in_flight = self.most_in_flight = 0

    def respond(self, request):
        body = json.loads(request.body)
        return self.count_and_answer(**body.get("payload", body))

    def count_and_answer(self, tenant, kind):
        with self.lock:
            self.offered[kind] += 1
            self.in_flight += 1
            self.most_in_flight = max(self.most_in_flight, self.in_flight)
        status = self.answer(tenant, kind)
        if status == HANG:
            self.released.wait()
        with self.lock:
            self.in_flight -= 1
            self.accepted[kind] += status == 204
        return 503 if status == HANG else status


class Site(Deployment):
    def __init__(self, answer):
        super().__init__(STORE, PROGRAM)
        self.receiver, self.batches = CountingReceiver(answer), 0

    def __enter__(self):
        super().__enter__()
        self.run("outbox", "install", *OUTBOX)
        self.run("outbox", "route", "*", "erp", *OUTBOX)
        if self.postgres:
            self.run("outbox", "grant", self.role("relay"), "--duty", "relay", *OUTBOX)
        return self

    def __exit__(self, *details):
        ended = [self.read(f"worker{number}.err")[-2000:] for number, process in enumerate(self.processes) if process.poll() is not None]
        super().__exit__(*details)
        self.receiver.released.set()
        self.receiver.close()
        assert not ended, ended

    def enqueue(self, kind, count, tenants=("acme",)):
        """`count` messages for each tenant, each in a lane of its own."""
        self.batches += 1
        rows = f"WITH RECURSIVE r (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < {count}) "
        columns = "tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, correlation_id"
        values = [f"'{tenant}', 'order', '{self.batches}-' || n, 'order.{kind}', '1.0.0', '{json.dumps({'tenant': tenant, 'kind': kind})}', "
                  f"'shop', '{CORRELATION}'" for tenant in tenants]
        self.execute(";".join(f"{rows}SELECT count({{p}}outbox_enqueue({each})) FROM r" if self.postgres else
                              f"{rows}INSERT INTO {{p}}outbox_enqueue ({columns}) SELECT {each} FROM r" for each in values))

    def worker(self, *options, transport="webhook"):
        port = self.receiver.server_address[1]
        how = {"webhook": ("--webhook", f"http://127.0.0.1:{port}/", "--allow-network", "127.0.0.1"), "exec": ("--exec", "bash", "-c", FORWARD, "-", str(port))}
        return "worker", "run", *OUTBOX, "--destination", "erp", *options, *how[transport]

    def start_worker(self, *options, transport="webhook", program=None):
        self.start(f"worker{len(self.processes)}", *self.worker(*options, transport=transport), role="relay", program=program)

    def count(self, rows):
        return self.query(f"SELECT count(*) AS n FROM {{p}}{rows}")[0]["n"]

    def deliver_good(self, count, tenants=("acme",)):
        wanted = self.receiver.accepted["good"] + count * len(tenants)
        self.enqueue("good", count, tenants)
        wait_until(lambda: self.receiver.accepted["good"] >= wanted, "the good messages arrive")

    def age_failures(self, days):
        """As if the failing heads had been retried for so long, and were due."""
        since, due = ((f"failing_since = now() - interval '{days} days'", "due_at = now()") if self.postgres else
                      (f"failing_since_us = {int((time.time() - days * 86400) * 1e6)}", "due_us = 1"))
        self.execute(f"UPDATE {{p}}outbox_lane SET attempts = 100, {since}, {due} WHERE state = 'R' AND error_code IS NOT NULL")

    def recover(self):
        self.receiver.answer = lambda tenant, kind: 204
        self.receiver.released.set()
        wait_until(lambda: self.count("outbox_lane WHERE state <> 'X'") == 0, "the backlog is delivered")
        assert self.count("outbox_lane") == 0, "a message died"


def bad_gets(status):
    return lambda tenant, kind: status if kind == "bad" else 204


def test_nine_failing_tenants_do_not_stop_the_tenth():
    faults = dict(zip(TENANTS, (HANG, 503, 500, 429, 401, 410, 404, 400, HANG, 204), strict=True))
    for transport in ("webhook", "exec"):
        with Site(lambda tenant, kind: faults[tenant]) as site:
            site.enqueue("bad", 20, TENANTS[:9])
            site.start_worker(transport=transport)
            site.deliver_good(5, TENANTS[9:])
            wait_until(lambda: site.count("outbox_tenant_breaker WHERE state IN ('open', 'held')") == 9, "each outage is recognised")
            site.deliver_good(50, TENANTS[9:])
            assert site.count("outbox_breaker_hold") == 0
            wait_until(lambda: 0 < site.count("outbox_lane WHERE state = 'L' AND tenant_id IN ('t0', 't8')") <= 8, "those that hang share half of the lanes")
            site.receiver.answer = bad_gets(204)
            site.run("outbox", "probe", "--destination", "erp", *OUTBOX)  # ends the hour that one asked for
            site.recover()


def test_a_worker_of_the_previous_release_serves_good_tenants_beside_a_throttled_one_and_recovers_it():
    with Site(bad_gets(503)) as site:
        site.enqueue("bad", 20)
        site.start_worker(program=previous.build() / "trilha")
        wait_until(lambda: site.count("outbox_tenant_breaker WHERE state = 'open'"), "the outage is recognised")
        site.deliver_good(5, TENANTS)
        site.recover()


def test_a_wait_that_release_0_3_0_stored_for_a_whole_destination_binds_only_the_tenant_that_asked():
    times = ("failing_since, opened_at, probe_at, retry_at", "now()", "now() + interval '1 hour'") if STORE == "postgresql" else (
        "failing_since_us, opened_us, probe_us, retry_us", int(time.time() * 1e6), int((time.time() + 3600) * 1e6))
    with Site(bad_gets(429)) as site:
        site.enqueue("bad", 20)
        site.execute(f"DELETE FROM {{p}}outbox_breaker; INSERT INTO {{p}}outbox_breaker (destination, version, failures, lanes, error_code, {times[0]}) "
                     f"SELECT destination, 1, 1, 1, 'WEBHOOK_STATUS', {times[1]}, {times[1]}, {times[2]}, {times[2]} FROM {{p}}outbox_destination")
        assert site.json("outbox", "breakers", *OUTBOX)[0]["retry_at"]
        site.start_worker()
        site.deliver_good(5, TENANTS)
        assert site.receiver.offered["bad"] <= 16
        wait_until(lambda: site.count("outbox_tenant_breaker WHERE state = 'held'") and not site.count("outbox_lane WHERE state = 'L'"), "the tenant is held")
        site.receiver.answer = bad_gets(204)
        site.run("outbox", "probe", "--destination", "erp", *OUTBOX)
        site.recover()


def test_one_run_tries_five_hundred_bad_messages_once_and_delivers_those_behind_them():
    with Site(bad_gets(404)) as site:
        site.enqueue("bad", 500)
        site.enqueue("good", 20)
        site.run(*site.worker("--once", "--lease", "600"), role="relay")
        assert site.receiver.offered == {"bad": 500, "good": 20}


def test_messages_that_get_401_or_410_do_not_hold_the_good_ones_of_their_tenant():
    for status in (401, 410):
        with Site(bad_gets(status)) as site:
            site.enqueue("bad", 60)
            site.enqueue("good", 20)
            site.run(*site.worker("--once", "--lease", "600"), role="relay")
            assert site.receiver.offered == {"bad": 60, "good": 20} and site.count("outbox_lane WHERE state = 'R'") == 60


def test_long_slow_lanes_give_their_slots_to_another_tenant():
    slow_before = []

    def answer(tenant, kind):
        if kind == "slow":
            time.sleep(1.1)
        else:
            slow_before.append(site.receiver.offered["slow"])
        return 204

    with Site(answer) as site:
        for _ in range(16):
            site.batches = 0  # the same lanes again
            site.enqueue("slow", 8, TENANTS[:2])
        site.enqueue("good", 1, TENANTS[2:3])
        site.start_worker()
        wait_until(lambda: slow_before, "the third tenant is served")
        assert slow_before[0] <= 2 * 16, slow_before


def test_a_failing_backlog_is_tried_within_the_budget_and_new_messages_pass_it():
    for tenants, each in ((["acme"], 5000), ([f"t{number}" for number in range(200)], 25)):
        with Site(bad_gets(503)) as site:
            site.enqueue("bad", each, tenants)
            began = time.monotonic()
            site.start_worker()
            wait_until(lambda tenants=tenants: site.receiver.offered["bad"] > 1000 + len(tenants) + 150, "the burst is spent")
            assert site.receiver.offered["bad"] <= 1000 + len(tenants) + 32 + 20 * (time.monotonic() - began)
            site.deliver_good(3)
            assert site.count("outbox_lane WHERE error_code IS NULL") > 1000
            assert 1 <= site.read("worker0.err").count("relay.tenant_failing") <= 10 * (1 + (time.monotonic() - began) // 60)


@tap.only_if(STORE == "postgresql")
def test_a_turn_reads_few_breakers_although_it_was_planned_before_thousands_of_tenants_failed():
    turn = """PERFORM FROM {p}outbox_claim_granted(erp, 'w', NULL, 30000, NULL, now(), NULL,
        (SELECT jsonb_agg(jsonb_build_object('tenant', tenant_id, 'lanes', 1, 'retries', 1))
        FROM {p}outbox_throttled_tenants(erp, 8, true, now(), NULL, NULL, NULL) WHERE tenant_id IS NOT NULL), 4000);"""
    fail = """INSERT INTO {p}outbox_tenant_breaker (destination, tenant_id, changed_at, state, failures, lanes, throttled_until)
        SELECT erp, tenant_id, now(), 'open', 5, 5, now() + interval '1 day' FROM {p}outbox_lane WHERE tenant_id"""
    read = "(SELECT sum(pg_stat_get_xact_tuples_returned(oid)) FROM pg_class WHERE relname LIKE 'outbox_tenant_breaker%')"
    with Site(bad_gets(503)) as site:
        site.enqueue("bad", 1, [f"t{number}" for number in range(2000)])
        site.execute(f"""ANALYZE {{p}}outbox_tenant_breaker; DO $$ DECLARE erp smallint := (SELECT min(destination) FROM {{p}}outbox_lane);
            BEGIN {fail} = 't0'; {turn} {fail} <> 't0'; {turn} ASSERT {read} < 200, {read}; END $$""")
        assert site.count("outbox_lane WHERE state = 'L'") == 9


def test_new_messages_pass_five_hundred_that_hang():
    with Site(bad_gets(HANG)) as site:
        site.enqueue("bad", 500)
        site.enqueue("good", 20)
        site.start_worker()
        wait_until(lambda: site.receiver.accepted["good"] == 20, "the good messages arrive")
        assert site.receiver.offered["bad"] < 50


def test_an_outage_of_three_days_kills_nothing_and_its_end_cuts_every_backoff_short():
    with Site(bad_gets(500)) as site:
        site.enqueue("bad", 10)
        site.run(*site.worker("--once"), role="relay")
        site.age_failures(3)
        site.enqueue("good", 1, ["other"])
        site.run(*site.worker("--once"), role="relay")
        assert site.receiver.offered == {"bad": 20, "good": 1}
        site.execute("UPDATE {p}outbox_lane SET " + ("due_at = '3000-01-01'" if site.postgres else "due_us = 32503680000000000"))
        site.start_worker()
        wait_until(lambda: site.receiver.offered["bad"] >= 22, "the worker has probed twice")
        site.recover()


def test_neither_an_unsteady_receiver_nor_a_wrong_secret_kills_a_message():
    draw = random.Random(1)
    with Site(lambda tenant, kind: 400) as site:
        site.enqueue("good", 2, TENANTS)
        site.start_worker("--weight", "2")
        wait_until(lambda: site.count("outbox_lane WHERE state = 'R' AND error_code IS NOT NULL") == 20, "all are refused and held")
        site.receiver.answer = lambda tenant, kind: draw.choice((204, 503))
        site.enqueue("good", 30, TENANTS)
        wait_until(lambda: site.receiver.accepted["good"] > 200, "most have arrived")
        site.recover()


def test_a_message_that_fails_while_others_pass_dies_after_a_day():
    with Site(bad_gets(500)) as site:
        site.enqueue("bad", 1)
        site.run(*site.worker("--once"), role="relay")
        assert site.count(f"outbox_lane WHERE failing_since{'' if site.postgres else '_us'} IS NOT NULL") == 1
        for days, dead in ((0.9, 0), (1.1, 1)):
            site.enqueue("good", 1)
            site.run(*site.worker("--once", "--batch", "1"), role="relay")
            site.age_failures(days)
            site.run(*site.worker("--once"), role="relay")
            assert site.count("outbox_lane WHERE state = 'X'") == dead
            site.execute("UPDATE {p}outbox_lane SET " + ("due_at = '3000-01-01'" if site.postgres else "due_us = 32503680000000000"))


def test_ten_expired_leases_in_a_row_end_a_message():
    with Site(bad_gets(500)) as site:
        site.enqueue("bad", 1)
        for expired, dead in ((8, 0), (9, 1)):
            site.execute(f"UPDATE {{p}}outbox_lane SET state = 'L', attempts = 50, expired_leases = {expired}, "
                         + ("due_at = now()" if site.postgres else "due_us = 1"))
            site.run(*site.worker("--once"), role="relay")
            assert site.count("outbox_lane WHERE state = 'X' AND error_code = 'LEASES_RAN_OUT'") == dead


def test_more_workers_or_lanes_send_more_of_one_tenant():
    for workers in ([()] * 4, [("--weight", "4")], [("--batch", "64")]):
        with Site(bad_gets(HANG)) as site:
            site.enqueue("bad", 100)
            for options in workers:
                site.start_worker("--timeout", "600", "--lease", "700", *options)
            wait_until(lambda: site.receiver.in_flight >= 32, "32 requests are in flight")
            site.deliver_good(1, ["other"])
            assert site.receiver.offered["bad"] == 32


def test_a_configured_quota_holds_under_concurrent_claims():
    with Site(lambda tenant, kind: time.sleep(0.02) or 204) as site:
        for _ in range(2):
            site.start_worker("--quota", "2", "--weight", "4")
        site.deliver_good(200)
        assert site.receiver.most_in_flight == 2


def test_a_failing_tenant_does_not_keep_the_only_lane():
    for option in ("--max-in-flight", "--batch"):
        order = []
        with Site(lambda tenant, kind, order=order: order.append(kind) or bad_gets(503)(tenant, kind)) as site:
            site.enqueue("bad", 500)
            site.enqueue("good", 30, ["other"])
            site.start_worker(option, "1")
            wait_until(lambda: site.receiver.accepted["good"] == 30, "the good messages arrive")
            assert order[:70].count("good") == 30, order


def test_tenants_take_turns_under_a_limit_of_requests_in_flight():
    order = []
    with Site(lambda tenant, kind: order.append(tenant) or time.sleep(0.05) or 204) as site:
        site.enqueue("good", 3, TENANTS)
        site.run(*site.worker("--once", "--max-in-flight", "1"), role="relay")
        assert order == TENANTS * 3, order


def test_a_rate_limit_gets_no_growing_bursts():
    used = collections.Counter()

    def limit(tenant, kind):
        second = int(time.monotonic())
        used[second] += 1
        return 204 if used[second] <= 5 else 429

    with Site(limit) as site:
        site.receiver.retry_after = 1
        site.enqueue("good", 500)
        site.start_worker()
        wait_until(lambda: len(used) > 10, "ten bursts were sent")
        assert max(used.values()) <= 40, used


if __name__ == "__main__":
    tap.run(globals())
