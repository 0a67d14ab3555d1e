"""Counts the ordered pairs of operations that have occurred: the second anywhere after the first, in one history that passed."""
import collections
import itertools
import json

from registry import IMPOSSIBLE, OPERATIONS


def why_impossible(first, second):
    one, other = OPERATIONS[first], OPERATIONS[second]
    if not set(one.stores) & set(other.stores):
        return "they need different stores"
    if first == second and one.once:
        return "it happens once in a history"
    if second == "upgrade" and not one.before_upgrade:
        return "before an upgrade, a history does only what the earlier releases did right"
    return IMPOSSIBLE.get((first, second))


class Pairs:
    """With a file, the count goes on from earlier runs."""

    def __init__(self, file=None):
        self.file = file
        self.covered = {tuple(pair) for pair in json.loads(file.read_text())} if file and file.exists() else set()

    def add(self, history):
        self.covered.update(itertools.combinations([step.name for step in history.steps], 2))
        if self.file:
            self.file.write_text(json.dumps(sorted(self.covered)))

    def report(self, detailed=False):
        by_reason = collections.defaultdict(list)
        for pair in itertools.product(OPERATIONS, repeat=2):
            by_reason[why_impossible(*pair)].append(pair)
        possible = by_reason.pop(None)
        missing = [pair for pair in possible if pair not in self.covered]
        lines = [f"ordered pairs of {len(OPERATIONS)} operations: {len(possible) - len(missing)} of {len(possible)} covered, "
                 f"{sum(map(len, by_reason.values()))} impossible"]
        lines += [f"declared impossible, but occurred: {first}, {second}" for pairs in by_reason.values() for first, second in pairs
                  if (first, second) in self.covered]
        for reason, pairs in [*by_reason.items(), ("not covered", missing)] if detailed else ():
            lines.append(f"{reason}:")
            lines += [f"    {first}, then {' '.join(second for _, second in group)}" for first, group in itertools.groupby(pairs, lambda pair: pair[0])]
        return "\n".join(lines)
