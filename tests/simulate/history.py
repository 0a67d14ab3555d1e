"""Draws, runs, prints and reads histories."""
import ast
import contextlib
import dataclasses
import traceback

import health
import properties
from aim import Aim
from chance import chance, pick, pick_weighted
from model import Violation, require
from registry import HOOKS, IDLE, OPERATIONS, STORES
from world import Refused, Setup, World

STEPS = 30
SWARM_SHARE = 0.15
OPTION_SHARE, SHARE_WITH_OPTION = 0.15, 0.5  # few histories pay for a broker, and those use it well


@dataclasses.dataclass
class Step:
    name: str
    arguments: dict
    commands: list = dataclasses.field(default_factory=list)
    idle: bool = False

    def __str__(self):
        return f"{self.name}({', '.join(f'{name}={value!r}' for name, value in self.arguments.items())})"


@dataclasses.dataclass
class History:
    setup: Setup
    steps: list = dataclasses.field(default_factory=list)
    violation: Violation | None = None
    final_commands: list = dataclasses.field(default_factory=list)
    is_void: bool = False  # the last release broke a property, before the tested program ever ran

    def script(self):
        """The text that `parse` reads. Its comments have the violation and the commands that ran."""
        lines = [f"# {line}" for line in f"{self.violation}\n{self.violation.detail}".splitlines()] if self.violation else []
        lines.append(str(Step("setup", {name: value for name, value in dataclasses.asdict(self.setup).items() if value})))
        for step in self.steps:
            lines += [str(step), *(f"    # {command}" for command in step.commands)]
        if self.final_commands:
            lines += ["# Every history ends with check(), and with recover() if anything is broken.", *(f"    # {command}" for command in self.final_commands)]
        return "\n".join(lines) + "\n"


def parse_step(statement):
    match statement:
        case ast.Expr(ast.Call(ast.Name(name), [], keywords)):
            return Step(name, {word.arg: ast.literal_eval(word.value) for word in keywords})
    raise ValueError(f"line {statement.lineno}: write a step as name(argument='value')")


def parse(script):
    """Raises ValueError or SyntaxError."""
    setup, *steps = [*map(parse_step, ast.parse(script.removeprefix("\ufeff")).body)] or [None]
    if not setup or setup.name != "setup" or setup.arguments.keys() - vars(Setup()) or Setup(**setup.arguments).store not in STORES:
        raise ValueError(f"a script begins with setup(), which takes store ({' or '.join(STORES)}), upgrades, options and default_attempts")
    for step in steps:
        if step.name not in OPERATIONS or set(step.arguments) != set(OPERATIONS[step.name].choices):
            raise ValueError(f"{step}: no operation has this name and these arguments; see simulate.py --list")
        for name, choices in OPERATIONS[step.name].choices.items():
            if step.arguments[name] not in choices:
                raise ValueError(f"{step}: {name} must be one of {tuple(dict.fromkeys(choices))}")
    return History(Setup(**setup.arguments), steps)


def draw_swarm(seed, usable, included, aim):
    """The names of a small subset of the operations, with those that they need."""
    options = {option for name, each in usable.items() for option in each.options
               if included & {name, option} or (name in aim.pair if aim else chance(seed, "option", option) < OPTION_SHARE)}
    usable = {name: each for name, each in usable.items() if options.issuperset(each.options)}
    drawn = aim.choose_targets(usable) if aim else {name for name, each in usable.items()
                                                    if chance(seed, "swarm", name) < (SHARE_WITH_OPTION if each.options else SWARM_SHARE)}
    waiting = [name for name, each in usable.items() if each.always or name in included or name in drawn]
    swarm = set()
    while waiting:
        name = waiting.pop()
        if name in usable and name not in swarm:
            swarm.add(name)
            waiting += usable[name].needs
    return sorted(swarm)


def draw_steps(world, seed, swarm, count, aim):
    """Each step is a weighted draw among the operations that apply. Some arguments keep one value, so that steps meet on it."""
    for index in range(count):
        usable = {name: OPERATIONS[name].weight for name in swarm if OPERATIONS[name].applies(world)}
        if not usable:
            return
        chosen = pick_weighted((aim and aim.weights(world, index, swarm, usable)) or usable, seed, index)
        yield Step(chosen, {name: pick(values, seed, name) if chance(seed, "fixed", name) < 0.5 else pick(values, seed, index, name)
                            for name, values in OPERATIONS[chosen].choices.items()})


def perform(world, step):
    operation = OPERATIONS[step.name]
    world.commands = step.commands
    before = properties.reads(world) if operation.maintenance else None
    with contextlib.suppress(Refused):
        step.idle = operation.run(world, **step.arguments) is IDLE
    world.performed.append(step.name)
    if not step.idle:
        world.effective.append(step.name)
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
            history.violation, history.is_void = violation, world.is_earlier
        except Exception as error:
            history.violation = Violation(0, f"the simulator met {type(error).__name__}", traceback.format_exc())
    return history


def repeat(installation, history):
    return run(installation, history.setup, lambda _: history.steps)


def run_script(installation, history):
    """Unlike `repeat`, it fails at a step that does not apply."""
    def steps(world):
        for number, step in enumerate(history.steps, 1):
            require(OPERATIONS[step.name].applies(world), 0, f"the script's {step.name}() does not apply to its setup and earlier steps", f"step {number}")
            yield step
    return run(installation, history.setup, steps)


def generate(installation, seed, stores, count=STEPS, excluded=frozenset(), included=frozenset(), wanted=()):
    """`excluded` has names of operations and options that must not be drawn. With `wanted` pairs, the history aims at some of them."""
    available = {"node": installation.addon, "upgrade": installation.previous, "bucket": installation.has_minio, "kafka": installation.has_kafka}
    excluded |= {name for name, is_there in available.items() if not is_there}
    usable = {name: each for name, each in OPERATIONS.items() if set(stores) & set(each.stores) and not excluded & {name, *each.options}}
    wanted = [pair for pair in wanted if usable.keys() >= set(pair)]
    aim = Aim(seed, wanted) if wanted else None
    pair = aim.pair if aim else ()
    store = pick([each for each in stores if all(each in usable[name].stores for name in pair)], seed, "store")
    upgrades = "upgrade" in usable and ("upgrade" in pair if aim else chance(seed, "upgrade") < 0.25)
    swarm = draw_swarm(seed, {name: each for name, each in usable.items() if store in each.stores and (upgrades or name != "upgrade")}, included, aim)
    setup = Setup(store, upgrades,
                  tuple(sorted({option for name in swarm for option in usable[name].options})), chance(seed, "attempts") < 0.5)
    return run(installation, setup, lambda world: draw_steps(world, seed, swarm, count, aim))
