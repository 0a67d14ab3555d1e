# fault: load goes on through random restores, failovers, outages of several days and kills, and a checker accounts for every write.
"""The short form meets each fault once. With TRILHA_FAULT_TIMES=N it draws 10 N faults, and some strike during an outage."""
import collections
import contextlib
import datetime
import os
import random
import shutil
import signal
import time

from soak_history import LANES
from soak_stores import Postgresql, Sqlite, replica
from soak_system import ATTEMPTS, BILLING, System
from support import tap

IS_SQLITE = os.environ["TRILHA_TEST_STORE"] == "sqlite"
TIMES = int(os.environ.get("TRILHA_FAULT_TIMES", "1"))
IS_LONG = TIMES > 1
SEED = int(os.environ.get("TRILHA_FAULT_SEED", random.randrange(10**6)))
WORKERS = ("worker 1", "worker 2")
DISCARD_REASON = "the order was entered by hand"

Backup = collections.namedtuple("Backup", "began ended wall_time")


class Soak(System):
    def __init__(self, with_inbox=True):
        # Only the long form freezes a server, which takes a connect_timeout to notice.
        super().__init__(Sqlite if IS_SQLITE else lambda folder: Postgresql(folder, 4 if IS_LONG else 60), with_inbox)
        self.random, self.counts, self.backup = random.Random(SEED), collections.Counter(), None

    # --- waiting and checking

    def wait_for_writes(self, *kinds):
        for writes in kinds or (self.history.orders, self.history.events):
            first = len(writes)
            self.wait_until(lambda w=writes, n=first: sum(write.acknowledged for write in w[n:]) >= len(LANES), "writes are acknowledged")

    def is_settled(self, last):
        """Whether the messages up to this order are settled, or blocked by a dead letter that nothing explains."""
        heads = self.heads()
        for number, message, dead in heads:
            if dead and message in self.history.discarded:  # a restore undid the discard, and the inbox has gone past the message
                self.counts["discards repeated"] += self.discard(number, message)
            elif dead:
                self.history.report("dead letters", [number])
        return all(number > last or (dead and message not in self.history.discarded) for number, message, dead in heads)

    def check_delivered(self, orders, excused):
        events = self.history.events.owed()
        self.wait_until(lambda: self.is_settled(max(orders)), "the messages are settled")
        self.wait_until(lambda: max(self.read_consumed(), default=-1) >= max(events), "the consumer catches up")
        self.history.check_effects(self.destination.effects(), orders, excused())
        self.history.check_consumed(self.consumed, events)

    def catch_up(self):
        """Checks after each fault, because a later restore would excuse what this one lost."""
        self.wait_for_writes()
        self.check_delivered(self.history.orders.owed(), self.discards_on_record)

    def discards_on_record(self):
        rows = self.store.sql("SELECT message_id FROM {p}outbox_operation "
                              f"WHERE action = 'trilha.outbox-message.discarded' AND reason = '{DISCARD_REASON}'")
        return {self.history.discarded[message] for message, in rows}

    def finish(self):
        """Returns the violations. Orders with an unknown outcome count too, if they are stored."""
        self.application.stop()
        orders, _ = self.history.check_stored(self.stored)
        self.check_delivered(orders, self.discards_on_record)
        self.history.check_end(orders, self.destination.effects())
        self.history.report("dead letters of the consumer", self.store.sql("SELECT id FROM {core}dead_letter_queue"))
        return {name: sorted(offenders)[:10] for name, offenders in self.history.violations.items()}

    def wait_for_request(self, kind, after):
        """Calls `after`, then waits until the receiver counts another request of this kind, or dead letters block every lane."""
        before = self.destination.counts[kind]
        after()

        def has_come():
            if self.destination.counts[kind] > before:
                return True
            if self.destination.failure is None:
                return False
            self.store.end_pauses()
            return sum(dead for _, _, dead in self.heads()) == len(LANES)

        self.wait_until(has_come, f"a request is {kind}")

    @contextlib.contextmanager
    def message_in_flight(self):
        """The receiver has a request and withholds its answer."""
        self.wait_for_request("held", after=self.destination.answering.clear)
        yield
        self.destination.answering.set()

    # --- the operator

    def back_up(self):
        with self.message_in_flight() if self.random.random() < 0.5 else contextlib.nullcontext():
            wall_time, began = datetime.datetime.now(datetime.UTC), time.monotonic()
            self.store.back_up()
            self.backup = Backup(began, time.monotonic(), wall_time.isoformat(timespec="milliseconds"))
        self.counts["backups"] += 1

    def purge(self):
        self.store.run("purge", "run", *BILLING, "--messages", "0s", "--restore", "0s", "--reason", "soak")
        self.counts["purges"] += 1

    def discard(self, number, message):
        """False if the message is being sent."""
        self.history.discarded[message] = number
        return self.folder.run("outbox", "discard", message, *BILLING, "--destination", "erp", "--override", "--reason", DISCARD_REASON,
                               TRILHA_STORE=self.store.url).status == 0

    # --- the faults

    def kill_workers(self):
        with self.message_in_flight():
            self.kill(*self.random.choice((WORKERS[:1], WORKERS[1:], WORKERS)))
        self.store.expire_leases()
        self.start(*WORKERS)

    def kill_consumer(self):
        self.kill("consumer")
        self.store.expire_consumer_lease()
        self.start("consumer")

    def kill_publisher(self):
        self.application.kill_publisher()

    def expire_leases(self):
        with self.message_in_flight():
            self.store.expire_leases()

    def cut_connections(self):
        self.store.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name LIKE 'trilha%'")
        self.store.expire_leases()

    def crash_server(self):
        replica.kill(self.store.primary)
        replica.private_postgres("resume", self.store.primary)
        self.store.expire_leases()

    def failover(self):
        how = self.random.choice(("dead", "read-only", "silent") if IS_LONG else ("dead", "read-only"))
        self.counts[f"failovers from a {how} primary"] += 1
        if how == "dead":
            replica.kill(self.store.primary)
        elif how == "read-only":
            replica.configure(self.store.primary, "default_transaction_read_only", "on")
        else:
            replica.signal_all(self.store.primary, signal.SIGSTOP)
        self.store.promote()
        self.wait_for_writes(self.history.events)  # before the old primary is removed
        replica.rejoin(self.store.standby)
        self.store.expire_leases()

    def destroy_and_put_back(self):
        self.wait_for_writes()
        self.history.check_stored(self.stored)
        self.kill(*self.processes)
        self.application.stop()
        self.destination.wait_until_idle()
        self.store.restore_backup()
        orders, events = self.stored()
        self.history.orders.go_back(self.backup, orders)
        self.history.events.go_back(self.backup, events)
        self.history.check_stored(lambda: (orders, events))

    def restore(self):
        """Follows docs/operating/backup-and-restore.md. The backup may be several faults old, and may have been restored before."""
        self.destroy_and_put_back()
        self.store.restore("begin")
        self.application.start()
        self.start(*WORKERS[:self.random.randrange(2)])  # a worker that starts early is held
        report = self.store.run("restore", "reconcile", *self.destination.inbox, "--since", self.backup.wall_time).out
        listed = {line.split()[0] for line in report.splitlines() if line.endswith(" Missing")}
        self.history.check_listed(listed, self.destination.effects(), self.backup)
        self.store.restore("finish")
        self.start(*WORKERS, "consumer")

    def outage(self):
        """Two hours pass for each failed request: the stored failure times move back, and the pauses between probes end at once.
        Three days have more failed requests than all lanes together have attempts."""
        days = self.random.randint(3, 5) if IS_LONG else 3
        assert days * 12 > ATTEMPTS * len(LANES)
        self.destination.failure = self.random.choice((404, 429, 502, 503, "connections closed", "answers lost"))
        self.wait_for_writes(self.history.orders)
        for hour in range(0, days * 24, 2):
            self.wait_for_request("failed", after=lambda: self.store.age_failures(2))
            if hour == 24:
                self.during_outage()
        self.history.report("dead letters", [number for number, message, dead in self.heads() if dead and message not in self.history.discarded])
        self.destination.failure = None
        if self.counts["outage"] % 4 != 1:  # the first outage and every fourth drain with no help, which takes some seconds
            self.store.end_pauses()
        self.counts["days of outage"] += days

    def during_outage(self):
        self.wait_until(lambda: self.discard(*random.choice(self.heads())[:2]), "a waiting head is discarded")
        self.counts["discards"] += 1
        if IS_LONG and self.random.random() < 0.25:
            self.back_up()
        if IS_LONG and self.random.random() < 0.5:
            self.strike(self.random.choice([fault for fault in self.faults() if fault != self.outage]))
            self.counts["faults during an outage"] += 1

    def faults(self):
        common = [self.kill_workers, self.kill_consumer, self.kill_publisher, self.expire_leases, self.outage, self.restore]
        return common if IS_SQLITE else [*common, self.cut_connections, self.crash_server, self.failover]

    def strike(self, fault):
        print(f"# {fault.__name__}", flush=True)
        self.counts[fault.__name__] += 1
        fault()

    def run(self):
        faults = self.faults()
        self.random.shuffle(faults)
        if IS_LONG:
            faults += self.random.choices(faults, k=10 * TIMES - len(faults))
        self.catch_up()
        self.purge()
        self.back_up()
        self.catch_up()
        for fault in faults:
            time.sleep(self.random.random() / 10)
            self.strike(fault)
            self.catch_up()
            if self.history.violations:
                return
            for chore in (self.purge, self.back_up):
                if IS_LONG and self.random.random() < 0.2:
                    chore()

    def print_counts(self):
        print("# " + ", ".join(f"{name} {count}" for name, count in sorted(self.counts.items())))
        for name, writes in (("orders", self.history.orders), ("events", self.history.events)):
            acknowledged = sum(write.acknowledged for write in writes)
            print(f"# {name}: {acknowledged} acknowledged, {acknowledged - len(writes.owed())} of them after a backup that was then restored")
        effects = self.destination.effects()
        undone = sum(self.history.orders[number].undone for number, _ in effects)
        print(f"# {len(effects)} effects, {undone} of them listed as missing after a restore; {self.destination.counts['failed']} failed requests; "
              f"{self.destination.counts['accepted'] - len(effects)} repeats stopped by the inbox")


def expect_violations(soak, *names):
    violations = soak.finish()
    print(f"# caught: {', '.join(violations)}")
    assert set(names) <= violations.keys(), violations


def test_no_write_is_lost_no_effect_repeated_and_no_message_dropped_without_a_reason():
    print(f"# seed {SEED} (TRILHA_FAULT_SEED={SEED} draws the same again)")
    with Soak() as soak:
        soak.run()
        violations = soak.finish()
        soak.print_counts()
        assert not violations, violations
        assert all(soak.counts[fault.__name__] for fault in soak.faults())
        assert soak.history.orders.undone() and soak.history.events.undone()
        if not IS_SQLITE:
            control_promoting_a_standby_that_is_behind_loses_writes(soak)


def control_promoting_a_standby_that_is_behind_loses_writes(soak):
    """Not a test of its own, to save starting two more servers."""
    store = soak.store
    replica.configure(store.primary, "synchronous_standby_names", "")
    replica.kill(store.standby)
    soak.application.start()
    soak.catch_up()
    soak.application.stop()
    soak.kill(*soak.processes)
    replica.kill(store.primary)
    replica.private_postgres("resume", store.standby)
    store.promote()
    orders, _ = soak.history.check_stored(soak.stored)
    soak.history.check_end(orders, soak.destination.effects())
    assert {"acknowledged events lost", "acknowledged orders lost", "effects without an order"} <= soak.history.violations.keys()


@tap.only_if(IS_SQLITE)
def test_control_a_restore_that_loses_more_than_its_backup_explains_is_caught():
    with Soak() as soak:
        soak.catch_up()
        soak.back_up()
        shutil.copy(soak.folder.path / "backup.db", soak.folder.path / "older.db")
        soak.catch_up()
        soak.back_up()
        shutil.copy(soak.folder.path / "older.db", soak.folder.path / "backup.db")
        soak.restore()
        soak.catch_up()
        expect_violations(soak, "acknowledged events lost", "acknowledged orders lost")


@tap.only_if(IS_SQLITE)
def test_control_a_restore_without_the_procedure_is_caught():
    with Soak() as soak:
        soak.catch_up()
        soak.back_up()
        soak.catch_up()
        soak.destroy_and_put_back()
        soak.store.restore("acknowledge")  # or the numbers would jump by themselves
        soak.history.check_listed(set(), soak.destination.effects(), soak.backup)
        soak.store.expire_leases()
        soak.store.expire_consumer_lease()
        soak.start(*WORKERS, "consumer")
        soak.application.start()
        soak.catch_up()
        expect_violations(soak, "sequence numbers reused", "dead letters", "undone messages not listed")


@tap.only_if(IS_SQLITE)
def test_control_a_receiver_without_an_inbox_and_a_backlog_that_vanishes_are_caught():
    with Soak(with_inbox=False) as soak:
        with soak.message_in_flight():
            soak.kill(*WORKERS)
        soak.store.expire_leases()
        soak.start(*WORKERS)
        soak.catch_up()
        soak.kill(*WORKERS)
        soak.wait_for_writes()
        soak.store.sql("DELETE FROM {p}outbox_lane")
        soak.start(*WORKERS)
        expect_violations(soak, "effects repeated", "messages dropped without a listed reason")


if __name__ == "__main__":
    tap.run(globals())
