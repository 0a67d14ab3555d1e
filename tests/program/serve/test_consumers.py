# serve: the service's consumers in a rolling deploy, many at once, and while they retry.
import json

from support import tap
from support.service import Site


def consumer(colony, *types, more=""):
    return f"{{colony: {colony}, types: [{', '.join(types)}], each: true, command: [sh, -c, 'test ! -e down && cat >>handled'], lease_ms: 3000{more}}}"


def publish(site, tipo):
    site.run("publish", "--type", tipo, "--origin", "shop", stdin=json.dumps({"n": 1}))


def test_a_ready_standby_has_its_cursors_and_ten_new_consumers_start_at_once():
    with Site() as site:
        site.configure(consumers=consumer("billing", "order.placed"))
        old = site.start()
        for name in ("order.placed", "order.billed"):
            site.register_type(name)
        old.until(lambda: '"state":"live"' in site.run("consumers", "list", "--json").out)
        site.configure(consumers=", ".join([consumer("billing", "order.placed", "order.billed"), *(consumer(f"c{n}", "order.placed") for n in range(10))]))
        new = site.start()
        assert len(site.run("consumers", "list", "--json").out.splitlines()) == 12
        publish(site, "order.billed")
        old.stop()
        new.until(lambda: [event["tipo"] for event in site.lines("handled")] == ["order.billed"])
        assert not new.log("consumer.retrying")


def test_require_full_and_name_apply_to_their_own_consumer():
    with Site() as site:
        site.configure(consumers=consumer("billing", "order.placed", more=", group: a, require_full: true, name: strict") + ", "
                       + consumer("billing", "order.billed", more=", group: b"))
        instance = site.start()
        for tipo in ("order.placed", "order.billed"):
            site.register_type(tipo)
            site.run("publish", "--type", tipo, "--origin", "shop", stdin=json.dumps({"n": 1, "redacted": 1}))
        instance.until(lambda: site.lines("handled") and site.run("dlq", "list", "--json").out)
        [dead] = site.run("dlq", "list", "--json").out.splitlines()
        assert "PAYLOAD_NOT_FULL" in dead and json.loads(dead)["handler_nome"] == "strict", dead
        assert [event["tipo"] for event in site.lines("handled")] == ["order.billed"]


def test_a_consumer_that_retries_shows_in_the_metrics():
    with Site() as site:
        site.configure(consumers=consumer("billing", "order.placed", more=", retry_delay_ms: 50"))
        refused = site.folder.run("config", "check")
        assert refused.status != 0 and "retry_attempts" in refused.out + refused.err, refused
        site.configure(consumers=consumer("billing", "order.placed", more=", retry_attempts: 100000, retry_delay_ms: 50, retry_max_delay_ms: 50"))
        site.folder.write("down", "")
        instance = site.start()
        site.register_type("order.placed")
        publish(site, "order.placed")
        gauge = 'trilha_consumer_retry_failures{colonia="billing",grupo="",tipo="order.placed"} '
        instance.until(lambda: instance.status("/metrics").body.decode().partition(gauge)[2][:1] not in ("", "0"))
        (site.folder.path / "down").unlink()
        instance.until(lambda: len(site.lines("handled")) == 1)
        assert site.run("dlq", "list", "--json").out == ""


def test_a_consumer_runs_several_programs_at_once():
    with Site() as site:
        for more, cause in ((", window: 100", "set concurrency"), (", concurrency: 0", "concurrency"), (", concurrency: 8, batch: 2", "remove batch"),
                            (", concurrency: 8, window: 4", "at least"), (", concurrency: 8, order_by: n", "JSON Pointer")):
            site.configure(consumers=consumer("billing", "order.placed", more=more))
            refused = site.folder.run("config", "check")
            assert refused.status != 0 and cause in refused.out + refused.err, refused
        meet = "touch met$$; until [ $(ls met* | wc -l) -ge 3 ]; do sleep 0.05; done; cat >>handled"
        site.configure(consumers=f"{{colony: billing, types: [order.placed], each: true, command: [sh, -c, '{meet}'], concurrency: 3, order_by: none}}")
        instance = site.start()
        site.register_type("order.placed")
        for _ in range(3):
            publish(site, "order.placed")
        instance.until(lambda: len(site.lines("handled")) == 3)
        assert site.run("dlq", "list", "--json").out == ""


tap.run(globals())
