# release: what Kafka's forwarder and consumers keep in the store. Only the recording starts a broker.
import contextlib
import subprocess

from deployment import ROOT, records
from format_three import STALLS, consumer, deliver, enqueue, kill_when, register
from format_two import WHY

SETTINGS = """kafka:
  brokers: ["{brokers}"]
  topics: [{{name: orders, types: ["order.*"], partitions: 1}}, {{name: parcels, types: [parcel.shipped], partitions: 1}}]
  forward: {{types: [order.placed], from: start}}
  consume: {{colonies: [remote, tracking]}}
"""


@contextlib.contextmanager
def broker(folder):
    """Yields the address of a private broker."""
    tool = ROOT / "tools/private-kafka"
    try:
        yield subprocess.run([tool, "start", folder], stdout=subprocess.PIPE, text=True, check=True).stdout.strip()
    finally:
        subprocess.run([tool, "stop", folder], check=True)


def populate(site):
    """Follows format_three.populate()."""
    with broker(site.path / "kafka") as brokers:
        site.variables["TRILHA_CONFIG"] = site.write("kafka.yaml", SETTINGS.format(brokers=brokers))
        site.run("kafka", "topics", "--create")
        # As in 0.2.0: the forwarder's cursor, a consumer's position and the ids that it has seen.
        site.run("kafka", "forward", "--once")
        site.run(*consumer("remote", "order.placed"), "--once", "--each", "--shell", "cat >/dev/null")

        def send(name, **more):
            enqueue(site, "parcel.shipped", name, **more)
            deliver(site, "kafka", "--kafka")

        tracking = consumer("tracking", "parcel.shipped")
        register(site, "parcel.shipped")
        send("good parcel")
        send("failing parcel")
        send("invalid parcel", payload={"name": 1})
        send("unregistered", version="2.0.0")
        send("behind the unregistered", aggregate_key="unregistered")
        site.run(*tracking, "--once", "--each", "--shell", "grep -q good")
        send("slow parcel")
        send("quick parcel")
        kill_when(site, "SELECT * FROM {core}kafka_window WHERE record_offset = 6", *tracking, *STALLS)
        site.run("kafka", "lag")


def use(site):
    """What the data of 0.3.0 must show and allow after the upgrade, without a broker."""
    position, = site.json("consumers", "list", "--colony", "tracking", role="operator")
    expected = {"tipo": "kafka:parcels/0", "last_sequence": "5", "lag_events": 2, "waiting_records": 2, "waiting_for": "parcel.shipped@2.0.0", "problem": None}
    assert expected.items() <= position.items(), position

    def waiting():
        """Whether the invalid record at offset 2 is listed depends on the age of the recording."""
        return {int(row["offset"]) for row in site.json("kafka", "set-aside", role="operator")} - {2}

    assert waiting() == {3, 4}
    site.run("kafka", "set-aside", "--discard", "--colony", "tracking", "--topic", "parcels", "--partition", "0", "--offset", "3", *WHY, role="operator")
    assert waiting() == {4}
    site.run("dlq", "reprocess", "--colony", "tracking", "--each", "--shell", "cat >>parcels", role="writer")
    assert [row["payload"] for row in records(site.read("parcels"))] == [{"name": "failing parcel"}]
