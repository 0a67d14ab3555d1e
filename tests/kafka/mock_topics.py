"""The mock's topics. librdkafka's mock cluster stores their records, and this adds deletion, growth, settings, retention, compaction and the search by time."""
import dataclasses
import secrets
import struct
from collections.abc import Callable

from kafka import wire
from kafka.wire import NOT_THROTTLED, NO_ERROR, Reader, array, string

DEFAULTS = {b"max.message.bytes": b"1048588", b"cleanup.policy": b"delete", b"retention.ms": b"604800000", b"retention.bytes": b"-1"}
SPARE_PARTITIONS = 4  # librdkafka's topics cannot grow
LATEST, EARLIEST, BEYOND_THE_END = -1, -2, 1 << 60
LAST_TIME_AT, COUNT_AT, RECORDS_AT = 35, 57, 61  # in a record batch
Ask = Callable[[bytes], bytes]


class Partition:
    def __init__(self) -> None:
        self.first = self.end = 0
        self.times: dict[int, int] = {}  # of each batch, by its offset
        self.newest: dict[bytes, int] = {}  # the offset of each key
        self.compacted: set[int] = set()

    def append(self, offset: int, batch: bytes, compacts: bool) -> None:
        """A fetch returns whole batches, so only a record that came alone can be compacted."""
        count, = struct.unpack_from(">i", batch, COUNT_AT)
        self.times[offset], = struct.unpack_from(">q", batch, LAST_TIME_AT)
        self.end = offset + count
        if compacts and count == 1:
            record = Reader(batch[RECORDS_AT:])
            _size, _attributes, _time, _offset, key_size = (record.varint() for _ in range(5))
            if (key := record.read(key_size)) in self.newest:
                self.compacted.add(self.newest[key])
            self.newest[key] = offset

    def offset_at(self, time_ms: int) -> int:
        if time_ms in (LATEST, EARLIEST):
            return self.end if time_ms == LATEST else self.first
        found = next((max(offset, self.first) for offset, written in self.times.items() if written >= time_ms), self.end)
        return found if found < self.end else -1

    def fetched_for(self, offset: int) -> int:
        if offset < self.first:
            return BEYOND_THE_END
        while offset in self.compacted:
            offset += 1
        return offset


@dataclasses.dataclass
class Topic:
    alias: bytes  # librdkafka never forgets a topic, so it knows each by a random name of the same length
    partitions: list[Partition]
    settings: dict[bytes, bytes]


class Topics:
    """Each handler runs under the broker's lock, and returns the body of its answer. A request that changes a topic names only one."""

    def __init__(self, on_create: Callable[[bytes, int], int], on_delete: Callable[[bytes], None]) -> None:
        self.on_create, self.on_delete = on_create, on_delete
        self.topics: dict[bytes, Topic] = {}
        self.handlers = {wire.CREATE_TOPICS: self.create, wire.DELETE_TOPICS: self.delete, wire.CREATE_PARTITIONS: self.grow,
                         wire.DELETE_RECORDS: self.trim, wire.ALTER_CONFIGS: self.configure, wire.DESCRIBE_CONFIGS: self.describe_settings,
                         wire.LIST_OFFSETS: self.list_offsets}

    def partition(self, name: bytes, number: int) -> Partition | None:
        topic = self.topics.get(name)
        return topic.partitions[number] if topic and number < len(topic.partitions) else None

    def create(self, request: Reader) -> bytes:
        _topics, name, count, _replicas, assignments = request.number(), request.string(), max(1, request.number()), request.number(2), request.number()
        assert assignments == 0
        alias = secrets.token_hex(len(name)).encode()[:len(name)]
        settings = DEFAULTS | {request.string(): request.string() for _ in request.each()}
        error = wire.TOPIC_EXISTS if name in self.topics else self.on_create(alias, count + SPARE_PARTITIONS)
        self.topics.setdefault(name, Topic(alias, [Partition() for _ in range(count)], settings))
        return NOT_THROTTLED + array([string(name) + struct.pack(">h", error) + string(b"")])

    def delete(self, request: Reader) -> bytes:
        _topics, name = request.number(), request.string()
        self.topics.pop(name, None)
        self.on_delete(name)
        return NOT_THROTTLED + array([string(name) + NO_ERROR])

    def grow(self, request: Reader) -> bytes:
        _topics, name, count = request.number(), request.string(), request.number()
        partitions = self.topics[name].partitions
        partitions += [Partition() for _ in range(len(partitions), count)]
        return NOT_THROTTLED + array([string(name) + NO_ERROR + string(b"")])

    def trim(self, request: Reader) -> bytes:
        def one(name: bytes) -> bytes:
            number, before = request.number(), request.number(8)
            partition = self.topics[name].partitions[number]
            partition.first = partition.end if before == LATEST else max(partition.first, before)
            return struct.pack(">iq", number, partition.first) + NO_ERROR
        return NOT_THROTTLED + wire.for_each_partition(request, one)

    def configure(self, request: Reader) -> bytes:
        _resources, kind, name = request.number(), request.read(1), request.string()
        for _ in request.each():
            setting, _operation, value = request.string(), request.read(1), request.string()
            self.topics[name].settings[setting] = value
        return NOT_THROTTLED + array([NO_ERROR + string(b"") + kind + string(name)])

    def describe_settings(self, request: Reader) -> bytes:
        def one() -> bytes:
            kind, name, _wanted = request.read(1), request.string(), [request.string() for _ in request.each()]
            settings = self.topics[name].settings if name in self.topics else {}
            entries = array(string(setting) + string(value) + bytes(3) + array([]) for setting, value in settings.items())
            return struct.pack(">h", 0 if settings else wire.UNKNOWN_TOPIC) + string(b"") + kind + string(name) + entries
        return NOT_THROTTLED + array(one() for _ in request.each())

    def describe(self, request: Reader, node: bytes) -> bytes:
        def one(name: bytes) -> bytes:
            count = len(self.topics[name].partitions) if name in self.topics else 0
            partitions = array(struct.pack(">hi", 0, number) + node + array([node]) * 2 for number in range(count))
            return struct.pack(">h", 0 if count else wire.UNKNOWN_TOPIC) + string(name) + b"\0" + partitions
        count = request.number()
        return array(map(one, self.topics if count < 0 else [request.string() for _ in range(count)]))

    def list_offsets(self, request: Reader) -> bytes:
        def one(name: bytes) -> bytes:
            number, time_ms = request.number(), request.number(8)
            partition = self.partition(name, number)
            return struct.pack(">ihqq", number, 0 if partition else wire.UNKNOWN_TOPIC, -1, partition.offset_at(time_ms) if partition else -1)
        _replica = request.number()
        return wire.for_each_partition(request, one)

    def rename(self, request: Reader, names: dict[bytes, bytes]) -> bytes:
        """Reads a topic's name, replaces it by its alias, and notes both."""
        name = request.string()
        if topic := self.topics.get(name):
            request.replace_last(topic.alias)
            names[topic.alias] = name
        return name

    def produce(self, request: Reader, ask: Ask) -> bytes:
        """librdkafka sends one partition in a request."""
        _transaction, _acks_and_timeout, _topics = request.string(), request.read(6), request.number()
        name, _partitions, number, batch = self.rename(request, {}), request.number(), request.number(), request.blob()
        partition = self.partition(name, number)
        if not partition or len(batch) > int(self.topics[name].settings[b"max.message.bytes"]):
            error = wire.MESSAGE_TOO_LARGE if partition else wire.UNKNOWN_TOPIC
            return array([string(name) + array([struct.pack(">ihqqq", number, error, -1, -1, -1)])]) + NOT_THROTTLED
        answer = Reader(ask(request.getvalue()))
        _topics, _alias = answer.number(), answer.string()
        answer.replace_last(name)
        _partition, error, offset = answer.read(8), answer.number(2), answer.number(8)
        if not error and offset >= partition.end:
            settings = self.topics[name].settings
            partition.append(offset, batch, settings[b"cleanup.policy"] == b"compact" and b"max.compaction.lag.ms" in settings)
        return answer.getvalue()

    def fetch(self, request: Reader, ask: Ask) -> bytes:
        """Runs without the lock, because it waits for records."""
        names: dict[bytes, bytes] = {}
        _limits_and_session = request.read(25)
        for _ in request.each():
            name = self.rename(request, names)
            for _ in request.each():
                partition, _epoch, offset = self.partition(name, request.number()), request.number(), request.number(8)
                request.replace_last(struct.pack(">q", partition.fetched_for(offset) if partition else offset))
                _start_and_limit = request.read(12)
        answer = ask(request.getvalue())
        for alias, name in names.items():
            answer = answer.replace(string(alias), string(name))
        return answer
