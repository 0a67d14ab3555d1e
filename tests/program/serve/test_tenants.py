# serve: one tenant's pause or failures show on that tenant alone, and a destination limits its requests in flight.
import json
import time
from typing import Any

from clinic import Clinic, everywhere, overview, press
from support import tap
from support.outboxes import Outbox
from support.receiver import Request
from support.server import KIND

BILLING = "/api/v1/outbox/billing"
LANES = "billing.outbox_lane" if KIND == "postgresql" else "billing_outbox_lane"


def answer(site: Clinic, statuses: dict[str, int]) -> None:
    """The receiver fails the lanes whose names begin with a key of `statuses`."""
    def respond(request: Request) -> int:
        lane = json.loads(request.body)["lane"]
        status = next((status for start, status in list(statuses.items()) if lane.startswith(start)), 204)
        if status == 204:
            site.receiver.got.append((request.path, lane, 1, None))
        return status

    site.receiver.respond, site.receiver.retry_after = respond, 250


def send(site: Clinic, tenant: str, *keys: object) -> list[str]:
    return [site.say(tenant, str(key), json.dumps({"lane": f"{tenant}-{key}", "n": 1})) for key in keys]


def rows(site: Clinic, *words: str) -> list[Any]:
    return [json.loads(line) for line in site.run("outbox", *words, "--json").out.splitlines()]


def gauge(instance: Any, name: str) -> Any:
    return instance.metric(f'trilha_outbox_{name}{{source="billing",destination="erp"}}')


def test_a_paused_tenant_waits_alone_and_is_audited() -> None:
    with Clinic() as site:
        site.configure(site.erp() + ", " + site.erp("b").replace("erp,", "crm,"), access=", tenant_claim: tenant")
        own, other, site.token = (site.issue("--tenant", name) for name in ("acme", "beta", "*"))
        instance = site.start()
        assert "check the spelling" in site.run("outbox", "pause", "--tenant", "acme", "-r", "moving").err
        held, = send(site, "acme", 1)
        send(site, "beta", 1)
        assert rows(site, "pause", "--tenant", "acme", "-r", "again") == [{"name": "acme", "paused": True, "changed": False, "known": True}]
        instance.until(lambda: [(lane["tenant_id"], lane["held"]) for lane in rows(site, "lanes")] == 2 * [("acme", "TENANT_PAUSED")])
        paused = everywhere(site, instance, "tenant_paused", "tenant_paused")["tenant_paused"]
        instance.until(lambda: gauge(instance, "lanes_held") == 1)
        assert list(site.receiver.lanes()) == ["beta-1"] and paused["level"] == "warning"
        assert "TENANT_PAUSED" in site.run("outbox", "show", held, "--json").out and "TENANT_PAUSED" in site.run("outbox", "status").out
        assert [row["paused"] for row in instance.get(BILLING + "/tenants").json()["linhas"]] == [True, True]
        assert [f["actions"] for f in overview(instance, token=own)["findings"]] == [[], []] and "acme" not in json.dumps(overview(instance, token=other))
        assert instance.call("POST", BILLING + "/tenants/resume", body={"tenant": "acme", "reason": "r"}, token=own).status == 403
        assert instance.call("POST", BILLING + "/tenants/pause", body={"tenant": "acme", "destination": "epr", "reason": "r"}).status == 404
        for words in (("--tenant", "", "-d", "erp"), ("--tenant", "beta", "-d", ""), ()):
            assert site.folder.run("outbox", "pause", "-r", "r", *words).status != 0, words

        press(instance, paused, "resume_tenant", tenant="acme", destination="erp", reason="moved")
        instance.until(lambda: [lane["destination"] for lane in rows(site, "lanes")] == ["crm"])
        assert site.follow(everywhere(site, instance, "tenant_paused")["tenant_paused"]).returncode == 0
        instance.until(lambda: len(site.receiver.got) == 4)
        trail = sorted((row["subject"], row["action"].split(".")[-1]) for row in instance.get(BILLING + "/operations").json()["linhas"])
        assert trail == [(f"{name} for tenant acme", action) for name in ("crm", "erp") for action in ("paused", "resumed")], trail


def test_one_tenants_outage_blames_nobody_else_while_the_others_are_quiet() -> None:
    with Clinic() as site:
        answer(site, {"acme": 503})
        site.configure(site.erp())
        instance = site.start()
        send(site, "beta", 1)
        instance.until(lambda: not rows(site, "lanes"))
        send(site, "acme", *range(20))
        everywhere(site, instance, "tenant_failing")
        instance.until(lambda: (gauge(instance, "tenants_failing"), gauge(instance, "breaker_open")) == (1, 0))
        found, = site.doctor()
        assert (found["level"], found["headline"], found["count"]) == ("problem", "tenant acme keeps failing at erp (503)", 20), found
        assert "`invoice.issued`" in found["text"] and "next try" in found["text"] and found["next_at"], found
        assert [row["tenant_id"] for row in instance.get(BILLING + "/breakers").json()["tenants"]] == ["acme"]
        instance.until(lambda: instance.get(BILLING + "/tenants").json()["linhas"][0]["failing"] == 20)
        instance.stop()
        send(site, "beta", 2)
        assert {(lane["tenant_id"], lane["held"]) for lane in rows(site, "lanes")} == {("acme", "BREAKER_OPEN"), ("beta", None)}
        breaker, = rows(site, "breakers")
        assert breaker["only_tenant"] == breaker["tenants"][0]["tenant_id"] == "acme" and "acme" in site.run("outbox", "breakers").out
        site.ask(f"DELETE FROM {LANES} WHERE tenant_id = 'acme'")
        assert rows(site, "breakers")[0]["tenants"] == [] and [f["kind"] for f in site.doctor()] == ["no_worker"]


def test_with_one_tenant_the_destination_shows_its_hold() -> None:
    with Clinic() as site:
        statuses = {"acme": 429}
        answer(site, statuses)
        site.configure(site.erp())
        instance = site.start()
        send(site, "acme", 1, 2)
        everywhere(site, instance, "breaker_open")
        breaker, = rows(site, "breakers")
        assert breaker["state"] == "open" and breaker["probe_at"] == breaker["retry_at"] is not None, breaker
        assert "Only tenant acme is affected. At least 2 messages wait until erp works again" in site.doctor()[0]["text"], breaker
        statuses["acme"] = 410
        site.run("outbox", "probe", "-d", "erp")
        assert everywhere(site, instance, "lanes_held")["lanes_held"]["code"] == "ENDPOINT_GONE"
        statuses.clear()
        everywhere(site, instance)


def test_a_message_that_keeps_failing_becomes_a_problem() -> None:
    with Clinic() as site:
        site.configure(site.erp())
        site.start().stop()
        send(site, "acme", "bad")
        site.run("worker", "run", "--source", "billing", "-d", "erp", "--once", "--exec", "false")
        assert [f["kind"] for f in site.doctor()] == ["no_worker"]
        Outbox.pretend_worker(site)
        assert {f["kind"]: f for f in site.doctor()}["lanes_failing"]["level"] == "warning"
        site.ask(f"UPDATE {LANES} SET " + ("failing_since = failing_since - interval '4 min'" if KIND == "postgresql" else
                                           "failing_since_us = failing_since_us - 240000000"))
        found = {f["kind"]: f for f in site.doctor()}["lanes_failing"]
        assert (found["level"], found["headline"]) == ("problem", "1 message keeps failing at erp (COMMAND_FAILED)") and found["next_at"], found
        instance = site.start("--only", "api")
        instance.until(lambda: (gauge(instance, "failing_age_seconds") or 0) >= 240)


def test_two_instances_share_a_limit_in_flight_and_add_up_their_default_quotas() -> None:
    with Clinic() as site:
        site.configure(site.erp().replace("erp,", "erp, max_in_flight: 3,"), source=", timeout_ms: 100000, lease_ms: 200000")
        instance, _ = site.start(), site.start()
        site.receiver.gate.clear()
        for tenant in "abcd":
            send(site, tenant, 1, 2, 3)
        instance.until(lambda: len(site.receiver.got) >= 3 and gauge(instance, "tenant_quota") == 16)
        time.sleep(1.5)  # a scan of each worker
        assert len(site.receiver.got) == 3
        site.receiver.gate.set()
        instance.until(lambda: len(site.receiver.got) == 12)


def test_of_ten_thousand_failing_tenants_ten_are_named_within_the_time_limit_of_a_check() -> None:
    with Clinic() as site:
        site.configure(site.erp())
        site.start().stop()
        Outbox.say_for_many(site, 10000)
        now, never = ("now()", "NULL::timestamptz") if KIND == "postgresql" else ("1", "NULL")
        site.ask(f"INSERT INTO {{p}}outbox_tenant_breaker "
                 f"SELECT destination, tenant_id, {now}, 'held', {now}, 5, 1, {now}, {now}, {never}, {now}, {never}, {now}, 'X' FROM {LANES}")
        Outbox.pretend_worker(site)
        found = site.doctor()
        assert [f["kind"] for f in found] == 11 * ["tenant_failing"] and found[0]["headline"] == "9990 more tenants keep failing at erp", found
        instance = site.start("--only", "api")
        instance.until(lambda: gauge(instance, "tenants_failing") == 10000)


def test_a_worker_with_a_limit_of_one_never_overlaps_its_sends() -> None:
    with Clinic() as site:
        site.configure(site.erp())
        site.start().stop()
        send(site, "acme", *range(6))
        site.run("worker", "run", "--source", "billing", "-d", "erp", "--once", "--max-in-flight", "1",
                 "--exec", "sh", "-c", "mkdir busy && sleep 0.1 && rmdir busy")
        assert not rows(site, "lanes")


if __name__ == "__main__":
    tap.run(globals())
