# release: a consumer of a release holds the lease, and its successor of this version adds a type.
import json
import signal

from release import scenario
from release.deployment import TIMEOUT_S, Deployment, records
from support import wait_until

# The lease must outlast a stall on a busy machine: if it expires, the successor rightly repeats an event.
HANDLER = ("--lease", "20", "--each", "--shell", "cat >>handled")


def roll(store, program, previous):
    with Deployment(store, program) as site:
        site.run("init", program=previous)
        site.grant_log_roles()
        for tipo in ("order.placed", "order.billed"):
            site.write("type.json", json.dumps({**scenario.order_type("1.0.0"), "tipo": tipo, "schema": {"type": "object", "x-redacao": "manter"}}))
            site.run("registry", "apply", "type.json", program=previous)

        def publish(tipo):
            site.run("publish", "--type", tipo, "--origin", "shop", stdin="{}", role="writer", program=site.program)

        def handled():
            return [event["tipo"] for event in records(site.read("handled"))]

        def await_events(*types):
            try:
                wait_until(lambda: handled() == list(types), f"{types} are handled")
            except AssertionError as error:
                raise AssertionError(f"old: {site.read('old.err')}\nnew: {site.read('new.err')}\n{error}; {store} handled {handled()}") from None

        old = site.start("old", *scenario.CONSUME, *HANDLER, role="writer", program=previous)
        wait_until(lambda: '"live"' in site.run("consumers", "list", "--json", program=previous).stdout, "the release holds the lease")
        site.run("init")
        site.start("new", *scenario.CONSUME, "--type", "order.billed", *HANDLER, role="writer")
        wait_until(lambda: "consumer.standing_by" in site.read("new.err"), "the successor stands by")
        publish("order.billed")
        publish("order.placed")
        await_events("order.placed")
        old.send_signal(signal.SIGTERM)
        assert old.wait(TIMEOUT_S) == 0, site.read("old.err")
        await_events("order.placed", "order.billed")
