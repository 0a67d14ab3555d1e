"""A proxy that shows the test broker as two, so that a partition can lose its leader and a broker can freeze."""
import contextlib
import socket
import struct
import threading

from cluster import cluster
from kafka import wire
from kafka.wire import HOST, Reader, address, array, blob, receive, string

NOBODY, FIRST, SECOND = -1, 1, 2


class OutageProxy:
    """`leaders` maps a topic's name and a partition to a broker; the others have the first, which also coordinates the groups.
    A broker in `frozen` answers nothing. The first one freezes at the next request with the key `freezes_at`."""

    def __init__(self):
        self.leaders, self.frozen, self.freezes_at = {}, set(), None
        self.changed = threading.Condition()
        self.broker_port = int(cluster()["brokers"].split(",")[0].split(":")[1])
        self.listeners = {node: socket.create_server((HOST, 0)) for node in (FIRST, SECOND)}
        self.ports = {node: listener.getsockname()[1] for node, listener in self.listeners.items()}
        self.brokers = [f"{HOST}:{self.ports[FIRST]}"]

    def __enter__(self):
        for node in self.listeners:
            threading.Thread(target=self.accept, args=(node,), daemon=True).start()
        return self

    def __exit__(self, *_):
        self.repair()
        for listener in self.listeners.values():
            listener.shutdown(socket.SHUT_RDWR)
            listener.close()

    def repair(self):
        with self.changed:
            self.leaders, self.frozen, self.freezes_at = {}, set(), None
            self.changed.notify_all()

    def accept(self, node):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.serve, args=(self.listeners[node].accept()[0], node), daemon=True).start()

    def serve(self, client, node):
        with contextlib.suppress(OSError), client, socket.create_connection((HOST, self.broker_port)) as server, \
                client.makefile("rb") as requests, server.makefile("rb") as answers:
            for link in (client, server):
                link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while True:
                frame = receive(requests)
                key, version = struct.unpack_from(">hh", frame)
                with self.changed:
                    if key == self.freezes_at:
                        self.frozen.add(FIRST)
                    self.changed.wait_for(lambda: node not in self.frozen)
                server.sendall(blob(frame))
                answer = receive(answers).replace(address(self.broker_port), address(self.ports[FIRST]))
                client.sendall(blob(self.with_leaders(Reader(answer), version) if key == wire.METADATA else answer))

    def with_leaders(self, answer, version):
        assert 2 <= version <= 4, version
        head = answer.read(8 if version >= 3 else 4)
        for _ in answer.each():
            _node, _host, _port, _rack = answer.number(), answer.string(), answer.number(), answer.string()
        rest = Reader(answer.read())
        _cluster, _controller = rest.string(), rest.number()
        for _ in rest.each():
            _error, name, _internal = rest.number(2), rest.string().decode(), rest.read(1)
            for _ in rest.each():
                _error, number, _leader = rest.number(2), rest.number(), rest.number()
                if leader := self.leaders.get((name, number)):
                    rest.replace_last(struct.pack(">hii", wire.LEADER_NOT_AVAILABLE if leader == NOBODY else 0, number, leader))
                _replicas, _in_sync = rest.read(4 * rest.number()), rest.read(4 * rest.number())
        nodes = [node for node in self.ports if node == FIRST or node in self.leaders.values()]
        return head + array(struct.pack(">i", node) + address(self.ports[node]) + string(b"") for node in nodes) + rest.getvalue()
