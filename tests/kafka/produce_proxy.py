"""A proxy in front of the test broker that can answer Produce requests itself, and counts them."""
import collections
import contextlib
import socket
import struct
import threading

from cluster import cluster

Produce = collections.namedtuple("Produce", "topic partition count data")
SILENCE = "silence"
PRODUCE, RECORD_COUNT_AT = 0, 57


def parse(frame):
    """Versions 3 to 8. librdkafka sends one partition in a request."""
    version = struct.unpack_from(">h", frame, 2)[0]
    assert 3 <= version <= 8, version
    at = 10 + struct.unpack_from(">h", frame, 8)[0] + 12
    size = struct.unpack_from(">h", frame, at)[0]
    topic = frame[at + 2:at + 2 + size].decode()
    partition, length = struct.unpack_from(">ii", frame, at + 6 + size)
    batch = frame[at + 14 + size:]
    assert len(batch) == length
    count = struct.unpack_from(">i", batch, RECORD_COUNT_AT)[0]
    assert struct.unpack_from(">i", batch, 8)[0] + 12 == length, "one record batch"
    return Produce(topic, partition, count, batch)


def refusal(frame, request, code):
    version = struct.unpack_from(">h", frame, 2)[0]
    return (frame[4:8] + struct.pack(">ih", 1, len(request.topic)) + request.topic.encode()
            + struct.pack(">iihqq", 1, request.partition, code, -1, -1) + (struct.pack(">q", -1) if version >= 5 else b"")
            + (struct.pack(">ih", 0, -1) if version >= 8 else b"") + struct.pack(">i", 0))


def read_frame(stream):
    head = stream.read(4)
    if len(head) < 4:
        raise ConnectionError
    return stream.read(struct.unpack(">i", head)[0])


class ProduceProxy:
    """`rule(request)` returns an error code, SILENCE, or None to let the broker store the batch. The broker's address
    is replaced in every answer, so the proxy needs no port of the broker's. `before(api_key)` may delay any request."""

    def __init__(self, rule=lambda request: None, before=lambda key: None):
        self.rule, self.before, self.requests, self.refused = rule, before, [], []
        host, port = cluster()["brokers"].split(",")[0].split(":")
        self.broker, self.listener = (host, int(port)), socket.create_server((host, 0))
        self.port = self.listener.getsockname()[1]
        self.brokers = [f"{host}:{self.port}"]

    def __enter__(self):
        threading.Thread(target=self.accept, daemon=True).start()
        return self

    def __exit__(self, *_):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.serve, args=(self.listener.accept()[0],), daemon=True).start()

    def serve(self, client):
        real, own = (self.broker[0].encode() + struct.pack(">i", port) for port in (self.broker[1], self.port))
        with contextlib.suppress(OSError), client, socket.create_connection(self.broker) as server, \
                client.makefile("rb") as requests, server.makefile("rb") as answers:
            for link in (client, server):
                link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while True:
                frame, code = read_frame(requests), None
                key, = struct.unpack_from(">h", frame)
                self.before(key)
                if key == PRODUCE:
                    request = parse(frame)
                    code = self.rule(request)
                    (self.requests if code is None else self.refused).append(request)
                if code == SILENCE:
                    continue
                if code is None:
                    server.sendall(struct.pack(">i", len(frame)) + frame)
                answer = read_frame(answers).replace(real, own) if code is None else refusal(frame, request, code)
                client.sendall(struct.pack(">i", len(answer)) + answer)
