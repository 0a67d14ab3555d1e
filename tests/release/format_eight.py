# release: the data that 0.8.0 added: a backfill, a pause for every destination, a retry window, refusals, crash suspects, rewinds and stopped partitions.
"""populate() follows format_seven.populate(). It made the fixtures with 0.8.0.

Two kinds of data have databases of their own: copies.py writes what a copy holds, and handlers.py what applications declare."""
import json
import shutil

from kafka import mock_broker
from release import scenario
from release.deployment import records
from release.format_four import post
from release.format_six import CRASHES_MAX
from release.format_three import SHIPPING, consumer, deliver, enqueue, enqueue_sql, event, kill_when, register
from release.format_two import WHY
from release.scenario import identifier
from support import wait_until
from support.receiver import Receiver

STACKED = [f"stacked {number}" for number in range(150)]  # more than a backfill's first step reads
# The message crashes the process twice, and is then too slow to run alone.
SUSPECT = """const fs = require('node:fs');
const lifter = () => {
  fs.appendFileSync('lifts', 'x');
  return fs.statSync('lifts').size > 2 ? new Promise((resolve) => setTimeout(resolve, 600_000)) : process.kill(process.pid, 'SIGKILL');
};
require(process.argv[1]).openBus({ store: process.env.TRILHA_STORE, eventLog: false })
  .then((bus) => bus.startRelay({ schema: 'shipping', handlers: { lifter } }))"""
STOPS = {"regrouped": "KAFKA_OFFSET_GONE", "recreated": "KAFKA_TOPIC_REPLACED"}


def route(site, kind, destination, *words, **more):
    return site.run("outbox", "route", kind, destination, *SHIPPING, *words, **more)


def names(messages):
    return [message["payload"]["name"] for message in messages]


def populate_refusal(site):
    route(site, "parcel.priced", "cashier")
    enqueue(site, "parcel.priced", "refused")
    with Receiver(status=422) as receiver:
        post(site, "cashier", receiver.server_port)
    site.run("outbox", "correct", identifier("refused"), site.write("priced.json", '{"name": "accepted"}'), *SHIPPING, *WHY)
    assert site.query("SELECT * FROM {shipping}outbox_revision WHERE refused_by <> 0")


def populate_suspect(site):
    route(site, "parcel.lifted", "lifter")
    enqueue(site, "parcel.lifted", "too slow to run alone")
    accompanied = ("SELECT * FROM {shipping}outbox_lane JOIN {shipping}outbox_destination USING (destination) "
                   "WHERE name = 'lifter' AND accompanied_sequence IS NOT NULL")
    for _ in range(CRASHES_MAX):
        process = site.start("lifting", "-e", SUSPECT, str(site.package), program=shutil.which("node"))
        wait_until(lambda process=process: site.query(accompanied) or process.poll() is not None, "the suspect is accompanied", pause_s=0.25)
        process.kill()
        assert process.wait() < 0, site.read("lifting.err")
        if site.query(accompanied):
            return
    raise AssertionError("the suspect was never accompanied")


def populate_consumers(site):
    register(site, "parcel.counted")
    scenario.publish(site, event("parcel.counted", "counted"))
    fails = ("--each", "--shell", "echo 'no scale' >&2; exit 1")
    site.run(*consumer("rewound", "parcel.counted"), "--once", *fails)
    site.json("dlq", "dismiss", "--colony", "rewound", "--yes", *WHY)
    site.run("consumers", "move", "--colony", "rewound", "--type", "parcel.counted", "--after", "start", *WHY)
    assert site.query("SELECT * FROM {core}dead_letter_rewind")
    kill_when(site, "SELECT * FROM {core}consumer_lease WHERE colonia = 'retrying' AND retry_error IS NOT NULL",
              *consumer("retrying", "parcel.counted"), "--retry-attempts", "10", "--retry-delay-ms", "30000", *fails)


def configure_kafka(site, port, **more):
    settings = {"brokers": [f"{mock_broker.HOST}:{port}"], "topics": [{"name": "pallets", "types": ["pallet.built"], "partitions": 1}],
                "consume": {"colonies": list(STOPS), **more}}
    site.variables["TRILHA_CONFIG"] = site.write("pallets.yaml", json.dumps({"kafka": settings}))


def send_to_new_topic(site, name):
    port = mock_broker.Broker().listen()
    configure_kafka(site, port)
    site.run("kafka", "topics", "--create")
    enqueue(site, "pallet.built", name)
    deliver(site, "pallets", "--kafka")
    return port


def read_pallets(site, colony, status=0):
    return site.run(*consumer(colony, "pallet.built"), "--once", "--each", "--shell", "cat >>pallets", status=status)


def stops(site):
    return {row["colonia"]: row["problem"] for row in site.json("consumers", "list", role="operator") if row["colonia"] in STOPS}


def populate_stops(site):
    register(site, "pallet.built")
    route(site, "pallet.built", "pallets")
    port = send_to_new_topic(site, "in the first topic")
    for colony in STOPS:
        read_pallets(site, colony)
    configure_kafka(site, port, group_prefix="renamed")
    read_pallets(site, "regrouped", status=1)
    send_to_new_topic(site, "in the second topic")
    read_pallets(site, "recreated", status=1)
    del site.variables["TRILHA_CONFIG"]
    (site.path / "pallets").unlink()
    assert stops(site) == STOPS, stops(site)


def populate_backfill(site):
    """It comes last, because any worker would finish it."""
    route(site, "parcel.stacked", "stacker")
    site.execute(";".join(enqueue_sql(site, "parcel.stacked", name, aggregate_key=f"stack {number % 3}") for number, name in enumerate(STACKED)),
                 role="producer")
    assert len(deliver(site, "stacker", "--stdout")) == len(STACKED)
    site.variables["TRILHA_FAULT"] = "outbox.backfill.stepped=kill:2"
    route(site, "parcel.stacked", "index", "--from", "start", status=-9)
    del site.variables["TRILHA_FAULT"]
    backfill, = site.query("SELECT state, added FROM {shipping}outbox_backfill")
    assert backfill["state"] == "reading" and 0 < backfill["added"] < len(STACKED), backfill


def populate(site):
    populate_refusal(site)
    populate_suspect(site)
    populate_consumers(site)
    populate_stops(site)
    site.json("outbox", "pause", "--tenant", "frozen", *SHIPPING, *WHY)
    assert site.query("SELECT retry_ms FROM {shipping}outbox_retention") == [{"retry_ms": 0}]  # from the purge of format_three
    populate_backfill(site)


def use_backfill(site):
    sent = names(deliver(site, "index", "--stdout"))
    assert sorted(sent, key=lambda name: STACKED.index(name) % 3) == STACKED[0::3] + STACKED[1::3] + STACKED[2::3], sent
    assert deliver(site, "stacker", "--stdout") == []


def use_pause(site):
    """A destination that is added later inherits it."""
    route(site, "parcel.thawed", "freezer")
    enqueue(site, "parcel.thawed", "thawed", tenant_id="frozen")
    assert deliver(site, "freezer", "--stdout") == []
    site.run("outbox", "resume", "--tenant", "frozen", *SHIPPING, *WHY, role="operator")
    assert names(deliver(site, "freezer", "--stdout")) == ["thawed"]


def use_retry_window(site):
    """In the default window, a message of today could be sent again."""
    enqueue(site, "parcel.stacked", "of today")
    assert names(deliver(site, "stacker", "--stdout")) == ["of today"]
    refusal = site.run("outbox", "resend", identifier("of today"), "--destination", "stacker", *SHIPPING, "--yes", *WHY, role="operator", status=1)
    assert "MESSAGE_TOO_OLD" in refusal.stderr, refusal.stderr


def use_refusal(site):
    with Receiver() as receiver:
        post(site, "cashier", receiver.server_port)
    assert [request.headers["webhook-id"] for request in receiver.requests] == [identifier("refused") + "_r2"], receiver.requests


def use_suspect(site):
    site.execute(f"UPDATE {{shipping}}outbox_lane SET {'due_at = now()' if site.postgres else 'due_us = 0'} WHERE accompanied_sequence IS NOT NULL AND "
                 "destination = (SELECT destination FROM {shipping}outbox_destination WHERE name = 'lifter')")
    assert names(deliver(site, "lifter", "--stdout")) == ["too slow to run alone"]


def use_consumers(site):
    for colony in ("rewound", "retrying"):
        site.run(*consumer(colony, "parcel.counted"), "--once", "--each", "--shell", f"cat >>{colony}", role="writer")
        assert names(records(site.read(colony))) == ["counted"], colony


def use_stops(site):
    assert stops(site) == STOPS, stops(site)
    send_to_new_topic(site, "after the upgrade")
    site.run("consumers", "move", "--colony", "recreated", "--type", "kafka:pallets/0", "--after", "start", *WHY, role="operator")
    read_pallets(site, "recreated")
    del site.variables["TRILHA_CONFIG"]
    assert names(records(site.read("pallets"))) == ["after the upgrade"]


def use(site):
    """What a database of 0.8.0 must still do after the upgrade. It comes before any other worker of its outbox."""
    use_backfill(site)
    use_pause(site)
    use_retry_window(site)
    use_refusal(site)
    use_suspect(site)
    use_consumers(site)
    use_stops(site)
