"""The operations that a history can draw, and the points at which a group of operations extends the world."""
import collections
import dataclasses
import importlib
import pathlib
from collections.abc import Callable

STORES = ("sqlite", "postgresql")
OPERATIONS = {}
HOOKS = collections.defaultdict(list)
IMPOSSIBLE = {}
IDLE = object()  # what an operation returns when it found nothing to act on


@dataclasses.dataclass
class Operation:
    run: Callable
    choices: dict
    when: Callable
    needs: tuple
    options: tuple
    stores: tuple
    weight: float
    always: bool
    once: bool
    maintenance: bool
    during_upgrade: bool

    @property
    def name(self):
        return self.run.__name__

    def applies(self, world):
        return (world.setup.store in self.stores and set(self.options) <= set(world.setup.options)
                and (self.during_upgrade or not world.is_mixed) and not (self.once and self.name in world.performed) and bool(self.when(world)))


def operation(*, when=lambda world: True, needs=(), options=(), stores=STORES, weight=1.0, always=False, once=False,
              maintenance=False, during_upgrade=False, **choices):
    """Registers a function as an operation. README.md describes the arguments."""
    def register(function):
        assert function.__name__ not in OPERATIONS, f"two operations are named {function.__name__}"
        OPERATIONS[function.__name__] = Operation(function, choices, when, needs, options, stores, weight, always, once, maintenance,
                                                  during_upgrade)
        return function
    return register


def hook(point):
    """Registers a function for one of the points that README.md lists."""
    def register(function):
        HOOKS[point].append(function)
        return function
    return register


def impossible(firsts, seconds, reason):
    """Declares that no operation of `seconds` can follow one of `firsts` in a history. Both are names separated by spaces."""
    IMPOSSIBLE.update({(first, second): reason for first in firsts.split() for second in seconds.split()})


def load():
    for path in sorted((pathlib.Path(__file__).parent / "operations").glob("*.py")):
        importlib.import_module(f"operations.{path.stem}")
    for each in OPERATIONS.values():
        assert set(each.needs) <= set(OPERATIONS), f"{each.name} needs an operation that does not exist"
