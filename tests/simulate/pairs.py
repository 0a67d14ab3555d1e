"""Counts the ordered pairs of operations that have occurred: the second anywhere after the first, in one history that passed. Idle steps do not count."""
import collections
import itertools

from chance import chance
from registry import IMPOSSIBLE, OPERATIONS

MANY_PAIRS, LEAST_AIMED_SHARE = 1000, 0.2


def why_impossible(first, second):
    one, other = OPERATIONS[first], OPERATIONS[second]
    if not set(one.stores) & set(other.stores):
        return "they need different stores"
    if first == second and one.once:
        return "it happens once in a history"
    return IMPOSSIBLE.get((first, second))


class Pairs:
    """The file has a line for each history that passed: its label, its store and its operations. Several runs may append to it at once."""

    def __init__(self, file=None):
        self.file, self.stores, self.covered = file, collections.Counter(), set()

    def count(self, line):
        _, store, *names = line.split()
        self.stores[store] += 1
        self.covered.update(itertools.combinations(names, 2))

    def add(self, label, history):
        line = " ".join([label, history.setup.store, *(step.name for step in history.steps if not step.idle)])
        if not self.file:
            self.count(line)
            return
        with open(self.file, "a", encoding="utf-8") as file:
            file.write(line + "\n")

    def missing(self):
        for line in self.file.read_text().split("\n")[self.stores.total():-1] if self.file and self.file.exists() else ():
            self.count(line)
        return [pair for pair in itertools.product(OPERATIONS, repeat=2) if pair not in self.covered and not why_impossible(*pair)]

    def wanted(self, seed):
        """The pairs to aim at, or none. A history that aims at few pairs has few operations, so most histories then draw freely."""
        missing = self.missing()
        return missing if chance(seed, "aims") < max(len(missing) / MANY_PAIRS, LEAST_AIMED_SHARE) else []

    def report(self, detailed=False):
        missing, by_reason = self.missing(), collections.defaultdict(list)
        for pair in itertools.product(OPERATIONS, repeat=2):
            by_reason[why_impossible(*pair)].append(pair)
        possible = by_reason.pop(None)
        lines = [f"ordered pairs of {len(OPERATIONS)} operations: {len(possible) - len(missing)} of {len(possible)} covered, "
                 f"{sum(map(len, by_reason.values()))} impossible; passed histories: "
                 + (", ".join(f"{count} on {store}" for store, count in sorted(self.stores.items())) or "none")]
        lines += [f"declared impossible, but occurred: {first}, {second}" for pairs in by_reason.values() for first, second in pairs
                  if (first, second) in self.covered]
        for reason, pairs in [*by_reason.items(), ("not covered", missing)] if detailed else ():
            lines.append(f"{reason}:")
            lines += [f"    {first}, then {' '.join(second for _, second in group)}" for first, group in itertools.groupby(pairs, lambda pair: pair[0])]
        return "\n".join(lines)
