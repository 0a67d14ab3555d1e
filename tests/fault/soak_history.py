# fault: what the recovery soak wrote, what it was told, and the checker over both.
"""Orders and events are numbered in the order in which they were written. A restore may undo a write only if it was answered after the
backup began and no later write is in the backup. Every other difference is a violation."""
import collections
import dataclasses
import time

LANES = (("acme", "1"), ("acme", "2"), ("beta", "1"))  # (tenant, aggregate key)


def lane_of(number):
    return LANES[number % len(LANES)]


@dataclasses.dataclass
class Write:
    began: float
    answered: float = float("inf")
    acknowledged: bool = False  # else the outcome is unknown
    undone: bool = False
    sequence: int = 0  # of an event


class Writes(list):
    """The writes of one thread. The index is the number."""

    def begin(self):
        self.append(Write(time.monotonic()))
        return len(self) - 1

    def answer(self, number, acknowledged, sequence=0):
        write = self[number]
        write.answered, write.sequence, write.acknowledged = time.monotonic(), sequence, acknowledged

    def owed(self):
        """The acknowledged writes that no restore has undone."""
        return {number for number, write in enumerate(self) if write.acknowledged and not write.undone}

    def undone(self):
        return {number for number, write in enumerate(self) if write.undone}

    def go_back(self, backup, stored):
        """Marks the writes that a restore of this backup may undo, and did."""
        newest = max(stored, default=-1)
        assert newest < 0 or self[newest].began < backup.ended, "the restored database has a write from after the backup"
        for write in self[newest + 1:]:
            write.undone |= write.answered > backup.began


class History:
    def __init__(self):
        self.orders, self.events = Writes(), Writes()
        self.discarded = {}  # message id -> order, for each discard by the operator
        self.violations = collections.defaultdict(set)

    def report(self, name, offenders):
        if offenders:
            self.violations[name] |= set(offenders)

    def check_stored(self, read):
        """`read` returns the stored orders and the stored events with their sequence numbers. The load may go on meanwhile."""
        owed_orders, owed_events = self.orders.owed(), self.events.owed()
        orders, events = read()
        self.report("acknowledged orders lost", owed_orders - orders)
        self.report("acknowledged events lost", owed_events - events.keys())
        self.report("events renumbered", [n for n in owed_events & events.keys() if events[n] != self.events[n].sequence])
        self.report("undone writes stored", orders & self.orders.undone() | events.keys() & self.events.undone())
        return orders, events

    def check_listed(self, listed, booked, backup):
        """The reconciliation lists exactly the undone messages that reached the receiver after the backup."""
        expected = {message for number, message in booked if self.orders[number].undone and self.orders[number].answered > backup.began}
        self.report("undone messages not listed", expected - listed)
        self.report("messages listed as missing by mistake", listed - expected)

    def check_effects(self, booked, settled, excused):
        """Each settled order has one effect, in the order of its lane, unless it is excused."""
        counts = collections.Counter(number for number, _ in booked)
        self.report("effects repeated", [number for number, count in counts.items() if count > 1])
        self.report("messages dropped without a listed reason", settled - counts.keys() - excused)
        for lane in LANES:
            self.report("effects out of order", descents([number for number in counts if lane_of(number) == lane]))

    def check_consumed(self, consumed, passed):
        """`consumed` maps the events to their sequence numbers, in the order of their first delivery."""
        self.report("events skipped by the consumer", passed - consumed.keys())
        self.report("events consumed out of order", descents([number for number in consumed if number in passed]))
        self.report("events renumbered", [n for n in passed & consumed.keys() if consumed[n] != self.events[n].sequence])

    def check_end(self, orders, booked):
        self.report("effects without an order", {number for number, _ in booked} - orders - self.orders.undone())
        self.report("sequence numbers reused", descents([write.sequence for write in self.events if write.acknowledged]))


def descents(numbers):
    return [later for earlier, later in zip(numbers, numbers[1:], strict=False) if later <= earlier]
