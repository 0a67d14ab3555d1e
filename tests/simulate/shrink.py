"""Makes a failing history smaller while it keeps its violation."""
import dataclasses

from history import History, Step
from registry import OPERATIONS


def simpler_setups(history):
    setup = history.setup
    used = tuple(option for option in setup.options if any(option in OPERATIONS[step.name].options for step in history.steps))
    for change in ({"options": used}, {"upgrades": False}, {"store": "sqlite"}, {"default_attempts": False}):
        if dataclasses.replace(setup, **change) != setup:
            yield History(dataclasses.replace(setup, **change), history.steps)


def without_an_operation(history):
    for name in dict.fromkeys(step.name for step in history.steps):
        yield History(history.setup, [step for step in history.steps if step.name != name])


def without_steps(size):
    def candidates(history):
        for start in range(0, len(history.steps), size):
            yield History(history.setup, history.steps[:start] + history.steps[start + size:])
    return candidates


def simpler_arguments(history):
    """Gives one argument its first choice, in all steps at once, because steps usually fail by sharing a value."""
    for name in dict.fromkeys(name for step in history.steps for name in step.arguments):
        steps = [Step(step.name, {each: OPERATIONS[step.name].choices[each][0] if each == name else value for each, value in step.arguments.items()})
                 for step in history.steps]
        if [*map(str, steps)] != [*map(str, history.steps)]:
            yield History(history.setup, steps)


def shrink(history, repeat, budget=150):
    """`repeat(history)` runs a history. At most `budget` are run."""
    tried = set()
    for candidates in (simpler_setups, without_an_operation, without_steps(4), without_steps(1), simpler_arguments, simpler_setups):
        shrunk = True
        while shrunk:
            shrunk = False
            for index, candidate in enumerate(candidates(history)):
                # A step that was needed once is not tried again after each later success.
                key = candidates, index if candidates is not without_an_operation else frozenset(names(history) - names(candidate))
                if key in tried or budget <= 0:
                    continue
                budget -= 1
                result = repeat(candidate)
                if str(result.violation) == str(history.violation) and result.is_void == history.is_void and describe(result) != describe(history):
                    history, shrunk = result, True
                    break
                tried.add(key)
        tried.clear()
    return history


def names(history):
    return {step.name for step in history.steps}


def describe(history):
    return history.setup, [*map(str, history.steps)]
