"""The mock's group coordinator. librdkafka's own takes three seconds for each rebalance, and cannot delete a group or its offsets."""
import collections
import dataclasses
import secrets
import struct
import threading
import time

from kafka import wire
from kafka.wire import NO_ERROR, Reader, array, blob, string

EMPTY, JOINING, SYNCING, STABLE = b"Empty", b"PreparingRebalance", b"CompletingRebalance", b"Stable"


@dataclasses.dataclass
class Member:
    session_s: float
    subscription: bytes
    expires: float = 0
    joining: bool = True


class Group:
    def __init__(self) -> None:
        self.state, self.generation = EMPTY, 0
        self.members: dict[bytes, Member] = {}  # the first one leads
        self.assignments: dict[bytes, bytes] = {}
        self.offsets: dict[tuple[bytes, int], int] = {}

    def renew(self, name: bytes) -> None:
        self.members[name].expires = time.monotonic() + self.members[name].session_s

    def remove(self, name: bytes) -> None:
        if self.members.pop(name, None):
            self.state = JOINING if self.members else EMPTY

    def advance(self) -> None:
        """Expels the silent members, and begins the next generation once all others have joined."""
        for name, member in list(self.members.items()):
            if not member.joining and member.expires < time.monotonic():
                self.remove(name)
        if self.state == JOINING and all(member.joining for member in self.members.values()):
            self.state, self.generation = SYNCING, self.generation + 1
            for name, member in self.members.items():
                member.joining = False
                self.renew(name)

    def check(self, generation: int, name: bytes, refused_in: bytes) -> int:
        """The error code for a member's request, which also counts as a heartbeat."""
        if name not in self.members:
            return wire.UNKNOWN_MEMBER
        if generation != self.generation:
            return wire.ILLEGAL_GENERATION
        self.renew(name)
        return wire.REBALANCE_IN_PROGRESS if self.state == refused_in else 0


class Coordinator:
    """Each handler runs under the broker's lock, and returns the body of its answer."""

    def __init__(self, lock: threading.Condition) -> None:
        self.lock = lock
        self.groups: dict[bytes, Group] = collections.defaultdict(Group)
        self.handlers = {wire.JOIN_GROUP: self.join, wire.SYNC_GROUP: self.sync, wire.HEARTBEAT: self.heartbeat, wire.LEAVE_GROUP: self.leave,
                         wire.OFFSET_COMMIT: self.commit, wire.OFFSET_FETCH: self.committed, wire.DESCRIBE_GROUPS: self.describe,
                         wire.DELETE_GROUPS: self.delete}

    def group(self, name: bytes) -> Group:
        self.groups[name].advance()
        return self.groups[name]

    def wait(self, group: Group) -> None:
        self.lock.wait(0.05)
        group.advance()

    def forget_topic(self, topic: bytes) -> None:
        for group in self.groups.values():
            group.offsets = {key: offset for key, offset in group.offsets.items() if key[0] != topic}

    def join(self, request: Reader) -> bytes:
        group, session_ms, _rebalance_ms = self.group(request.string()), request.number(), request.number()
        name, _kind = request.string() or secrets.token_hex(8).encode(), request.string()
        _protocols, protocol = request.number(), request.string()
        group.members[name] = member = Member(session_ms / 1000, request.blob())
        group.state = JOINING
        group.advance()
        while member.joining and group.members.get(name) is member:
            self.wait(group)
        leader = next(iter(group.members), b"")
        members = array(string(other) + blob(each.subscription) for other, each in group.members.items() if name == leader)
        error = wire.UNKNOWN_MEMBER if member.joining else 0
        return struct.pack(">hi", error, group.generation) + string(protocol) + string(leader) + string(name) + members

    def sync(self, request: Reader) -> bytes:
        group, generation, name = self.group(request.string()), request.number(), request.string()
        assignments = {request.string(): request.blob() for _ in request.each()}
        while not (error := group.check(generation, name, JOINING)) and group.state == SYNCING:
            if name == next(iter(group.members)):
                group.state, group.assignments = STABLE, assignments
            else:
                self.wait(group)
        return struct.pack(">h", error) + blob(b"" if error else group.assignments.get(name, b""))

    def heartbeat(self, request: Reader) -> bytes:
        return struct.pack(">h", self.group(request.string()).check(request.number(), request.string(), JOINING))

    def leave(self, request: Reader) -> bytes:
        self.group(request.string()).remove(request.string())
        return NO_ERROR

    def commit(self, request: Reader) -> bytes:
        group, generation, name, _retention = self.group(request.string()), request.number(), request.string(), request.number(8)
        error = 0 if generation < 0 and group.state == EMPTY else group.check(generation, name, SYNCING)

        def store(topic: bytes) -> bytes:
            number, offset, _metadata = request.number(), request.number(8), request.string()
            if not error:
                group.offsets[topic, number] = offset
            return struct.pack(">ih", number, error)
        return wire.for_each_partition(request, store)

    def committed(self, request: Reader) -> bytes:
        group = self.group(request.string())

        def find(topic: bytes) -> bytes:
            number = request.number()
            return struct.pack(">iq", number, group.offsets.get((topic, number), -1)) + string(b"") + NO_ERROR
        return wire.for_each_partition(request, find)

    def describe(self, request: Reader) -> bytes:
        _groups, name = request.number(), request.string()
        group = self.group(name)
        members = array(string(member) + string(b"") * 2 + blob(b"") * 2 for member in group.members)
        return array([NO_ERROR + b"".join(map(string, (name, group.state, b"consumer", b"range"))) + members])

    def delete(self, request: Reader) -> bytes:
        _groups, name = request.number(), request.string()
        error = wire.GROUP_NOT_EMPTY if self.group(name).members else 0
        if not error:
            del self.groups[name]
        return wire.NOT_THROTTLED + array([string(name) + struct.pack(">h", error)])
