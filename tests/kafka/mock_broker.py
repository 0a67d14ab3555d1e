"""librdkafka's mock cluster, for machines where Apache Kafka does not install.

The mock stores records and offsets, and coordinates groups. A proxy in front of it answers the requests that it lacks: creating topics,
listing only those, refusing a batch that is too large, and counting a group's members.
Topics cannot be reconfigured, grown or deleted, and there is no TLS, SASL or search by time."""
import atexit
import contextlib
import ctypes
import io
import json
import pathlib
import shutil
import socket
import struct
import tempfile
import threading
import time
from collections.abc import Iterable

HOST = "127.0.0.1"
PRODUCE, METADATA, API_VERSIONS, CREATE_TOPICS = 0, 3, 18, 19
FIND_COORDINATOR, JOIN_GROUP, HEARTBEAT, LEAVE_GROUP, SYNC_GROUP, DESCRIBE_GROUPS = range(10, 16)
UNKNOWN_TOPIC, MESSAGE_TOO_LARGE, TOPIC_EXISTS = 3, 10, 36
DEFAULT_MAX_BYTES = 1048588
# The versions that clients are offered. The proxy reads and writes the highest of each.
VERSIONS = {PRODUCE: (0, 7), METADATA: (0, 2), CREATE_TOPICS: (4, 4),
            JOIN_GROUP: (0, 5), HEARTBEAT: (0, 3), LEAVE_GROUP: (0, 1), SYNC_GROUP: (0, 3), DESCRIBE_GROUPS: (0, 0)}
# Replaces each member's own. The mock's first rebalance takes 3 s, and each later one a second less than the session timeout.
SESSION_MS = 4000


class Reader(io.BytesIO):
    def number(self, size: int = 4) -> int:
        return int.from_bytes(self.read(size), signed=True)

    def string(self) -> bytes:
        return self.read(max(0, self.number(2)))


def string(value: bytes) -> bytes:
    return struct.pack(">h", len(value)) + value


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


def with_own_versions(answer: bytes) -> bytes:
    """Rewrites a successful answer to ApiVersions."""
    reader = Reader(answer[6:])
    versions = {reader.number(2): (reader.number(2), reader.number(2)) for _ in range(reader.number())} | VERSIONS
    return answer[:6] + array(struct.pack(">hhh", key, *span) for key, span in sorted(versions.items())) + reader.read()


class Broker:
    def __init__(self) -> None:
        self.library = library = ctypes.CDLL("librdkafka.so.1")
        library.rd_kafka_conf_new.restype = library.rd_kafka_new.restype = library.rd_kafka_mock_cluster_new.restype = ctypes.c_void_p
        library.rd_kafka_mock_cluster_bootstraps.restype = ctypes.c_char_p
        settings = ctypes.c_void_p(library.rd_kafka_conf_new())
        library.rd_kafka_conf_set(settings, b"log_level", b"3", None, 0)
        self.mock = ctypes.c_void_p(library.rd_kafka_mock_cluster_new(ctypes.c_void_p(library.rd_kafka_new(0, settings, None, 0)), 1))
        self.mock_port = int(library.rd_kafka_mock_cluster_bootstraps(self.mock).split(b":")[1])
        self.lock = threading.Lock()
        self.partitions: dict[bytes, int] = {}
        self.max_bytes: dict[bytes, int] = {}
        self.expiries: dict[tuple[bytes, bytes], float] = {}  # by group and member

    def listen(self, advertised: int | None = None) -> int:
        listener = socket.create_server((HOST, 0))
        port = listener.getsockname()[1]

        def accept() -> None:
            while True:
                threading.Thread(target=self.serve, args=(listener.accept()[0], advertised or port), daemon=True).start()
        threading.Thread(target=accept, daemon=True).start()
        return port

    def serve(self, client: socket.socket, port: int) -> None:
        with contextlib.suppress(OSError), client, socket.create_connection((HOST, self.mock_port)) as mock, \
                client.makefile("rb") as requests, mock.makefile("rb") as answers:
            for link in (client, mock):
                link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while True:
                request = Reader(receive(requests))
                key, version, correlation, _client_id = request.number(2), request.number(2), request.read(4), request.string()
                with self.lock:
                    body = self.intercept(key, version, request, port)
                if body is None:
                    mock.sendall(len(request.getvalue()).to_bytes(4) + request.getvalue())
                answer = receive(answers) if body is None else correlation + body
                if key == FIND_COORDINATOR:
                    answer = answer.replace(address(self.mock_port), address(port))
                elif key == API_VERSIONS and answer[4:6] == bytes(2):
                    answer = with_own_versions(answer)
                client.sendall(len(answer).to_bytes(4) + answer)

    def intercept(self, key: int, version: int, request: Reader, port: int) -> bytes | None:
        """Returns the body of the answer, or None to pass the request on, which it may have changed."""
        if key == PRODUCE:
            return self.refuse_large_batch(request)
        if key == METADATA:
            assert version == 2, version
            count = request.number()
            names = self.partitions if count < 0 else [request.string() for _ in range(count)]
            node = struct.pack(">i", 1)
            return array([node + address(port) + string(b"")]) + string(b"mock") + node + array(map(self.describe_topic, names))
        if key == CREATE_TOPICS:
            return bytes(4) + array(self.create_topic(request) for _ in range(request.number()))
        if key == DESCRIBE_GROUPS:
            return array(self.describe_group(request.string()) for _ in range(request.number()))
        if key == JOIN_GROUP:
            request.string()
            request.write(struct.pack(">i", SESSION_MS))
        elif key in (SYNC_GROUP, HEARTBEAT):
            group, _generation, member = request.string(), request.number(), request.string()
            self.expiries[group, member] = time.monotonic() + SESSION_MS / 1000
        elif key == LEAVE_GROUP:
            self.expiries.pop((request.string(), request.string()), None)
        return None

    def refuse_large_batch(self, request: Reader) -> bytes | None:
        """librdkafka sends one partition in a request."""
        _transaction, _acks_and_timeout, _topics = request.string(), request.read(6), request.number()
        name, _partitions, partition, size = request.string(), request.number(), request.number(), request.number()
        if size <= self.max_bytes.get(name, DEFAULT_MAX_BYTES):
            return None
        return array([string(name) + array([struct.pack(">ihqqq", partition, MESSAGE_TOO_LARGE, -1, -1, -1)])]) + bytes(4)

    def describe_topic(self, name: bytes) -> bytes:
        count, replicas = self.partitions.get(name, 0), array([struct.pack(">i", 1)])
        partitions = array(struct.pack(">hii", 0, number, 1) + replicas * 2 for number in range(count))
        return struct.pack(">h", 0 if count else UNKNOWN_TOPIC) + string(name) + b"\0" + partitions

    def create_topic(self, request: Reader) -> bytes:
        name, count, _replicas, assignments = request.string(), max(1, request.number()), request.number(2), request.number()
        assert assignments == 0
        settings = {request.string(): request.string() for _ in range(request.number())}
        self.max_bytes.setdefault(name, int(settings.get(b"max.message.bytes", DEFAULT_MAX_BYTES)))
        error = TOPIC_EXISTS if name in self.partitions else self.library.rd_kafka_mock_topic_create(self.mock, name, count, 1)
        self.partitions.setdefault(name, count)
        return string(name) + struct.pack(">h", error) + string(b"")

    def describe_group(self, name: bytes) -> bytes:
        members = [string(member) + string(b"") * 2 + bytes(8) for (group, member), expiry in self.expiries.items()
                   if group == name and expiry > time.monotonic()]
        return bytes(2) + b"".join(map(string, (name, b"Stable" if members else b"Empty", b"consumer", b"range"))) + array(members)


def start(proxy_port: int) -> pathlib.Path:
    """Runs until this process ends. Returns a folder with a cluster.json like that of tools/private-kafka."""
    broker, folder = Broker(), pathlib.Path(tempfile.mkdtemp(prefix="trilha-kafka-mock-"))
    atexit.register(shutil.rmtree, folder)
    ports = {"brokers": broker.listen(), "proxied": broker.listen(proxy_port), "proxy": proxy_port}
    (folder / "cluster.json").write_text(json.dumps({"mock": True} | {name: f"{HOST}:{port}" for name, port in ports.items()}))
    return folder
