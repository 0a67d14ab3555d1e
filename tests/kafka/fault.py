"""The long form, for `make fault`: fault.py TRILHA KAFKA_MEMBER.

Three brokers, two outbox workers, a forwarder and three atomic consumers, on PostgreSQL. Each round adds messages and
injects one fault while they flow. TRILHA_FAULT_SEED repeats a run's choices; TRILHA_KAFKA_MESSAGES sets the size."""
import collections
import os
import random
import signal
import subprocess
import sys
import time

from cluster import SCHEMA, TOOL, TYPE, Service, Topic, cluster, in_order, start_cluster, until
from support import tap

MESSAGES = int(os.environ.get("TRILHA_KAFKA_MESSAGES", "100000"))
AGGREGATES, EVENTS_A_ROUND, LEASE_S, PATIENCE_S = 500, 500, 9, 900
SEED = int(os.environ.get("TRILHA_FAULT_SEED") or random.randrange(1 << 30))
WORKER = ("worker", "run", "--schema", "billing", "--destination", "kafka", "--kafka", "--timeout", "3", "--lease", str(LEASE_S), "--backoff", "2")


def enqueue(producer, first, count):
    producer.sql(f"SELECT count(billing.outbox_enqueue('acme', 'pedido', 'o' || n % {AGGREGATES}, '{TYPE}', '1.0.0', "
                 f"""'{{"pedido": "' || n || '"}}', 'loja', gen_random_uuid())) FROM generate_series({first}, {first + count - 1}) n""")


def findings(producer, consumer, topic):
    """What is wrong, judged from the producer's tables, the topic as kcat reads it, and the effects."""
    sent = {row[0] for row in producer.sql("SELECT message_id FROM billing.outbox_message UNION ALL SELECT event_id FROM core.event_log")}
    records = [dict(header.split("=", 1) for header in line.split(",")) for line in topic.kcat("-C", "-e", "-f", r"%h\n").splitlines()]
    effects = consumer.sql("SELECT event_id, aggregate, n FROM effect ORDER BY id")
    times = collections.Counter(row[0] for row in effects)
    print(f"# {len(sent)} sent, {len(records)} records, {len(effects)} effects", flush=True)
    checks = {"lost before Kafka": sent != {record["ce_id"] for record in records},
              "out of order in Kafka": not in_order((record["ce_subject"], record["ce_sequence"]) for record in records),
              "an effect is missing": sent != set(times),
              "an effect happened twice": max(times.values()) > 1,
              "effects out of order": not in_order(row[1:] for row in effects),
              "dead letters": bool(consumer.sql("SELECT 1 FROM core.dead_letter_queue") or consumer.rows("kafka", "set-aside"))}
    return [name for name, wrong in checks.items() if wrong]


class Run:
    """The processes under test, and the faults that they meet."""

    def __init__(self, producer, consumer):
        self.producer, self.consumer, self.random = producer, consumer, random.Random(SEED)
        self.workers = [producer.spawn(*WORKER) for _ in range(2)]
        self.forwarder = producer.spawn("kafka", "forward")
        self.members = [self.member() for _ in range(3)]
        self.sent = self.events = 0

    def member(self):
        return self.consumer.member(sys.argv[2], "atomic", "100")

    def effects(self):
        return int(self.consumer.sql("SELECT count(*) FROM effect")[0][0])

    def leased(self, worker):
        return int(self.producer.sql(f"SELECT count(*) FROM billing.outbox_lane WHERE lease_owner LIKE '%:{worker.pid}:%'")[0][0]) > 0

    def load(self, count):
        self.producer.publish(range(EVENTS_A_ROUND), keys=50, first=self.events)
        self.events += EVENTS_A_ROUND
        enqueue(self.producer, self.sent, count)
        self.sent += count

    def frozen_worker(self):
        """Stops a worker at a moment when it holds leases."""
        def freeze():
            for worker in self.workers:
                worker.send_signal(signal.SIGSTOP)
                if self.leased(worker):
                    return worker
                worker.send_signal(signal.SIGCONT)
            if not self.producer.sql("SELECT 1 FROM billing.outbox_lane LIMIT 1"):
                self.load(AGGREGATES)
            return None
        return until(freeze, "a worker with leases", PATIENCE_S)

    def busy_member(self):
        before = self.effects()
        until(lambda: self.effects() > before or before == self.sent + self.events, "progress", PATIENCE_S)
        process = int(self.consumer.sql("SELECT process FROM effect ORDER BY id DESC LIMIT 1")[0][0])
        return next((member for member in self.members if member.pid == process), self.members[0])

    def kill_broker(self):
        node = str(self.random.randint(1, 3))
        subprocess.run([TOOL, "kill", cluster()["folder"], node], check=True)
        self.drain()
        subprocess.run([TOOL, "resume", cluster()["folder"], node], check=True)
        until(lambda: all(row["insync_replicas"] == 3 for row in self.producer.rows("kafka", "topics")), "replicas in sync", PATIENCE_S)

    def kill_worker(self):
        worker = self.frozen_worker()
        worker.kill()
        self.workers[self.workers.index(worker)] = self.producer.spawn(*WORKER)

    def pause_worker(self):
        worker = self.frozen_worker()
        until(lambda: not self.leased(worker), "the other worker taking its lanes", PATIENCE_S)
        worker.send_signal(signal.SIGCONT)

    def kill_forwarder(self):
        self.forwarder.kill()
        self.producer.sql("UPDATE core.consumer_lease SET expires_at = '-infinity'")
        self.forwarder = self.producer.spawn("kafka", "forward")

    def kill_consumer(self):
        member = self.busy_member()
        member.kill()
        self.members[self.members.index(member)] = self.member()

    def pause_consumer(self):
        member = self.busy_member()
        member.send_signal(signal.SIGSTOP)
        time.sleep(LEASE_S)  # past its session; it may hold a row lock, which then keeps its successor waiting
        member.send_signal(signal.SIGCONT)

    def rebalance(self):
        self.members.append(self.member())
        member = self.busy_member()
        self.members.remove(member)
        member.terminate()

    def drain(self):
        until(lambda: self.effects() >= self.sent + self.events, self.consumer.log, PATIENCE_S)


def scene():
    topic = Topic(12)
    return topic, Service(topic.settings(forward={"types": [TYPE]}), True, SCHEMA), Service(topic.settings(consume={}), True, SCHEMA)


def test_no_message_is_lost_reordered_or_applied_twice_under_faults():
    print(f"# seed {SEED}", flush=True)
    topic, producer, consumer = scene()
    with producer, consumer:
        producer.install_outbox()
        consumer.create_effects()
        run = Run(producer, consumer)
        faults = [run.kill_broker, run.kill_worker, run.kill_consumer, run.rebalance] * 2 + [run.pause_worker, run.pause_consumer, run.kill_forwarder]
        run.random.shuffle(faults)
        for fault in faults:
            run.load(-(-MESSAGES // len(faults)))
            print(f"# {fault.__name__} with {run.sent + run.events - run.effects()} messages on their way", flush=True)
            fault()
            assert all(process.poll() is None for process in [*run.workers, run.forwarder, *run.members]), producer.log() + consumer.log()
        run.drain()
        until(lambda: not producer.lanes() and all(row["lag_records"] == 0 for row in consumer.rows("kafka", "lag")), "quiet", PATIENCE_S)
        assert findings(producer, consumer, topic) == []


def test_the_control_without_the_inbox_in_its_transaction_is_caught():
    topic, producer, consumer = scene()
    with producer, consumer:
        producer.install_outbox()
        consumer.create_effects()
        enqueue(producer, 0, 1000)
        producer.ok(*WORKER, "--once")
        assert consumer.member(sys.argv[2], "plain", "100", TRILHA_FAULT="kafka.position.before_store=kill:3").wait(PATIENCE_S) == -9
        assert consumer.member(sys.argv[2], "plain", "100", "once").wait(PATIENCE_S) == 0
        assert findings(producer, consumer, topic) == ["an effect happened twice"]


if __name__ == "__main__":
    try:
        os.environ["TRILHA_TEST_KAFKA"] = str(start_cluster("--brokers", "3"))
    except tap.Skipped as why:
        sys.exit(str(why))
    tap.run(globals())
