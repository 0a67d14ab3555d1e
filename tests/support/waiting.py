# support: waits for a state.
import time

TIMEOUT_S = 180  # liveness only


def wait_until(condition, what="never came true", seconds=TIMEOUT_S, *, pause_s=0.05, process=None):
    """Calls `condition` until its result is true, and returns that result.

    Fails after `seconds`, or as soon as `process` has ended. `what` is the failure's text, or a function that returns it."""
    end = time.monotonic() + seconds
    while not (result := condition()):
        assert process is None or process.poll() is None, f"the process ended with status {process.returncode}: {text_of(what)}"
        assert time.monotonic() < end, f"not within {seconds:.0f} s: {text_of(what)}"
        time.sleep(pause_s)
    return result


def text_of(what):
    return what() if callable(what) else what
