"""Kafka against a real broker: test_kafka.py TRILHA KAFKA_MEMBER CONFORMANCE_PROGRAM [NODE_ADDON].

The groups run side by side on one broker, each in a process of its own. TRILHA_TEST_GROUP=NAME runs only that one.
Where Apache Kafka does not install, they run on librdkafka's mock cluster, except for those of real-broker-cases.txt."""
import concurrent.futures
import importlib
import os
import pathlib
import re
import subprocess
import sys

import concurrency
import feeds
import retrying
from cluster import cluster
from support import tap

# A case that listens on the broker's proxy port takes it with cluster.proxy_port().
ON_EVERY_FEED = {"concurrency": concurrency, "feeds": feeds, "retrying": retrying}
GROUPS = {
    "sending": ["sending", "demonstration"],
    "refusals": ["refusals"],
    "receiving": ["receiving"],
    "positions": ["positions"],
    "feeds": ["feeds", "retrying", "sealing"],
    "concurrency": ["concurrency"],
    "operating": ["operating", "watching"],
    "acting": ["moving", "pending"],
    "deploys": ["deploys"],
    "progress": ["progress"],
    "stalls": ["stalls"],
    "tokens": ["tokens", "foreign", "simulated"],
}
NOT_ON_THE_MOCK = {f"test_{line}" for line in pathlib.Path(__file__).with_name("real-broker-cases.txt").read_text().splitlines()
                   if line and line[0] != "#"}


def cases(group):
    found = {}
    for module in GROUPS[group]:
        found.update(ON_EVERY_FEED[module].cases("kafka") if module in ON_EVERY_FEED else vars(importlib.import_module(module)))
    return found


def runnable(group: str) -> dict[str, object]:
    if not cluster().get("mock"):
        return cases(group)
    return {f"{name} (mock cluster)": case for name, case in cases(group).items() if name not in NOT_ON_THE_MOCK}


def run_group(group):
    return subprocess.run([sys.executable, *sys.argv], env={**os.environ, "TRILHA_TEST_GROUP": group}, stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, text=True, check=False)


def run_all():
    """Prints the groups' results as one TAP stream. A group that ends early leaves the plan unfulfilled."""
    unknown = NOT_ON_THE_MOCK.difference(*map(cases, GROUPS))
    assert not unknown, f"real-broker-cases.txt names cases that do not exist: {sorted(unknown)}"
    try:
        os.environ["TRILHA_TEST_KAFKA"] = str(cluster()["folder"])
    except tap.Skipped as reason:
        print(f"1..0 # SKIP {reason}")
        return 0
    counts = {group: len(tap.selected(runnable(group))) for group in GROUPS}
    total = sum(counts.values())
    left_out = sum(len(tap.selected(cases(group))) for group in GROUPS) - total
    print(f"1..{total + bool(left_out)}", flush=True)
    number = failed = 0
    with concurrent.futures.ThreadPoolExecutor(len(GROUPS)) as pool:
        for future in concurrent.futures.as_completed(pool.submit(run_group, group) for group in GROUPS if counts[group]):
            failed |= future.result().returncode != 0
            for line in future.result().stdout.splitlines()[1:]:
                result = re.match(r"((?:not )?ok) \d+(.*)", line)
                number += result is not None
                print(f"{result[1]} {number}{result[2]}" if result else line, flush=True)
    if left_out:
        print(f"ok {number + 1} - the {left_out} cases that need a real broker # SKIP Apache Kafka is not installed; {total} ran on librdkafka's mock cluster")
    return failed


if __name__ == "__main__":
    if "TRILHA_TEST_GROUP" in os.environ:
        tap.run(runnable(os.environ["TRILHA_TEST_GROUP"]))
    sys.exit(run_all())
