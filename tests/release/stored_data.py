# release: writes every kind of stored data, and checks that a program can go on with it.
import json

from release import format_eight, format_five, format_four, format_seven, format_six, format_three, format_two, kafka_data, scenario
from release.deployment import OUTBOX, Server, number, records
from release.scenario import CONSUME, identifier, worker_for

# The checks of the data that each release added, after those of 0.1.0. The last one erases and archives everything.
CHECKS = (("0.8.0", format_eight.use), ("0.3.0", format_three.use), ("0.3.0", kafka_data.use), ("0.4.0", format_four.use), ("0.4.0", kafka_data.use_moves),
          ("0.5.0", format_five.use), ("0.6.0", format_six.use), ("0.7.0", format_seven.use), ("0.2.0", format_two.use))


def populate(site):
    format_three.expire_ids(site)
    for part in (scenario, format_two, format_three, kafka_data, format_four, format_five, format_six, format_seven, format_eight):
        part.populate(site)


def statuses(site):
    rows = site.query("SELECT message_id, status FROM {p}producer_outbox", role="operator")
    by_id = {row["message_id"]: row["status"] for row in rows}
    return {name: by_id[identifier(name)] for name in (*scenario.KEYS, "behind")}


def use_log(site):
    old = records(site.run("events", "replay", "--type", "order.placed", role="reader").stdout)
    assert [event["payload"]["order"] for event in old] == ["first", "fails", "recovers", "hopeless", "last", "unread"], old
    again, _ = scenario.publish(site, scenario.order("fails"), scenario.order("new"))
    assert again["duplicate"], again
    new, = records(site.run("events", "replay", "--type", "order.placed", "--after", old[-1]["sequence_number"], role="reader").stdout)
    assert new["payload"] == {**old[0]["payload"], "order": "new"} and scenario.CUSTOMER not in json.dumps(new, ensure_ascii=False), (old[0], new)
    deprecated, = scenario.publish(site, {**scenario.order("old version"), "versao_schema": "1.0.0"}, status=1)
    assert deprecated["code"] == "EVENT_TYPE_DEPRECATED", deprecated

    letters = site.json("dlq", "list", "--colony", "D-4", role="operator")
    assert [letter["status"] for letter in letters] == ["pendente", "resolved", "failed_permanent"], letters
    site.run(*CONSUME, "--once", "--each", "--shell", "cat >>handled", role="writer")
    assert [event["payload"]["order"] for event in records(site.read("handled"))] == ["unread", "new"]
    site.run("dlq", "retry", str(letters[2]["id"]), "--reason", "after the upgrade", role="operator")
    site.run("dlq", "reprocess", "--colony", "D-4", "--each", "--shell", "cat >/dev/null", role="writer")
    assert [letter["status"] for letter in site.json("dlq", "list", "--colony", "D-4", role="operator")] == ["resolved"] * 3
    assert "after the upgrade" in site.run("audit", "list", "--json", role="operator").stdout


def use_outbox(site):
    scenario.make_lanes_due(site, "state = 'L'", year=2200)  # the fixture's lease has run out since it was recorded
    assert statuses(site) == {"dispatched": "Dispatched", "dead": "DeadLettered", "behind": "Pending", "failed": "Failed", "discarded": "Discarded",
                              "corrected": "Pending", "retried": "Pending", "leased": "Dispatching", "pending": "Pending"}, statuses(site)
    scenario.enqueue(site, ("dispatched", "next"))
    scenario.operate(site, "retry", "dead", "--destination", "erp", "--reason", "after the upgrade", "--allow-old")  # the fixtures grow older
    sent = []
    for _ in range(2):  # taking over the lease counts as a failed attempt, which may be followed by a backoff
        scenario.make_lanes_due(site)
        sent += records(site.run(*worker_for(site, "erp"), "--once", "--stdout", role="relay").stdout)
    names = [message["payload"]["name"] for message in sent]
    assert sorted(names) == sorted(["dead", "behind", "failed", "corrected", "retried", "leased", "pending", "next"]), names
    by_name = dict(zip(names, sent, strict=True))
    assert names.index("dead") < names.index("behind") and all(message["message_id"] == identifier(name) for name, message in by_name.items())
    assert (by_name["next"]["aggregate_sequence"], by_name["next"]["previous_sequence"]) == ("2", "1")
    assert (by_name["corrected"]["payload"]["text"], by_name["pending"]["payload"]["text"]) == ("fixed", "ação")
    assert set(statuses(site).values()) == {"Dispatched", "Discarded"}

    assert site.run(*worker_for(site, "archive"), "--once", "--stdout", role="relay").stdout == ""
    site.run("outbox", "take", "note.*", "--reason", "the old relay is off", *OUTBOX)
    scenario.make_lanes_due(site)
    assert [message["payload"] for message in records(site.run(*worker_for(site, "archive"), "--once", "--stdout", role="relay").stdout)] == [{"name": "held"}]
    assert [scenario.accept(site, "once"), scenario.accept(site, "once", digest="b"), scenario.accept(site, "fresh")] == ["duplicate", "conflict", "new"]


def use_api(site):
    server = Server(site)
    for path, expected in (("/api/events", identifier("first")), ("/api/v1/outbox/billing/inbox/conflicts", identifier("twice")),
                           ("/api/v1/outbox/billing/status", "erp"), ("/api/v1/outbox/billing/lanes", "[]"), ("/api/v1/outbox/billing/workers", "{"),
                           (f"/api/v1/outbox/billing/messages/{identifier('dispatched')}/receipts", "erp-17")):
        status, text = server.call("GET", path)
        assert status == 200 and expected in text, (path, status, text)


def use(site, release, application):
    """Goes on with the data that populate() wrote in that release. `application` is application.c, on the library of the site's program."""
    use_log(site)
    use_outbox(site)
    use_api(site)
    assert site.run(program=application, stdin="a\nb\n").stdout == "a ok\nb ok\n"
    assert site.query("SELECT count(*) AS n FROM {core}event_log WHERE origem = 'application'") == [{"n": 6}]
    for since, check in CHECKS:
        if number(since) <= number(release):
            check(site)
    assert site.json("consumers", "retire", "D-4", "--reason", "after the upgrade", "--yes", role="operator")[0]["cursors"] > 0
