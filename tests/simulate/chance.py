"""Random choices that depend only on their words, so that a new operation changes only the histories that draw it."""
import hashlib
import math


def chance(*words):
    """A number in (0, 1)."""
    return (int.from_bytes(hashlib.sha256(repr(words).encode()).digest()[:6]) + 0.5) / 2**48


def pick(choices, *words):
    return choices[int(chance(*words) * len(choices))]


def pick_weighted(weights, *words):
    """A key of `weights`, with a probability in proportion to its value."""
    return min(weights, key=lambda name: -math.log(chance(*words, name)) / weights[name])
