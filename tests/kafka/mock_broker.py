"""librdkafka's mock cluster, for machines where Apache Kafka does not install.

The mock stores and serves the records. A proxy in front of it answers the requests about topics and groups. There is no TLS, SASL or ACL."""
import atexit
import contextlib
import ctypes
import json
import pathlib
import shutil
import socket
import struct
import tempfile
import threading

from kafka import wire
from kafka.mock_groups import Coordinator
from kafka.mock_topics import Ask, Topics
from kafka.wire import HOST, Reader, address, array, blob, receive, string

NODE, CLUSTER_ID = struct.pack(">i", 1), b"TrilhaMockCluster00000"
# The highest version that clients are offered, which is the one that the proxy reads and writes.
VERSIONS = {wire.PRODUCE: 7, wire.FETCH: 11, wire.LIST_OFFSETS: 1, wire.METADATA: 2, wire.CREATE_TOPICS: 4, wire.DESCRIBE_CONFIGS: 1,
            wire.OFFSET_COMMIT: 2, wire.OFFSET_FETCH: 1, wire.JOIN_GROUP: 1, wire.HEARTBEAT: 0, wire.LEAVE_GROUP: 0, wire.SYNC_GROUP: 0,
            wire.DESCRIBE_GROUPS: 0}


def with_own_versions(answer: bytes) -> bytes:
    """Rewrites an answer to ApiVersions."""
    reader = Reader(answer)
    if reader.read(2) != wire.NO_ERROR:
        return answer
    versions = {reader.number(2): (reader.number(2), reader.number(2)) for _ in reader.each()} | {key: (0, last) for key, last in VERSIONS.items()}
    return wire.NO_ERROR + array(struct.pack(">hhh", key, *span) for key, span in sorted(versions.items())) + reader.read()


class Broker:
    def __init__(self) -> None:
        self.library = library = ctypes.CDLL("librdkafka.so.1")
        library.rd_kafka_conf_new.restype = library.rd_kafka_new.restype = library.rd_kafka_mock_cluster_new.restype = ctypes.c_void_p
        library.rd_kafka_mock_cluster_bootstraps.restype = ctypes.c_char_p
        settings = ctypes.c_void_p(library.rd_kafka_conf_new())
        library.rd_kafka_conf_set(settings, b"log_level", b"3", None, 0)
        self.mock = ctypes.c_void_p(library.rd_kafka_mock_cluster_new(ctypes.c_void_p(library.rd_kafka_new(0, settings, None, 0)), 1))
        self.mock_port = int(library.rd_kafka_mock_cluster_bootstraps(self.mock).split(b":")[1])
        self.lock = threading.Condition()
        groups = Coordinator(self.lock)
        self.topics = Topics(lambda name, count: library.rd_kafka_mock_topic_create(self.mock, name, count, 1), groups.forget_topic)
        self.handlers = groups.handlers | self.topics.handlers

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

            def ask(frame: bytes) -> bytes:
                mock.sendall(blob(frame))
                return receive(answers)[4:]
            while True:
                request = Reader(receive(requests))
                key, _version, correlation, _client_id = request.number(2), request.number(2), request.read(4), request.string()
                client.sendall(blob(correlation + self.answer(key, request, port, ask)))

    def answer(self, key: int, request: Reader, port: int, ask: Ask) -> bytes:
        """Returns the body of the answer. `ask` passes a request on to librdkafka's mock."""
        if key == wire.FETCH:
            return self.topics.fetch(request, ask)
        with self.lock:
            if key in self.handlers:
                return self.handlers[key](request)
            if key == wire.PRODUCE:
                return self.topics.produce(request, ask)
            if key == wire.METADATA:
                return array([NODE + address(port) + string(b"")]) + string(CLUSTER_ID) + NODE + self.topics.describe(request, NODE)
        answer = ask(request.getvalue())
        return with_own_versions(answer) if key == wire.API_VERSIONS else answer.replace(address(self.mock_port), address(port))


def start(proxy_port: int) -> pathlib.Path:
    """Runs until this process ends. Returns a folder with a cluster.json like that of tools/private-kafka."""
    broker, folder = Broker(), pathlib.Path(tempfile.mkdtemp(prefix="trilha-kafka-mock-"))
    atexit.register(shutil.rmtree, folder)
    ports = {"brokers": broker.listen(), "proxied": broker.listen(proxy_port), "proxy": proxy_port}
    (folder / "cluster.json").write_text(json.dumps({"mock": True} | {name: f"{HOST}:{port}" for name, port in ports.items()}))
    return folder
