"""Steers a history towards ordered pairs of operations that no earlier history has covered."""
import itertools

from chance import chance, pick
from registry import OPERATIONS

TARGETS = 10
FIRST_AIMED_STEP, AIMED_SHARE = 3, 0.6  # the other steps are traffic, without which an operation meets nothing
REPAIRS = {"recover": lambda world: world.causes, "stop_service": lambda world: world.services}


def needed_by(names):
    """What these operations need, directly or not."""
    found, waiting = set(), [need for name in names for need in OPERATIONS[name].needs]
    while waiting:
        if (name := waiting.pop()) not in found:
            found.add(name)
            waiting += OPERATIONS[name].needs
    return found


class Aim:
    """`wanted` has the pairs that this run can cover and has not. The history is built around one of them."""

    def __init__(self, seed, wanted):
        self.seed, self.wanted = seed, set(wanted)
        self.pair = pick(sorted(wanted), seed, "pair")
        self.targets = set(self.pair)

    def choose_targets(self, usable):
        """Adds the operations that form the most wanted pairs with the chosen ones. Returns all, with the repairs."""
        def gain(name):
            return sum(((name, other) in self.wanted) + ((other, name) in self.wanted) for other in self.targets) + chance(self.seed, "target", name)
        while len(self.targets) < TARGETS and gain(best := max(set(usable) - self.targets, key=gain)) > 1:
            self.targets.add(best)
        return self.targets | set(REPAIRS)

    def weights(self, world, index, swarm, usable):
        """The names from which to draw this step, with their weights."""
        traffic = {name: weight for name, weight in usable.items() if OPERATIONS[name].always and not OPERATIONS[name].once}
        if index < FIRST_AIMED_STEP or chance(self.seed, index, "aimed") > AIMED_SHARE:
            return traffic
        done = set(world.effective)
        wanted = self.wanted.intersection(itertools.product(swarm, repeat=2)).difference(itertools.combinations(world.effective, 2))
        gains = dict.fromkeys(swarm, 0)
        for first, second in wanted:
            gains[second if first in done else first] += 1 + 3 * ((first, second) == self.pair)
        early = {second for first, second in wanted if OPERATIONS[second].once and first in self.pair and first not in done}
        blocked = [name for name, gain in gains.items() if gain and name not in usable]
        enablers = needed_by(blocked) | {name for name, helps in REPAIRS.items() if blocked and helps(world)}
        weights = {name: gains[name] ** 2 + (name in enablers) * (1 if name in done else 3) for name in usable if name not in early}
        return {name: weight for name, weight in weights.items() if weight} or usable
