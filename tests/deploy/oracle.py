# deploy: what each handler is owed, and how its effects differ from that. It knows nothing of routes or destinations' queues.
import collections
import dataclasses
from collections.abc import Iterable

from deploy.histories import Build

Key = tuple[str, str]  # a handler's feature and type


@dataclasses.dataclass(frozen=True)
class Message:
    number: int  # it grows with each commit
    type: str
    order: int  # its aggregate


@dataclasses.dataclass(frozen=True)
class Effect:
    feature: str
    number: int
    message_id: str
    kills: int | None = None  # how many processes were killed before it; None if it was written in the handler's transaction


class Oracle:
    def __init__(self, builds: Iterable[Build]) -> None:
        self.builds = [{each.key: each.name for each in build} for build in builds]
        self.messages: dict[int, Message] = {}
        self.kills_before: dict[int, int] = {}
        self.owed: dict[Key, set[int]] = collections.defaultdict(set)
        self.have_started: set[Key] = set()
        self.unattended: set[tuple[str, int]] = set()  # features' messages that waited for a handler which no live build had

    def enqueued(self, message: Message, live: Iterable[Build], kills: int) -> None:
        """`live` has the builds of the relays that ran from before the enqueue until after its commit."""
        self.messages[message.number], self.kills_before[message.number] = message, kills
        for handler in (each for build in live for each in build if each.type == message.type and not each.retired):
            self.owed[handler.key].add(message.number)

    def started(self, build: Build) -> None:
        for handler in build:
            if handler.from_start and not handler.retired and handler.key not in self.have_started:
                self.owed[handler.key].update(number for number, message in self.messages.items() if message.type == handler.type)
            self.have_started.add(handler.key)

    def note_absence(self, live: list[Build], effects: list[Effect]) -> None:
        """An absent handler's messages wait for it alone, so its feature's other type may pass them.

        Call it when a start ends, with the builds and effects from before that start."""
        present, had = {each.key for build in live for each in build}, {(effect.feature, effect.number) for effect in effects}
        added = {key for later in self.builds for key in later for build in self.builds if key not in build and key[0] in dict(build.keys())}
        absent = added - present
        self.unattended |= {(feature, number) for number, message in self.messages.items() for feature, type in absent if type == message.type} - had

    def note_builds(self, live: list[Build], effects: list[Effect]) -> None:
        """A message runs the classes of the build that takes it. So a class loses what waits while its name runs without it.

        Call it whenever the live builds have changed, with the effects from before that change."""
        present = {each.key for build in live for each in build}
        for key, waiting in self.missing(effects).items():
            neighbours = {other for build in self.builds for other, name in build.items() if other[1] == key[1] and name == build.get(key)}
            if key not in present and neighbours & present:
                self.owed[key].difference_update(waiting)

    def key_of(self, effect: Effect) -> Key:
        return effect.feature, self.messages[effect.number].type

    def missing(self, effects: list[Effect]) -> dict[Key, list[int]]:
        had = {(effect.feature, effect.number) for effect in effects}
        return {key: lacking for key, owed in self.owed.items() if (lacking := sorted(number for number in owed if (key[0], number) not in had))}

    def queues_of(self, effect: Effect) -> list[tuple[str, ...]]:
        """A feature's handlers also share one order, unless a build has given them different names."""
        is_split = any(len({name for (feature, _), name in build.items() if feature == effect.feature}) > 1 for build in self.builds)
        is_apart = is_split or (effect.feature, effect.number) in self.unattended
        return [self.key_of(effect), *([] if is_apart else [(effect.feature,)])]

    def faults(self, effects: list[Effect]) -> list[str]:
        """Takes each feature's effects in the order in which they happened."""
        found = [f"{effect.feature} got {effect.number}, whose enqueue failed" for effect in effects if effect.number not in self.messages]
        effects = [effect for effect in effects if effect.number in self.messages]
        first: dict[tuple[str, int], Effect] = {}
        repeated, queues = collections.defaultdict(list), collections.defaultdict(list)
        for effect in effects:
            if (earlier := first.setdefault((effect.feature, effect.number), effect)) is effect:
                for queue in self.queues_of(effect):
                    queues[queue, self.messages[effect.number].order].append(effect.number)
            elif not self.may_repeat(earlier, effect):
                repeated[self.key_of(effect)].append(effect.number)
        found += [f"{key[0]} misses {len(numbers)} of its {len(self.owed[key])} {key[1]}: {numbers}" for key, numbers in self.missing(effects).items()]
        found += [f"{key[0]} got {len(numbers)} {key[1]} again: {numbers}" for key, numbers in repeated.items()]
        return found + [f"{' '.join(queue)} got the messages of order {order} in this sequence: {numbers}"
                        for (queue, order), numbers in queues.items() if numbers != sorted(numbers)]

    def may_repeat(self, first: Effect, again: Effect) -> bool:
        """An effect outside the database may come again after a kill, with the same id."""
        return again.kills is not None and again.kills > self.kills_before[again.number] and again.message_id == first.message_id
