"""The checks that end every history can also come in its middle."""
import health
from registry import operation


@operation(always=True, weight=0.4)
def check(world):
    """Delivers all that can be delivered, and checks properties 1 to 6."""
    health.check(world)


@operation(weight=0.5)
def recover(world):
    """Removes the outside causes and follows the advice of `trilha doctor`: property 7."""
    health.recover(world)
