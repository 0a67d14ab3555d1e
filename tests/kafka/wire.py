"""The parts of Kafka's protocol that the mock and the proxies share."""
import io
import struct
from collections.abc import Callable, Iterable

HOST = "127.0.0.1"
PRODUCE, FETCH, LIST_OFFSETS, METADATA = range(4)
OFFSET_COMMIT, OFFSET_FETCH, FIND_COORDINATOR, JOIN_GROUP, HEARTBEAT, LEAVE_GROUP, SYNC_GROUP, DESCRIBE_GROUPS = range(8, 16)
API_VERSIONS, CREATE_TOPICS, DELETE_TOPICS, DELETE_RECORDS = range(18, 22)
DESCRIBE_CONFIGS, CREATE_PARTITIONS, DELETE_GROUPS, ALTER_CONFIGS = 32, 37, 42, 44
UNKNOWN_TOPIC, LEADER_NOT_AVAILABLE, MESSAGE_TOO_LARGE, ILLEGAL_GENERATION = 3, 5, 10, 22
UNKNOWN_MEMBER, REBALANCE_IN_PROGRESS, TOPIC_EXISTS, GROUP_NOT_EMPTY = 25, 27, 36, 68
NO_ERROR, NOT_THROTTLED = bytes(2), bytes(4)


class Reader(io.BytesIO):
    def number(self, size: int = 4) -> int:
        return int.from_bytes(self.read(size), signed=True)

    def varint(self) -> int:
        value = shift = 0
        while True:
            byte, = self.read(1)
            value |= (byte & 0x7f) << shift
            shift += 7
            if byte < 0x80:
                return (value >> 1) ^ -(value & 1)

    def string(self) -> bytes:
        return self.read(max(0, self.number(2)))

    def blob(self) -> bytes:
        return self.read(max(0, self.number()))

    def each(self) -> range:
        """Reads the length of an array."""
        return range(self.number())

    def replace_last(self, value: bytes) -> None:
        """Overwrites the bytes that were just read."""
        self.seek(-len(value), io.SEEK_CUR)
        self.write(value)


def string(value: bytes) -> bytes:
    return struct.pack(">h", len(value)) + value


def blob(value: bytes) -> bytes:
    return struct.pack(">i", len(value)) + value


def array(items: Iterable[bytes]) -> bytes:
    items = list(items)
    return struct.pack(">i", len(items)) + b"".join(items)


def address(port: int) -> bytes:
    return string(HOST.encode()) + struct.pack(">i", port)


def receive(stream: io.BufferedReader) -> bytes:
    size = int.from_bytes(stream.read(4))
    if not size or len(frame := stream.read(size)) < size:
        raise ConnectionError
    return frame


def for_each_partition(request: Reader, answer: Callable[[bytes], bytes]) -> bytes:
    """Answers an array of topics with arrays of partitions. `answer` gets the topic's name, and reads one partition."""
    topics = []
    for _ in request.each():
        name = request.string()
        topics.append(string(name) + array(answer(name) for _ in request.each()))
    return array(topics)
