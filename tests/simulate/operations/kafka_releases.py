"""A service consumes its own events, and each of its releases changes who reads a type, and from where."""
import collections
import json
import shlex

import broker
from model import require
from registry import operation

SERVICE, FIRST, SECOND = "shipping", "parcel.packed", "parcel.sent"
LAYOUTS = {"together": {"": (FIRST, SECOND)}, "renamed": {"all": (FIRST, SECOND)}, "split": {"slow": (SECOND,), "": (FIRST,)},
           "swapped": {"": (SECOND,), "slow": (FIRST,)}, "reduced": {"": (FIRST,)}}
TOPICS = ("old", "new")


class Service:
    """The model has one rule: an event is handled once, by the first release that has its type and can reach it."""

    def __init__(self, world):
        self.world, self.folder = world, world.folder / SERVICE
        self.topics = {name: broker.Topic(broker.address(world.installation)) for name in TOPICS}
        self.events, self.handled = [], collections.Counter()  # an event is its type and topic; its number is its origin
        self.sources = collections.defaultdict(set)  # by type, the topics in which it was read
        self.folder.mkdir()
        (self.folder / "payload.json").write_text("{}")
        self.store = world.installation.template(world.program, world.store.kind)[1].copy(self.folder / "app.db")
        world.callback(self.store.drop)
        for name, topic in self.topics.items():
            self.configure(name)
            self.run("kafka", "topics", "--create")
            world.callback(topic.delete)
            broker.wait_for_broker(lambda topic=topic: None not in topic.ends(), "create the topic")
        self.run("keyring", "add", "keys", "--kid", "own")
        if world.store.kind == "postgresql":
            self.run("restore", "acknowledge", "--reason", "copied from a template")
        for name in (FIRST, SECOND):
            (self.folder / "type.json").write_text(json.dumps({"tipo": name, "versao": "1.0.0", "schema": {"type": "object", "x-redacao": "manter"}}))
            self.run("registry", "apply", "type.json")
        self.consume("together", "old", 1)

    def run(self, *words, may_fail=False):
        self.world.commands.append(f"(cd {SERVICE} && trilha {shlex.join(words)})")
        return self.world.program.run(self.folder, list(words), {}, may_fail=may_fail)

    def configure(self, source):
        settings = {"store": self.store.url, "keyring": "file:keys"}
        if topic := self.topics.get(source):
            settings["kafka"] = {"brokers": [topic.broker], "topics": [{"name": topic.name, "types": ["parcel.*"], "partitions": broker.PARTITIONS}],
                                 "forward": {"types": [FIRST, SECOND]}, "consume": {"colonies": [SERVICE], "group_prefix": f"{self.topics['old'].name}."}}
        (self.folder / "trilha.yaml").write_text(json.dumps(settings))

    def publish(self, topic):
        self.configure(topic)
        for name in (FIRST, SECOND):
            self.run("publish", "--type", name, "--origin", str(len(self.events)), "payload.json")
            self.events.append((name, topic))
        self.run("kafka", "forward", "--once")

    def consume(self, layout, source, concurrency):
        self.configure(source)
        file = self.folder / "handled"
        for group, types in LAYOUTS[layout].items():
            file.write_text("")
            elsewhere = [number for number, (name, topic) in enumerate(self.events)
                         if name in types and topic not in {source, *self.sources[name]} and not self.handled[number]]
            words = [*(("--group", group) if group else ()), *(word for name in types for word in ("--type", name)), "--concurrency", str(concurrency)]
            result = self.run("consume", "--colony", SERVICE, *words, "--once", "--each", "--shell", "cat >> handled", may_fail=bool(elsewhere))
            if result.returncode:  # it would leave the log without them
                require(result.code == "KAFKA_LOG_UNREAD", 0, f"`trilha consume` failed with {result.code}", result.text[-2000:])
                continue
            self.handled.update(int(json.loads(line)["origem"]) for line in file.read_text().splitlines())
            for name in types:
                self.sources[name].add(source)
            skipped = [number for number, (name, topic) in enumerate(self.events)
                       if name in types and (source == "log" or topic in self.sources[name]) and not self.handled[number]]
            repeated = [number for number, calls in self.handled.items() if calls > 1]
            require(not skipped, 1, "a release made a colony skip an event", skipped)
            require(not repeated, 2, "a release made a colony handle an event twice", repeated)


@operation(weight=2, layout=tuple(LAYOUTS), writes=TOPICS, reads=(*TOPICS, "log"), concurrency=(1, 4), options=("kafka",))
def release_readers(world, layout, writes, reads, concurrency):
    """A service with unread events gets other groups, types, topics or concurrency, or moves between Kafka and its log."""
    if SERVICE not in world.state:
        world.state[SERVICE] = Service(world)
    world.state[SERVICE].publish(writes)
    world.state[SERVICE].consume(layout, reads, concurrency)
