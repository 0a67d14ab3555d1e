"""Kafka against a real broker: test_kafka.py TRILHA KAFKA_MEMBER CONFORMANCE_PROGRAM [NODE_ADDON].

It runs the group of cases that TRILHA_TEST_GROUP names. Where Apache Kafka does not install, they run on librdkafka's mock
cluster, except for those of real-broker-cases.txt."""
import importlib
import os
import pathlib

import concurrency
import feeds
import retrying
from cluster import cluster
from support import tap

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


def on_the_mock(group: str) -> dict[str, object]:
    found = cases(group)
    runnable = {f"{name} (mock cluster)": case for name, case in found.items() if name not in NOT_ON_THE_MOCK}
    if left_out := len(found) - len(runnable):
        runnable[f"test_the {left_out} cases that need a real broker"] = lambda: tap.skip("Apache Kafka is not installed")
    return runnable


if __name__ == "__main__":
    unknown = NOT_ON_THE_MOCK.difference(*map(cases, GROUPS))
    assert not unknown, f"real-broker-cases.txt names cases that do not exist: {sorted(unknown)}"
    try:
        choose = on_the_mock if cluster().get("mock") else cases
    except tap.Skipped as reason:
        print(f"1..0 # SKIP {reason}")
    else:
        tap.run(choose(os.environ["TRILHA_TEST_GROUP"]))
