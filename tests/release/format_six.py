# release: the data that 0.6.0 added: removed routes, a destination that crashes have paused, a hung call, and a Kafka consumer's first start.
"""populate() follows format_five.populate(). It made the fixtures with 0.6.0."""
import json
import pathlib
import shutil
import socket

from kafka import mock_broker
from release.format_three import SHIPPING, deliver, enqueue, kill_when, register
from release.scenario import identifier
from support import wait_until

SUSPECTS = ("crashes first", "crashes second")
# Only a relay inside an application counts crashes by its lock file, and reports hung calls.
APPLICATION = """const [, trilha, destination] = process.argv;
const handler = destination === 'sorter' ? () => process.kill(process.pid, 'SIGKILL') : () => new Promise((resolve) => setTimeout(resolve, 600_000));
require(trilha).openBus({ store: process.env.TRILHA_STORE, eventLog: false })
  .then((bus) => bus.startRelay({ schema: 'shipping', timeoutMs: 3000, handlers: { [destination]: handler } }))"""
CRASHES_MAX = 10
LABELS = ("consume", "--colony", "printer", "--type", "label.printed", "--each", "--shell", "cat >>labels")


def pause_column(site):
    return ("{shipping}outbox_breaker", "crash_pause_until") if site.postgres else ("{shipping}outbox_destination", "crash_pause_until_us")


def restart_until(site, destination, query):
    """Restarts the application after each crash, and kills it once the query has a row."""
    for _ in range(CRASHES_MAX):
        process = site.start("crashing", "-e", APPLICATION, str(site.package), destination, program=shutil.which("node"))
        wait_until(lambda process=process: site.query(query) or process.poll() is not None, query, pause_s=0.2)
        process.kill()
        assert process.wait() < 0, site.read("crashing.err")
        if site.query(query):
            return
    raise AssertionError(f"no row of {query}")


def populate_crashes(site):
    site.variables |= {"TRILHA_NODE_ADDON": str(pathlib.Path(site.program).with_name("bindings") / "node/trilha.node"),
                       "TRILHA_RUN_DIR": str(site.path / "run")}
    for kind, destination in (("sorted", "sorter"), ("measured", "scale")):
        site.run("outbox", "route", f"parcel.{kind}", destination, *SHIPPING)
    for name in SUSPECTS:
        enqueue(site, "parcel.sorted", name)
    restart_until(site, "sorter", "SELECT * FROM {} WHERE {} IS NOT NULL".format(*pause_column(site)))
    enqueue(site, "parcel.measured", "hangs")
    restart_until(site, "scale", "SELECT * FROM {shipping}outbox_worker WHERE CAST(hung_calls AS text) LIKE '%scale%'")


def configure_kafka(site, brokers):
    settings = {"brokers": [brokers], "topics": [{"name": "labels", "types": ["label.printed"], "partitions": 1}], "consume": {"colonies": ["printer"]}}
    site.variables["TRILHA_CONFIG"] = site.write("labels.yaml", json.dumps({"kafka": settings}))


def populate_first_start(site):
    register(site, "label.printed")
    site.run("outbox", "route", "label.printed", "labels", *SHIPPING)
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))  # it never listens
        configure_kafka(site, f"127.0.0.1:{closed.getsockname()[1]}")
        kill_when(site, "SELECT * FROM {core}kafka_first_start", *LABELS)
    del site.variables["TRILHA_CONFIG"]


def populate(site):
    for words in ((), ("--remove",)):
        site.run("outbox", "route", "parcel.returned", "courier", *SHIPPING, *words)
    populate_first_start(site)
    populate_crashes(site)


def use_crashes(site):
    table, column = pause_column(site)
    later = "now() + interval '1 hour'" if site.postgres else "(unixepoch() + 3600) * 1000000"
    site.execute(f"UPDATE {table} SET {column} = {later} WHERE {column} IS NOT NULL")  # the recorded pause has ended since
    findings = site.run("doctor", "--config", site.write("no-sources.yaml", "{}"), status=None).stdout
    assert all(identifier(name) in findings for name in SUSPECTS), findings
    site.execute(f"UPDATE {{shipping}}outbox_lane SET {'due_at = now()' if site.postgres else 'due_us = 0'} WHERE state <> 'X'")
    assert deliver(site, "sorter", "--stdout") == []
    site.run("outbox", "probe", "--destination", "sorter", *SHIPPING, role="operator")
    assert sorted(message["payload"]["name"] for _ in range(2) for message in deliver(site, "sorter", "--stdout")) == list(SUSPECTS)
    assert [message["payload"]["name"] for message in deliver(site, "scale", "--stdout")] == ["hangs"]


def use_first_start(site):
    """Without its recorded start, a new consumer would begin at the topic's end. The mock needs no Java under tools/test-ahead."""
    configure_kafka(site, f"{mock_broker.HOST}:{mock_broker.Broker().listen()}")
    site.run("kafka", "topics", "--create")
    enqueue(site, "label.printed", "before the second start")
    deliver(site, "labels", "--kafka")
    site.run(*LABELS, "--once")
    del site.variables["TRILHA_CONFIG"]
    assert "before the second start" in site.read("labels")


def use(site):
    """What a database of 0.6.0 must still do after the upgrade."""
    assert site.query("SELECT destination_name FROM {shipping}outbox_route_history WHERE type_pattern = 'parcel.returned'") == [{"destination_name": "courier"}]
    use_crashes(site)
    use_first_start(site)
