# release: the data that 0.7.0 added: the causes of failures, erasures of mentions, handlers' places, and the times of Kafka's anchors.
"""populate() follows format_six.populate(). It made the fixtures with 0.7.0."""
import shutil

from release import scenario
from release.format_three import SHIPPING, deliver, enqueue, event, register
from release.format_two import WHY
from release.scenario import identifier
from support import wait_until

BUGS = {"RangeError": "too heavy", "TypeError": "no address"}
# Only the handlers of an application report a cause.
APPLICATION = """const check = (name) => { throw new (name === 'too heavy' ? RangeError : TypeError)(name); };
require(process.argv[2]).openBus({ store: process.env.TRILHA_STORE }).then(async (bus) => {
  await bus.startRelay({ schema: 'shipping', maxAttempts: 1, handlers: { inspector: (message) => check(message.payload.name) } });
  await bus.consume({ colonia: 'inspection', tipos: ['parcel.inspected'], from: 'start', handler: (event) => check(event.payload.name) });
});"""
PERSON = "c-1717"
PLACE = {"module": "depot", "message_type": "parcel.inspected", "handler": "Depot.Inspect", "destination": "inspector", "moving_from": "sorter"}


def populate_causes(site):
    register(site, "parcel.inspected")
    site.run("outbox", "route", "parcel.inspected", "inspector", *SHIPPING)
    for name in BUGS.values():
        enqueue(site, "parcel.inspected", name)
        scenario.publish(site, event("parcel.inspected", f"{name} in the log") | {"payload": {"name": name}})
    process = site.start("inspecting", site.write("inspect.js", APPLICATION), str(site.package), program=shutil.which("node"))
    queries = ["SELECT * FROM {shipping}outbox_attempt WHERE cause IS NOT NULL", "SELECT * FROM {core}dead_letter_cause"]
    wait_until(lambda: process.poll() is not None or all(len(rows) == len(BUGS) for rows in site.queries(queries)), "every failure has its cause",
               pause_s=0.2)
    assert process.poll() is None, site.read("inspecting.err")
    process.kill()
    process.wait()
    site.execute(f"UPDATE {{core}}consumer_lease SET {'expires_at = now()' if site.postgres else 'boot_us = 0'} WHERE colonia = 'inspection'")


def populate_mention(site):
    site.run("outbox", "route", "parcel.noted", "notebook", *SHIPPING)
    enqueue(site, "parcel.noted", "mentions a customer", {"name": "mentions a customer", "customer": PERSON})
    site.json("subject", "erase", PERSON, "--tenant", "acme", "--kind", "customer", "--mentions", "--force", "--yes", *WHY)


def populate(site):
    populate_causes(site)
    populate_mention(site)
    site.execute(f"INSERT INTO {{shipping}}outbox_handler_place ({', '.join(PLACE)}) VALUES ({', '.join(map(repr, PLACE.values()))})")


def causes(groups):
    found = {group["error_class"]: group for group in groups if "error_class" in group}
    assert found.keys() == BUGS.keys() and all("inspect.js:1" in group["error_location"] for group in found.values()), groups
    return {name: group["cause"] for name, group in found.items()}


def use_causes(site):
    in_outbox = causes(site.json("outbox", "lanes", *SHIPPING, "--by-cause", role="operator"))
    assert causes(site.json("dlq", "list", "--colony", "inspection", "--by-cause", role="operator")) == in_outbox
    site.run("retry", *SHIPPING, "--destination", "inspector", "--cause", in_outbox["RangeError"], "--allow-old", "--yes", *WHY, role="operator")
    assert [message["message_id"] for message in deliver(site, "inspector", "--stdout")] == [identifier("too heavy")]


def use_mention(site):
    emptied, = deliver(site, "notebook", "--stdout")
    assert list(emptied["payload"]) == ["trilha_apagado"], emptied
    stored = sorted(site.query("SELECT * FROM {core}erased_mention"), key=str)
    site.execute("DELETE FROM {core}erased_mention")  # as in a backup from before the erasure
    site.run("subject", "reapply")
    assert stored and sorted(site.query("SELECT * FROM {core}erased_mention"), key=str) == stored


def assert_places_are_migrated(site):
    assert site.query("SELECT name, inbox FROM {shipping}outbox_known_handler WHERE is_latest") == [{"name": "sorter", "inbox": "depot"}]


def use(site):
    """What a database of 0.7.0 must still do after the upgrade."""
    use_causes(site)
    use_mention(site)
    assert site.query(f"SELECT {', '.join(PLACE)} FROM {{shipping}}outbox_handler_place") == [PLACE]
