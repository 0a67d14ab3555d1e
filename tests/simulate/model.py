"""What the application, its handlers and its receiver know. Nothing here reads Trilha or knows its tables."""
import collections
import contextlib
import dataclasses
import os
import re
import time
import uuid

PLACED, BILLED, SEALED = "order.placed", "order.billed", "complaint.received"
TYPES = (PLACED, SEALED, BILLED)
UNREGISTERED = "9.0.0"  # a version that is registered only after its first messages
TENANTS = ("acme", "beta")
PEOPLE = ("ana", "bia")
KEYS = ("a", "b", "c")
OUTBOXES = ("billing", "shipping")
LOG, WEBHOOK = "log", "erp"
DESTINATIONS = (LOG, WEBHOOK)
GRANTED = "triage"  # the colony that may open sealed fields
COLONIES = (GRANTED, "ledger")

COMMITTED, DELAYED, ABSENT, LOST = "committed", "delayed", "absent", "lost"
PROPERTIES = {0: "a command works", 1: "nothing is lost in silence", 2: "order holds and effects happen once",
              3: "maintenance changes no read", 4: "erasure reaches one person and nobody else",
              5: "the application's rows and tenants are untouched", 6: "the health report is honest", 7: "the advice works",
              8: "no damage without a cause"}
CRASH = "crash"
KNOWN = set()  # violations that `--known` lets a history go past


class Violation(Exception):
    """`summary` identifies the fault while a history is shrunk, so it has no number, id or time."""

    def __init__(self, number, summary, detail=""):
        super().__init__(f"property {number} ({PROPERTIES[number]}): {summary}")
        self.number, self.detail = number, str(detail)


def require(condition, number, summary, detail=""):
    if not condition and str(violation := Violation(number, summary, detail)) not in KNOWN:
        raise violation


def new_id(milliseconds=None):
    """Version 7, like the default id of a message."""
    return str(uuid.UUID(int=(milliseconds or time.time_ns() // 10**6) << 80 | 7 << 76 | 2 << 62 | int.from_bytes(os.urandom(7))))


def canaries_in(text):
    """The numbers of the items whose sealed text occurs, in any letter case and with any punctuation."""
    return {int(number) for number in re.findall(r"zq(\d{4})x9kw", re.sub(r"[^a-z0-9]", "", text.lower()))}


@dataclasses.dataclass(eq=False, repr=False)
class Item:
    """A published event, or a message of `outbox`. ABSENT means rolled back, refused or cancelled. LOST means undone by an accident."""
    number: int
    type: str
    tenant: str
    key: str
    person: str
    outbox: str | None
    destinations: tuple
    version: str = "1.0.0"
    id: str = dataclasses.field(default_factory=new_id)
    state: str = ABSENT
    position: int = 0  # in the order of commits
    sequence: int | None = None  # in the log, once it was acknowledged or read
    mentions: bool = False  # its person, in a type without rules for that
    erased: bool = False
    corrected: bool = False
    note: str | None = None  # of the correction that is certainly in force
    abandoned: bool = False  # its key in the log was lost with the keyring
    recovered: bool = False  # from the archive after a restore, even if its message waits again
    undone: bool = False  # an accident undid its commit or its discard, so a receiver may have it out of order
    delay_key: str | None = None
    due_days: int = 0
    excused: set = dataclasses.field(default_factory=set)  # destinations and colonies for which an operator gave it up
    may_repeat: set = dataclasses.field(default_factory=set)  # destinations and colonies that may get it again after a success
    failures: list = dataclasses.field(default_factory=list)  # the receiver's HTTP statuses, and CRASH for each lease that may have expired
    overtaken: bool = False  # the receiver has accepted a message since this one first failed
    overtaken_in_tenant: bool = False  # and that message was of the same outbox and tenant
    hours_failing: int = 0  # since it first failed

    def __repr__(self):
        return f"item {self.number} ({self.type}, {self.tenant}/{self.key}, {self.outbox or 'published'}, {self.id})"

    @property
    def lane(self):
        return self.outbox, self.tenant, self.key

    def is_in(self, tenant, payload):
        """An erasure leaves nothing of a message whose version was not registered."""
        return tenant == self.tenant and (payload.get("n") == self.number or (self.erased and self.version == UNREGISTERED and "n" not in payload))

    def payload(self):
        sealed = {"person": self.person, "text": f"zq-{self.number:04}.x9-kw"} if self.type == SEALED or self.mentions else {}
        return {"n": self.number, **sealed}


@dataclasses.dataclass
class Call:
    """One delivery to a colony's handler or to a destination. `types` and `ordered_by` are the colony's at that time."""
    sink: str
    item: Item
    succeeded: bool
    types: tuple = ()
    ordered_by: str = "log"


class Model:
    def __init__(self):
        self.items, self.by_id, self.commits, self.erasures = [], {}, 0, 0
        self.routes = {outbox: set(DESTINATIONS) for outbox in OUTBOXES}
        self.colonies = {colony: (PLACED, SEALED) for colony in COLONIES}
        self.versions = {name: "1.0.0" for name in TYPES}
        self.calls, self.being_erased = [], []
        self.repeats = []  # the calls that followed a success
        self.failed = set()  # (colony, event id) of every dead letter that was ever listed
        self.refused = set()  # (colony, event id) of every call that ever failed
        self.done = collections.defaultdict(set)  # sink -> the items whose last delivery succeeded
        self.paused = set()  # colonies, and (outbox, destination)
        self.held = False  # by a restore that has begun
        self.inherited = set()  # the messages and events that wait because the database is a copy
        self.stored = {}  # facts of other operations that go back with the database
        self.doubts = set()  # checks of `trilha doctor` whose result depends on the moment at which a process died

    def new(self, type, tenant, key="a", person="ana", outbox=None, **more):
        destinations = tuple(sorted(self.routes[outbox])) if outbox else (LOG,)
        item = Item(len(self.items) + 1, type, tenant, key, person, outbox, destinations, self.versions[type], **more)
        self.items.append(item)
        self.by_id[item.id] = item
        return item

    def commit(self, item):
        self.commits += 1
        item.state, item.position = COMMITTED, self.commits

    def recover(self, item):
        """The archive has given the event back. A message whose transaction is gone counts as published from now on."""
        item.recovered = True
        if item.state in (LOST, ABSENT):
            item.outbox, item.destinations, item.excused = None, (LOG,), set()
            self.commit(item)
        self.done[LOG].add(item)

    def having(self, *states):
        return sorted((item for item in self.items if item.state in states), key=lambda item: item.position)

    def sealed_for(self, tenant, *people):
        return [item for item in self.items if item.type == SEALED and item.tenant == tenant and item.person in people]

    def mentioning(self, tenant, *people):
        return [item for item in self.items if item.mentions and item.tenant == tenant and item.person in people]

    @contextlib.contextmanager
    def erasure(self, tenant, *people, mentions=False):
        """While it lasts, a running service may deliver their items with or without the sealed values."""
        self.being_erased = self.sealed_for(tenant, *people) + (self.mentioning(tenant, *people) if mentions else [])
        yield
        self.erasures += len(people)
        for item in self.being_erased:
            item.erased = True
        self.being_erased = []

    def allow_repeats(self, *sinks):
        """Of the items that exist now. Later ones must still arrive once."""
        for item in self.items:
            item.may_repeat.update(sinks)

    def lose_workers(self):
        """What they had leased uses an attempt, and what they had not settled is sent again."""
        self.allow_repeats(WEBHOOK)
        for item in self.items:
            item.failures.append(CRASH)

    def record_answer(self, item, status):
        self.record(Call(WEBHOOK, item, status == 200))
        if status != 200:
            item.failures.append(status)
            return
        for each in self.items:
            each.overtaken = bool(each.failures)
            each.overtaken_in_tenant |= each.overtaken and (each.outbox, each.tenant) == (item.outbox, item.tenant)

    def record(self, call):
        self.calls.append(call)
        if call.item in self.done[call.sink]:
            self.repeats.append(call)
        (self.done[call.sink].add if call.succeeded else self.done[call.sink].discard)(call.item)
        if call.types and not call.succeeded:
            self.refused.add((call.sink, call.item.id))
            call.item.excused.discard(call.sink)  # it came again after a cursor move, and has a new dead letter

    def owed(self, sink):
        """The items that the sink has not received and that nobody gave up. A colony is owed only what the log has."""
        if sink in self.colonies:
            due = [item for item in self.having(COMMITTED) if item in self.done[LOG] and item.type in self.colonies[sink]]
        else:
            due = [item for item in self.having(COMMITTED) if sink in item.destinations]
        return [item for item in due if item not in self.done[sink] and sink not in item.excused]

    def destinations(self):
        return sorted({*DESTINATIONS, *(name for item in self.items for name in item.destinations)})
