# view: the CLI and the HTTP API show the same records, and neither loses what release 0.8.0 showed.
"""released.json holds the output of 0.8.0 for the scenario below. To cover one more released record, add it to the scenario and run
this file on a 0.8.0 program: TRILHA_RECORD_RELEASE=1 tools/test-python tests/api/view/test_records.py PROGRAM"""
import functools
import json
import os
import pathlib
import pwd
import re

from support import tap
from support.outboxes import Outbox
from support.server import Server
from support.stores import CORRELATION, order, parsed

RELEASED = pathlib.Path(__file__).with_name("released.json")
BASE = "/api/v1/outbox/billing"
SECRET = "only-in-the-payload"
FUTURE = "2999-01-01T00:00:00Z"
AT_US = 1767225600000000
VARYING = ("lag_seconds", "text", "because", "place")  # a duration, two explanations and a cursor: only their type is recorded


class Scenario:
    """Asks both front ends the same questions. records[name] is {"cli": rows, "http": rows}."""

    def __init__(self, server):
        self.server, self.records = server, {}
        self.outbox = Outbox(server, more=", destinations: [erp, crm]")
        self.token = server.issue("--subject", "ana", "--role", "admin")
        self.where = ("--store", self.outbox.url, "--schema", "billing")

    def cli(self, *words, statuses=(0,), **more):
        outcome = self.server.store.run(*words, "--json", **more)
        assert outcome.status in statuses, (words, outcome)
        return parsed(outcome.out)

    def http(self, path, body=None, status=200):
        answer = self.server.call("GET" if body is None else "POST", path, body=body, token=self.token)
        assert answer.status == status, (path, answer)
        return answer.json()

    def add(self, name, cli, http):
        assert cli and http, f"the scenario has no {name}"
        self.records[name] = {"cli": cli, "http": http}

    def add_list(self, name, words, path, **more):
        self.add(name, self.cli(*words, **more), self.http(path)["linhas"])

    def event_log(self):
        store = self.server.store
        assert store.ndjson([order(1, correlacao_id=CORRELATION)]).status == 0
        store.run("consume", "--colony", "D-4", "--type", "pedido.criado", "--from", "start", "--once", "--each", "--shell", "echo no stock >&2; exit 1")
        self.add("event page", self.cli("events", "list"), [self.http("/api/events")])
        self.add_list("type", ("registry", "show", "pedido.criado"), "/api/v1/event-types?tipo=pedido.criado")
        self.add_list("type list", ("registry", "list"), "/api/v1/event-types")
        self.add("explanation", self.cli("registry", "explain", "pedido.criado"),
                 [row["explanation"] for row in self.http("/api/v1/event-types?tipo=pedido.criado")["linhas"]])
        self.add_list("consumer", ("consumers", "list"), "/api/v1/consumers")
        self.add_list("dead letter list", ("dlq", "list"), "/api/v1/dead-letters")
        self.add("dead letter", self.cli("dlq", "show", "1"), [self.http("/api/v1/dead-letters/1")])
        self.add("dead letter stats", self.cli("dlq", "stats"), [self.http("/api/v1/dead-letter-stats")])
        self.add("reprocessed", self.cli("dlq", "reprocess", "--colony", "D-4", statuses=(1,)),
                 [self.http("/api/events/dlq/reprocessar", {"colonia": "D-4"})])
        action = "trilha.event-type.registered"
        self.add_list("audit record", ("audit", "list", "--action", action), "/api/v1/audit-logs?action=" + action)
        codes = self.cli("errors", "list"), self.http("/api/v1/error-codes")["linhas"]
        self.add("error code", *([row for row in rows if row["code"] in ("_NOT_FOUND", "*", "PLACE_INVALID", "RECONCILIATION_MISSING")] for rows in codes))

    def sources_and_inbox(self):
        self.add_list("source", ("source", "list", "--config", "trilha.yaml"), "/api/v1/outbox/sources")
        self.add_list("check", ("source", "check", "--config", "trilha.yaml"), BASE + "/check", statuses=(1,))
        key = f"'acme', 'stock', '{CORRELATION}'"
        self.outbox.ask(f"INSERT INTO {{p}}inbox_message (tenant_id, consumer, message_id, payload_sha256, accepted_us, result) "
                        f"VALUES ({key}, '{'a' * 64}', {AT_US}, '{SECRET}')")
        for outcome, digit in (("duplicate", "a"), ("duplicate", "a"), ("conflict", "b")):
            self.outbox.ask(f"INSERT INTO {{p}}inbox_repeat (tenant_id, consumer, message_id, outcome, payload_sha256, at_us) "
                            f"VALUES ({key}, '{outcome}', '{digit * 64}', {AT_US})")
        self.add_list("inbox entry", ("inbox", "list", *self.where), BASE + "/inbox")
        self.add_list("inbox conflict", ("inbox", "conflicts", *self.where), BASE + "/inbox/conflicts")

    def dead_messages(self):
        ids = [self.outbox.say("acme", f'é "{number}"', json.dumps({"state": SECRET})) for number in range(4)]
        self.outbox.work("--exec", "sh", "-c", "cat >/dev/null; exit 65")
        self.add_list("standing", ("outbox", "status", *self.where), BASE + "/status")
        self.add_list("lane", ("outbox", "lanes", "--after", "0", *self.where), BASE + "/lanes?apos=0")
        self.outbox.ask("INSERT INTO {p}outbox_worker (worker, destinations, threads, started_us, seen_us, expected_us) "
                        f"VALUES ('app1:7:0badcafe', 'erp', 3, {AT_US}, {AT_US}, {AT_US})")
        self.add_list("worker", ("worker", "list", *self.where), BASE + "/workers")
        return ids

    def bulk_operations(self):
        words = ("--destination", "erp", "--reason", "repaired", "--before", FUTURE, *self.where)
        body = {"destination": "erp", "reason": "repaired", "before": FUTURE}
        *lanes, tally = self.cli("retry", *words)
        answer = self.http(BASE + "/retry", body)
        self.add("selected lane", *(sorted(rows, key=lambda row: row.get("aggregate_key", "")) for rows in (lanes, answer.pop("linhas"))))
        self.add("tally", [tally], [answer])
        # No destination was asked about these messages, so every discard is refused.
        self.add("failed tally", self.cli("outbox", "discard", "--yes", *words, statuses=(1,))[-1:],
                 [self.http(BASE + "/discard", {**body, "dry_run": False}, status=409)["tally"]])

    def single_operations(self, ids):
        first, second, third, fourth = (f"{BASE}/messages/{message_id}" for message_id in ids)
        why, correction = ("--reason", "repaired", *self.where), {"payload": '{"state": 1}', "reason": "repaired"}
        self.add("retried", self.cli("retry", ids[2], "--destination", "erp", *why),
                 [self.http(fourth + "/retry", {"destination": "erp", "reason": "repaired"})])
        self.add("corrected", self.cli("outbox", "correct", ids[1], "-", *why, stdin=correction["payload"]), [self.http(first + "/correct", correction)])
        self.http(first + "/receipts", {"destination": "erp", "fact": "Refused", "operation_id": "op-7", "note": "by phone"})
        self.add_list("revision", ("outbox", "show", ids[0], "--revisions", *self.where), first + "/revisions")
        self.add_list("receipt", ("outbox", "show", ids[0], "--receipts", *self.where), first + "/receipts")
        self.add("message", self.cli("outbox", "show", ids[0], *self.where), [self.http(first)])
        assert self.http(second)["revision"] == 2 and self.http(third)["deliveries"][0]["status"] != "DeadLettered"


@functools.cache
def scenario():
    """The records, and the directory that they were made in."""
    with Server(access=", sources_role: admin") as server:
        run = Scenario(server)
        run.event_log()
        run.sources_and_inbox()
        ids = run.dead_messages()
        run.bulk_operations()
        run.single_operations(ids)
        return run.records, str(server.store.path)


def stable(value, name=""):
    """Replaces what differs from run to run by a placeholder."""
    if isinstance(value, dict):
        return {member: stable(item, member) for member, item in value.items()}
    if isinstance(value, list):
        return [stable(item) for item in value]
    if name in VARYING and value is not None:
        return f"<{type(value).__name__}>"
    if not isinstance(value, str):
        return value
    if name == "user" and value != "ana" and value == pwd.getpwuid(os.getuid()).pw_name:
        return "<login>"
    value = re.sub(r"^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z$", "<time>", value).replace(scenario()[1], "<directory>")
    return re.sub(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", lambda found: found[0] if found[0] == CORRELATION else "<uuid>", value)


def keeps(old, new):
    """True if `new` has everything that `old` has, with the same type and value. Objects may gain members and arrays items."""
    if type(old) is not type(new):
        return False
    if isinstance(old, dict):
        return all(name in new and keeps(value, new[name]) for name, value in old.items())
    if isinstance(old, list):
        rest = iter(new)
        return all(any(keeps(item, candidate) for candidate in rest) for item in old)
    return old == new


def test_no_released_member_is_lost_or_changes_its_type_or_value():
    now = stable(scenario()[0])
    for name, front_ends in json.loads(RELEASED.read_text(encoding="utf-8")).items():
        for front_end, rows in front_ends.items():
            assert keeps(rows, now[name][front_end]), f"{name} ({front_end})\nreleased: {rows}\nnow: {now[name][front_end]}"


def test_the_comparison_allows_additions_and_nothing_else():
    old = [{"a": 1, "b": None, "c": {"d": "1"}}]
    assert keeps(old, [{"z": 0}, {"a": 1, "b": None, "c": {"d": "1", "e": 2}, "f": 3}])
    for new in ([], [{"a": 1, "c": {"d": "1"}}], [{**old[0], "a": True}], [{**old[0], "a": 2}], [{**old[0], "c": {"d": 1}}]):
        assert not keeps(old, new), new


def comparable(name, cli, http):
    """Removes the differences that the front ends have on purpose."""
    if name == "error code":  # the reason for a mapping is never part of an HTTP answer
        cli = [{member: value for member, value in row.items() if member != "because"} for row in cli]
    if name in ("type", "type list"):  # the CLI explains in a subcommand of its own
        http = [{member: value for member, value in row.items() if member != "explanation"} for row in http]
    if name == "source":  # released as a string in the CLI and as an array over HTTP
        http = [{**row, "destinations": ", ".join(row["destinations"])} for row in http]
    if name == "message":  # one line for each delivery in the CLI
        http = [{**{member: value for member, value in row.items() if member != "deliveries"}, **delivery} for row in http for delivery in row["deliveries"]]
    return cli, http


def test_a_record_has_the_same_members_and_values_in_the_cli_and_over_http():
    for name, rows in stable(scenario()[0]).items():
        cli, http = comparable(name, **rows)
        assert keeps(cli, http) and keeps(http, cli), f"{name}\ncli: {cli}\nhttp: {http}"


def test_no_record_shows_a_payload_or_an_inbox_result():
    assert SECRET not in json.dumps(scenario()[0])


if __name__ == "__main__":
    if os.environ.get("TRILHA_RECORD_RELEASE"):
        RELEASED.write_text(json.dumps(stable(scenario()[0]), indent=1, ensure_ascii=False) + "\n", encoding="utf-8")
    else:
        tap.run(globals())
