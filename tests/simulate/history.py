"""Draws, runs, prints and reads histories."""
import ast
import contextlib
import dataclasses
import hashlib
import math
import traceback

import health
import properties
from model import Violation
from registry import HOOKS, OPERATIONS
from world import Refused, Setup, World

STEPS = 30
SWARM_SHARE = 0.15
OPTION_SHARE, SHARE_WITH_OPTION = 0.15, 0.5  # few histories pay for a broker, and those use it well


@dataclasses.dataclass
class Step:
    name: str
    arguments: dict
    commands: list = dataclasses.field(default_factory=list)

    def __str__(self):
        return f"{self.name}({', '.join(f'{name}={value!r}' for name, value in self.arguments.items())})"


@dataclasses.dataclass
class History:
    setup: Setup
    steps: list = dataclasses.field(default_factory=list)
    violation: Violation | None = None
    final_commands: list = dataclasses.field(default_factory=list)

    def script(self):
        """The text that `parse` reads. Its comments have the violation and the commands that ran."""
        lines = [f"# {line}" for line in f"{self.violation}\n{self.violation.detail}".splitlines()] if self.violation else []
        lines.append(str(Step("setup", {name: value for name, value in dataclasses.asdict(self.setup).items() if value})))
        for step in self.steps:
            lines += [str(step), *(f"    # {command}" for command in step.commands)]
        if self.final_commands:
            lines += ["# Every history ends with check() and recover().", *(f"    # {command}" for command in self.final_commands)]
        return "\n".join(lines) + "\n"


def parse(script):
    setup, *steps = (Step(line.value.func.id, {word.arg: ast.literal_eval(word.value) for word in line.value.keywords})
                     for line in ast.parse(script).body)
    for step in steps:
        if step.name not in OPERATIONS or set(step.arguments) != set(OPERATIONS[step.name].choices):
            raise ValueError(f"{step}: no operation has this name and these arguments; see simulate.py --list")
    return History(Setup(**setup.arguments), steps)


def chance(*words):
    """A number in (0, 1) that depends only on the words. So a new operation changes only the histories that draw it."""
    return (int.from_bytes(hashlib.sha256(repr(words).encode()).digest()[:6]) + 0.5) / 2**48


def pick(choices, *words):
    return choices[int(chance(*words) * len(choices))]


def draw_swarm(seed, store, excluded, included):
    """A small subset of the operations, with those that they need."""
    usable = {name: each for name, each in OPERATIONS.items() if store in each.stores and not excluded & {name, *each.options}}
    options = {option for name, each in usable.items() for option in each.options
               if included & {name, option} or chance(seed, "option", option) < OPTION_SHARE}
    usable = {name: each for name, each in usable.items() if options.issuperset(each.options)}
    waiting = [name for name, each in usable.items()
               if each.always or name in included or chance(seed, "swarm", name) < (SHARE_WITH_OPTION if each.options else SWARM_SHARE)]
    swarm = set()
    while waiting:
        name = waiting.pop()
        if name in usable and name not in swarm:
            swarm.add(name)
            waiting += usable[name].needs
    return [usable[name] for name in sorted(swarm)]


def draw_steps(world, seed, swarm, count):
    """Each step is a weighted draw among the operations that apply. Some arguments keep one value, so that steps meet on it."""
    for index in range(count):
        def rank(each, index=index):
            return -math.log(chance(seed, index, each.name)) / each.weight
        usable = [each for each in swarm if each.applies(world)]
        if not usable:
            return
        chosen = min(usable, key=rank)
        yield Step(chosen.name, {name: pick(values, seed, name) if chance(seed, "fixed", name) < 0.5 else pick(values, seed, index, name)
                                 for name, values in chosen.choices.items()})


def perform(world, step):
    operation = OPERATIONS[step.name]
    world.commands = step.commands
    before = properties.reads(world) if operation.maintenance else None
    with contextlib.suppress(Refused):
        operation.run(world, **step.arguments)
    world.performed.append(step.name)
    for each in HOOKS["step"]:
        each(world)
    world.raise_outside_errors()
    if before:
        properties.require_same_reads(before, properties.reads(world))


def run(installation, setup, steps_for):
    """Performs those of `steps_for(world)` that apply. Then checks, recovers, and checks again."""
    history = History(setup)
    with World(installation, setup) as world:
        try:
            world.open()
            for step in steps_for(world):
                if OPERATIONS[step.name].applies(world):
                    history.steps.append(Step(step.name, step.arguments))
                    perform(world, history.steps[-1])
            world.commands = history.final_commands
            for each in HOOKS["end"]:
                each(world)
            if health.check(world):
                health.recover(world)
        except Violation as violation:
            history.violation = violation
        except Exception as error:
            history.violation = Violation(0, f"the simulator met {type(error).__name__}", traceback.format_exc())
    return history


def repeat(installation, history):
    return run(installation, history.setup, lambda _: history.steps)


def generate(installation, seed, stores, count=STEPS, excluded=frozenset(), included=frozenset()):
    """`excluded` has names of operations and options that must not be drawn."""
    store = pick(stores, seed, "store")
    release = pick(sorted(installation.releases), seed, "release") if installation.releases and chance(seed, "upgrade") < 0.25 else None
    swarm = draw_swarm(seed, store, excluded if installation.addon else excluded | {"node"}, included)
    setup = Setup(store, release, tuple(sorted({option for each in swarm for option in each.options})))
    return run(installation, setup, lambda world: draw_steps(world, seed, swarm, count))
