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


def varint(value: int) -> bytes:
    """Of a number that is not negative."""
    rest, written = value << 1, b""
    while rest >= 0x80:
        rest, written = rest >> 7, written + bytes([rest & 0x7f | 0x80])
    return written + bytes([rest])


def crc32c(data: bytes) -> int:
    crc = 0xffffffff
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82f63b78 if crc & 1 else 0)
    return crc ^ 0xffffffff


def batch_of_one(key: str, value: str, headers: dict[str, str], time_ms: int) -> bytes:
    def sized(*texts: str) -> bytes:
        return b"".join(varint(len(text.encode())) + text.encode() for text in texts)
    record = bytes(3) + sized(key, value) + varint(len(headers)) + b"".join(sized(*header) for header in headers.items())
    checked = struct.pack(">hiqqqhii", 0, 0, time_ms, time_ms, -1, -1, -1, 1) + varint(len(record)) + record
    return bytes(8) + blob(struct.pack(">ibI", -1, 2, crc32c(checked)) + checked)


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
