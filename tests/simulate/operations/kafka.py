"""An outbox and the forwarder write to a topic. Another service, with a store of its own, consumes it."""
import dataclasses
import json
import shlex

import broker
import health
import installation
import stores
from model import ABSENT, BILLED, COMMITTED, LOG, OUTBOXES, PLACED, SEALED, TENANTS, TYPES, Item, Violation, canaries_in, require
from operations.deploys import deploy
from operations.restores import put_in_place
from properties import require_lane_order
from registry import hook, operation
from world import Cause

KAFKA, COLONY = "kafka", "stock"
FORWARDED = (PLACED, SEALED)
LOSS = "records left the topic"
OPTIONS = {"options": (KAFKA,)}


@dataclasses.dataclass(eq=False)
class Record:
    item: Item
    partition: int
    key: str
    forwarded: bool
    gone: bool = False


class Subscriber:
    """The other service, and the model of the topic. `records` has all that the topic ever had, in the order of each partition."""

    def __init__(self, world):
        self.world, self.topic = world, broker.Topic(broker.address(world.installation))
        self.records, self.ends = [], [0] * broker.PARTITIONS
        self.types, self.start, self.backup = (PLACED, SEALED), "start", None
        self.stored = {"handled": [], "skipped": set(), "started": set(), "versions": set(), "read": set(), "waited": set()}  # goes back with its store
        self.lost_types, self.may_report = set(), False
        self.offsets_vanished = False  # from then on a partition may stop, and the operator moves it
        self.generation = 0  # how often the topic was recreated
        self.folder = world.folder / COLONY
        self.folder.mkdir()
        kind, own = world.store.kind, world.installation.template(world.program, world.store.kind)
        self.store = own[1].copy(self.folder / "app.db")
        world.callback(self.store.drop)
        cluster = {"brokers": [self.topic.broker], "topics": [{"name": self.topic.name, "types": TYPES, "partitions": broker.PARTITIONS}]}
        consume = {"colonies": [COLONY], "group_prefix": f"{self.topic.name}."}
        (self.folder / "trilha.yaml").write_text(json.dumps({"store": self.store.url, "keyring": "file:keys", "kafka": cluster | {"consume": consume}}))
        self.run("keyring", "add", "keys", "--kid", "own")
        if kind == "postgresql":
            self.run("restore", "acknowledge", "--reason", "copied from a template")
        world.settings["kafka"] = cluster | {"forward": {"types": FORWARDED}}
        world.write_configuration()
        world.callback(self.topic.delete)
        self.create_topic()
        (world.folder / "kafka.received").touch()
        world.run("outbox", "route", "*", KAFKA, "--source", OUTBOXES[0])
        world.model.routes[OUTBOXES[0]].add(KAFKA)
        deploy(world)

    def run(self, *words, may_fail=False, quiet=False):
        words = [str(word) for word in words]
        if not quiet:
            self.world.commands.append(f"(cd {COLONY} && trilha {shlex.join(words)})")
        return self.world.program.run(self.folder, words, {}, may_fail=may_fail)

    def create_topic(self):
        self.run("kafka", "topics", "--create")
        broker.wait_for_broker(lambda: None not in self.topic.ends(), "create the topic")

    def observe(self):
        """Reads the records that were written since the last call."""
        model = self.world.model
        for partition, end in enumerate(self.topic.ends()):
            for row in self.topic.records(partition, self.ends[partition], end - self.ends[partition]) if end > self.ends[partition] else ():
                item, forwarded = model.by_id.get(row["headers"]["ce_id"]), "ce_logsequence" in row["headers"]
                require(item and item.state != ABSENT, 1, "the topic has a record that was never committed", row)
                require(not (canaries_in(json.dumps(row)) and (forwarded or item.erased)), 4, "a sealed or erased value was written to Kafka", item)
                require(forwarded or item.type != SEALED or item.erased or canaries_in(row["payload"]), 4, "a value that was not erased did not reach Kafka",
                        item)
                self.records.append(Record(item, partition, row["key"], forwarded))
                if not forwarded:
                    model.done[KAFKA].add(item)
            self.ends[partition] = end
        (self.world.folder / "kafka.received").write_text("".join(f"{each.item.id}\n" for each in self.records if not each.forwarded))

    def waits(self, record):
        """Whether it, or an earlier record of its key, has a version that this service has not registered."""
        return any(each.key == record.key and not each.forwarded and each.item.version != "1.0.0"
                   and (each.item not in self.stored["handled"] or each in self.stored["waited"])
                   and (each.item.type, each.item.version) not in self.stored["versions"] for each in self.records[:self.records.index(record) + 1])

    def owed(self):
        return [each for each in self.records if each.item.type in self.types and each.item not in self.stored["handled"] and not each.gone
                and each not in self.stored["skipped"]]

    def consume(self, quiet=False):
        self.observe()
        stored, file = self.stored, self.folder / "handled"
        if self.start == "end":
            stored["skipped"] |= {each for each in self.records if each.item.type in set(self.types) - stored["started"]}
        stored["started"] |= set(self.types)
        stored["waited"] |= set(filter(self.waits, self.owed()))  # still so if the forwarded copy arrives by another partition
        file.write_text("")
        group = ("--group", stored["group"]) if stored.get("group") else ()
        words = ("consume", "--colony", COLONY, *(word for name in self.types for word in ("--type", name)), "--from", self.start, "--once",
                 *group, "--each", "--shell", "cat >> handled")
        if self.offsets_vanished and "--after current" in self.run(*words, may_fail=True, quiet=quiet).text:
            generations = stored.get("generations", {})
            to = "current" if generations.get(group, generations.get("last")) == self.generation else "start"
            self.run("consumers", "move", "--colony", COLONY, *group, "--type", f"kafka:{self.topic.name}", "--after", to, "--reason", "it stopped")
        self.run(*words, may_fail=self.may_report, quiet=quiet)
        stored["generations"] = {**stored.get("generations", {}), group: self.generation, "last": self.generation}
        self.observe()  # a running service may have forwarded more
        for line in file.read_text().splitlines():
            self.handle(self.world.model.by_id[json.loads(line)["event_id"]], line)
        stored["read"] |= {each for each in self.records if each.item.type in self.types and not self.waits(each)}
        self.note_losses()

    def handle(self, item, line):
        require(not canaries_in(line), 4, "a colony without a grant got a sealed value from Kafka", item)
        require(item not in self.stored["handled"], 2, "a consumer of Kafka got an event twice", item)
        # A recreated topic is read from its start, and a store without a position continues at the group's offsets, whatever --from says.
        if self.stored.get("recreated") or self.stored.get("lost its positions"):
            self.stored["skipped"] -= {next((each for each in self.records if each.item is item and not each.gone), None)}
        owed = self.owed()
        record = next((each for each in owed if each.item is item), None)
        require(record, 2, "a consumer of Kafka got an event from before its start", item)
        overtaken = [each.item for each in owed[:owed.index(record)] if each.key == record.key]
        require(not overtaken, 2, "a consumer of Kafka got an event before an earlier one of its key", (item, overtaken))
        self.stored["handled"].append(item)

    def remove(self, records, detectable):
        """Trilha must report deleted records that a started consumer has not handled, whenever it consumes their type. It may report any others."""
        self.lost_types |= {each.item.type for each in self.owed() if detectable and each in records} & self.stored["started"]
        for each in records:
            each.gone = True
        self.note_losses()

    def note_losses(self, reads_again=False):
        if any(each.gone and (reads_again or each not in self.stored["read"]) for each in self.records):
            self.may_report = True
            self.world.causes.setdefault(LOSS, Cause(self.accept_losses, commands_work=True))

    def problems(self):
        return [row for row in self.run("doctor", "--json", may_fail=True, quiet=True).rows if row["level"] == "problem"]

    def register_versions(self):
        for name, version in sorted({(item.type, item.version) for item in self.world.model.items if item.version != "1.0.0"} - self.stored["versions"]):
            installation.register(self.run, self.folder, name, version)
            self.stored["versions"].add((name, version))

    def accept_losses(self):
        """Follows the advice of the other service's `trilha doctor`."""
        self.register_versions()
        for _ in range(health.ROUNDS):
            self.consume()
            if not (todo := self.problems()):
                self.stored["read"] |= {each for each in self.records if each.gone and each.item.type in self.types}
                self.lost_types.clear()
                self.world.causes.pop(LOSS, None)
                self.may_report = any(each.gone and each not in self.stored["read"] for each in self.records)
                return
            for finding in todo:
                self.run(*shlex.split(finding["fix"] or "trilha status")[1:], may_fail=True)
        raise Violation(7, f"the subscriber's advice of the check '{todo[0]['check']}' does not end its problem", health.describe(todo))

    def check(self):
        model, problems = self.world.model, self.problems()
        require_lane_order(dict.fromkeys(each.item for each in self.records if not each.forwarded), "the topic")
        unsent = [item for item in model.having(COMMITTED) if item in model.done[LOG] and item.type in FORWARDED
                  and not any(each.forwarded and each.item is item for each in self.records)]
        require(not unsent or self.world.is_halted() or self.world.colony_waits("kafka-forwarder"), 1, "the forwarder skipped an event", unsent)
        self.world.state["colonies that may be behind"] = ["kafka-forwarder"] if unsent else []
        silent = [each.item for each in self.owed() if not self.waits(each)]
        require(not silent or (self.may_report and problems), 1, "a record did not reach the consumer of Kafka", silent)
        require(problems or self.lost_types.isdisjoint(self.types), 6, "`trilha doctor` does not report records that were deleted unread")
        require(problems or not any(each.item.version != "1.0.0" and not each.forwarded for each in self.owed()), 6,
                "`trilha doctor` does not report records of an unregistered version")
        require(not problems or self.may_report or self.owed() or any(map(self.waits, self.records)), 6,
                "the subscriber's `trilha doctor` has a problem, and nothing is wrong", health.describe(problems))


def subscriber(world):
    if KAFKA not in world.state:
        world.state[KAFKA] = Subscriber(world)
    return world.state[KAFKA]


def is_usable(world):
    return KAFKA in world.state or not world.commands_may_fail()


@hook("open")
def start_with_kafka(world):
    if KAFKA in world.setup.options and world.upgraded:
        subscriber(world)


@hook("upgraded")
def migrate(world):
    if KAFKA in world.state and world.setup.upgrades:
        subscriber(world).run("init")
        for outbox in OUTBOXES:
            subscriber(world).run("outbox", "install", "--schema", outbox)


@hook("transport")
def transport(_, destination):
    return ["--kafka"] if destination == KAFKA else None


@hook("step")
def observe(world):
    if KAFKA in world.state:
        subscriber(world).observe()


@operation(when=is_usable, **OPTIONS)
def deliver_to_kafka(world):
    """Runs a worker once."""
    subscriber(world)
    world.deliver(OUTBOXES[0], KAFKA)


@operation(when=is_usable, **OPTIONS)
def forward_to_kafka(world, quiet=False):
    """Forwards the log to its end. A running service does that itself."""
    subscriber(world)
    if not world.services and not world.model.held:
        world.run("kafka", "forward", "--once", may_fail=world.commands_may_fail() or bool(world.model.inherited), quiet=quiet)


FLOW = ("deliver_to_kafka", "forward_to_kafka", "consume_from_kafka")


def send(world):
    """The publisher is never idle, so each step of the subscriber meets new records of both forwarded types."""
    subscriber(world)
    world.publish(*(world.model.new(name, TENANTS[0], key) for name, key in zip(FORWARDED * 2, "aabc", strict=True)))
    deliver_to_kafka(world)
    forward_to_kafka(world)
    subscriber(world).observe()


@operation(when=is_usable, weight=2, needs=FLOW, **OPTIONS)
def consume_from_kafka(world):
    """The publisher sends what it has, and the subscriber consumes to the end of the topic."""
    send(world)
    subscriber(world).consume()


@operation(when=is_usable, needs=FLOW, types=((PLACED,), (PLACED, SEALED), (SEALED, BILLED), TYPES), start=("start", "end"), **OPTIONS)
def deploy_subscriber(world, types, start):
    """A release or a rollback of the subscriber has other types. A type without a position begins at `start`."""
    other = subscriber(world)
    if other.stored.get("recreated") and any(start == "start" or name in other.stored["started"] for name in types if name not in other.types):
        other.note_losses(reads_again=True)
    other.types, other.start = types, start
    consume_from_kafka(world)


@operation(when=is_usable, needs=FLOW, group=("", "renamed"), options=(KAFKA,))
def rename_subscriber_group(world, group):
    """A release or a rollback of the subscriber has another group."""
    other = subscriber(world)
    if not other.stored["started"] >= set(other.types) or other.backup:
        other.consume()  # the group that is renamed has the present types
    other.stored["group"], other.start = group, "end"
    consume_from_kafka(world)


@operation(when=is_usable, needs=(*FLOW, "add_version"), **OPTIONS)
def register_at_subscriber(world):
    """The subscriber registers the versions that the publisher already uses."""
    subscriber(world).register_versions()


@operation(when=is_usable, needs=FLOW, **OPTIONS)
def lose_group_offsets(world):
    """The broker forgets the consumer group, as after `offsets.retention.minutes`."""
    subscriber(world).offsets_vanished = True
    topic = subscriber(world).topic
    topic.delete_group(f"{topic.name}.{COLONY}")


@operation(when=is_usable, needs=FLOW, partition=range(broker.PARTITIONS), **OPTIONS)
def expire_records(world, partition):
    """The publisher sends what it has, and retention deletes all records of a partition."""
    send(world)
    other = subscriber(world)
    other.topic.delete_records(partition, other.ends[partition])
    other.remove([each for each in other.records if each.partition == partition], detectable=not other.stored.get("recreated"))


@operation(when=lambda world: is_usable(world) and not world.services, needs=FLOW, weight=0.7, **OPTIONS)
def recreate_topic(world):
    """Somebody deletes the topic and creates it again. Its partitions stop, and nobody knows how many records no consumer has seen."""
    other = subscriber(world)
    other.topic.delete()
    other.create_topic()
    other.offsets_vanished, other.generation = True, other.generation + 1
    other.ends, other.lost_types, other.stored["recreated"] = [0] * broker.PARTITIONS, set(), True
    other.remove(other.records, detectable=False)


@operation(when=is_usable, needs=(*FLOW, "restore_subscriber"), weight=0.7, **OPTIONS)
def back_up_subscriber(world):
    """Backs up the subscriber's store."""
    other = subscriber(world)
    saved = other.store.copy(world.folder / f"subscriber-{len(world.performed)}")
    world.callback(saved.drop)
    other.backup = saved if isinstance(saved, stores.Postgresql) else saved.path, {name: type(value)(value) for name, value in other.stored.items()}


@operation(when=lambda world: KAFKA in world.state and subscriber(world).backup, needs=("back_up_subscriber",), **OPTIONS)
def restore_subscriber(world):
    """Restores the subscriber's store, which must then read again what it lost."""
    other = subscriber(world)
    saved, stored = other.backup
    put_in_place(saved, other.store)
    migrate(world)
    other.stored = {name: type(value)(value) for name, value in stored.items()} | {"recreated": other.stored.get("recreated", False)}
    other.stored["lost its positions"] = not stored["started"]
    other.lost_types.clear()
    other.run("restore", "begin", "--reason", "disk failure", "--accept-ledger-loss")
    other.run("restore", "finish", "--reason", "disk failure")
    other.note_losses()


@hook("drain")
def drain(world):
    if KAFKA in world.state:
        other = subscriber(world)
        forward_to_kafka(world, quiet=True)
        other.observe()
        if any(not other.waits(each) for each in other.owed()) or any(each not in other.stored["read"] and each.item.type in other.types
                                                                      for each in other.records):
            other.consume(quiet=True)


@hook("check")
def check(world):
    if KAFKA in world.state:
        subscriber(world).check()
