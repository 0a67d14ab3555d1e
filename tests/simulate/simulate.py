"""Runs seeded histories, or scripts, against a program. Prints each failure as a shrunk script, and exits with 1 if there was one."""
import argparse
import functools
import os
import pathlib
import random
import signal
import sys

import history
import registry
from installation import PACKAGE, Installation
from model import KNOWN
from pairs import Pairs
from shrink import shrink


def names(text):
    known = {"", *registry.OPERATIONS, *(name for each in registry.OPERATIONS.values() for name in each.options)}
    if unknown := set(text.split(",")) - known:
        raise argparse.ArgumentTypeError(f"no operation or option is named {', '.join(sorted(unknown))}; see --list")
    return frozenset(text.split(","))


def script(name):
    path = pathlib.Path(name)
    try:
        return path.stem, history.parse(path.read_text())
    except (OSError, SyntaxError, ValueError) as error:
        raise argparse.ArgumentTypeError(f"{name}: {error}") from None


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("program", help="the trilha to test")
    add("scripts", nargs="*", type=script, help="run these instead of drawing histories")
    add("--seed", type=int, help="of the first history; the next ones count up; default: a fresh one")
    add("--histories", type=int, help="default: 1 with --seed, otherwise 20")
    add("--steps", type=int, default=history.STEPS)
    add("--store", choices=registry.STORES, help="default: each seed draws one; PostgreSQL needs TRILHA_TEST_POSTGRES_URL")
    add("--release", metavar="PROGRAM", help="the last release, from which some histories upgrade")
    add("--addon", metavar="FILE", help="trilha.node of the same build; without it, no history uses Node")
    add("--package", metavar="FOLDER", default=PACKAGE, help="the addon's bindings/node; default: this repository's")
    add("--with", dest="included", type=names, default="", metavar="NAMES", help="operations that every history may draw, separated by commas")
    add("--without", type=names, default="", metavar="NAMES", help="operations and options that are not drawn, separated by commas")
    add("--no-shrink", action="store_true")
    add("--keep", type=pathlib.Path, metavar="FOLDER", help="also write each failure there, as SEED.history")
    add = parser.add_mutually_exclusive_group().add_argument
    add("--pairs", type=pathlib.Path, metavar="FILE", help="record the histories that pass there, and aim at the pairs that they lack; "
        "an aimed history is repeated by its script, not by its seed")
    add("--known", type=pathlib.Path, metavar="FILE", help="for a program with faults: add each violation to this file, and go on past those in it")
    add = parser.add_argument
    add("--list", action="store_true", help="print the operations, and the pairs that are impossible or not covered")
    add("--verbose", action="store_true", help="also print the histories that pass")
    arguments = parser.parse_intermixed_args()
    stores = {parsed.setup.store for _, parsed in arguments.scripts} or {arguments.store}
    if stores != {"sqlite"} and not (arguments.list or os.environ.get("TRILHA_TEST_POSTGRES_URL")):
        parser.error("set TRILHA_TEST_POSTGRES_URL, as `make simulate` does, or pass --store sqlite")
    return arguments


def histories(installation, arguments, pairs):
    """Yields a label and a finished history."""
    for label, parsed in arguments.scripts:
        if parsed.setup.upgrades and not installation.previous:
            sys.exit(f"{label} begins on the last release: name its program with --release")
        yield label, history.run_script(installation, parsed)
    first = random.randrange(10**9) if arguments.seed is None else arguments.seed
    stores = (arguments.store,) if arguments.store else registry.STORES
    for seed in range(first, first + (arguments.histories or (20 if arguments.seed is None else 1))) if not arguments.scripts else ():
        wanted = pairs.wanted(seed) if arguments.pairs else ()
        result = history.generate(installation, seed, stores, arguments.steps, arguments.without, arguments.included, wanted)
        yield f"aimed-{seed}" if wanted else str(seed), result


def shrunk(installation, failure):
    """Candidates wait less for a service, so the result must fail again with the full time limit."""
    patience_s, installation.patience_s = installation.patience_s, 7
    result = shrink(failure, functools.partial(history.repeat, installation))
    installation.patience_s = patience_s
    again = history.repeat(installation, result)
    return again if str(again.violation) == str(failure.violation) else failure


def keep(arguments, label, failure):
    if arguments.keep:
        arguments.keep.mkdir(parents=True, exist_ok=True)
        (arguments.keep / f"{label}.history").write_text(failure.script())


def main():
    registry.load()
    arguments = parse_arguments()
    pairs = Pairs(arguments.pairs)
    if arguments.list:
        for name, each in registry.OPERATIONS.items():
            print(f"{name}({', '.join(each.choices)}): {(each.run.__doc__ or '').strip()}")
        print(pairs.report(detailed=True))
        return 0
    for each in (signal.SIGHUP, signal.SIGINT, signal.SIGTERM):
        if signal.getsignal(each) != signal.SIG_IGN:
            signal.signal(each, lambda number, _: sys.exit(128 + number))
    if arguments.known and arguments.known.exists():
        KNOWN.update(arguments.known.read_text().splitlines())
    seen, count, failed = set(), 0, 0
    with Installation(arguments.program, arguments.release, arguments.addon, arguments.package) as installation:
        if "kafka" in arguments.included and not installation.has_kafka:
            sys.exit("--with kafka needs a broker: run `tools/install-tools kafka`, or set TRILHA_TEST_KAFKA")
        for label, result in histories(installation, arguments, pairs):
            if result.is_void and not arguments.scripts:
                print(f"{label}: not counted, because the last release broke {result.violation}", flush=True)
                continue
            violation = result.violation and str(result.violation)
            count, failed = count + 1, failed + bool(violation)
            print(f"{label}: {result.setup.store}, {len(result.steps)} steps: {violation or 'ok'}", flush=True)
            if not violation:
                pairs.add(label, result)
            else:
                keep(arguments, label, result)  # before shrinking, which may be interrupted; and another fault may have the same summary
                if violation in seen and not arguments.scripts:
                    continue
                seen.add(violation)
                if not arguments.no_shrink:
                    keep(arguments, label, result := shrunk(installation, result))
                if arguments.known:
                    KNOWN.add(violation)
                    arguments.known.write_text("".join(f"{each}\n" for each in sorted(KNOWN)))
            if violation or arguments.verbose:
                print(f"\n{result.script()}", flush=True)
    print(f"{count - failed} of {count} histories passed\n{pairs.report()}")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
