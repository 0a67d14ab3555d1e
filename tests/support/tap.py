# support: tests written in Python print the Test Anything Protocol that Meson reads.
"""run(globals()) runs every function named test_*, in order of the source, and exits with 1 if one failed.

A test fails by raising; skip("why") skips it when a tool or data is missing. TRILHA_TEST=word runs only tests whose name holds the word.
TRILHA_TEST_PART=2/3 runs every third test, starting with the second."""
import os
import sys
import traceback


class Skipped(Exception):
    pass


def skip(reason):
    raise Skipped(reason)


def only_if(condition):
    """Decorator: unless the condition holds, the test cannot apply and is not registered."""
    return lambda test: test if condition else None


def selected(names):
    wanted = os.environ.get("TRILHA_TEST", "")
    part, parts = map(int, os.environ.get("TRILHA_TEST_PART", "1/1").split("/"))
    tests = [(name, value) for name, value in names.items() if name.startswith("test_") and callable(value)]
    return [(name[5:], value) for name, value in tests[part - 1::parts] if wanted in name]


def run(names):
    tests = selected(names)
    print(f"1..{len(tests)}", flush=True)
    failed = 0
    for number, (name, test) in enumerate(tests, 1):
        try:
            test()
            print(f"ok {number} - {name}", flush=True)
        except Skipped as reason:
            print(f"ok {number} - {name} # SKIP {reason}", flush=True)
        except Exception:  # pylint: disable=broad-except
            failed += 1
            for line in traceback.format_exc().splitlines():
                print(f"# {line}")
            print(f"not ok {number} - {name}", flush=True)
    sys.exit(1 if failed else 0)
