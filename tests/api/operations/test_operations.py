"""test_operations.py PROGRAM LIBRARY: each operation does the same as a command, as a route and as a job.

Every message goes to three destinations, and each interface works on the one that has its name."""
import ctypes
import dataclasses
import getpass
import json
import re
import sys
import urllib.parse
from collections.abc import Callable
from typing import Any

from support import tap
from support.outboxes import Outbox
from support.program import ROOT
from support.server import Server
from support.stores import parsed

Arguments = dict[str, Any]
INTERFACES = ("command", "route", "job")
BASE, USER = "/api/v1/outbox/billing", getpass.getuser()
UNKNOWN = "00000000-0000-4000-8000-000000000000"
IN_JOB = {"tenant": "tenant_id", "code": "error_code", "allow_old": "allowOld", "dry_run": "dryRun"}
ACCESS = ", viewer_role: viewer, tenant_claim: tenant"
STATE = ("lane", "delivery", "operation", "upkeep", "pause", "tenant_pause", "receipt")
# Refuses the payloads that say so, and fails with an unknown effect for those that say that.
RECEIVER = 'case "$(cat)" in *refuse-it*) exit 65;; *fail-it*) exit 1;; esac'


@dataclasses.dataclass
class Case:
    """Arguments have the names of a request's body, and a message is named by its aggregate."""
    operation: str
    command: str
    route: str
    arguments: Arguments
    expected: Arguments
    refusals: list[tuple[Arguments, str]]
    previewed: tuple[str, ...] = ()  # the members that its dry run predicts


NO_REASON, NO_MESSAGE = ({"reason": None}, "MISSING"), ({"message_id": UNKNOWN}, "MESSAGE_NOT_FOUND")
NO_DESTINATION = ({"destination": "nowhere"}, "DESTINATION_UNKNOWN")
ONE, OF_DESTINATION = "POST /messages/{message_id}/", "POST /destinations/{destination}/"
CASES = [
    Case("listLanes", "lanes", "GET /lanes", {}, {"rows": 7}, [({"status": "asleep"}, "STATUS_UNKNOWN")]),
    Case("listLanes", "lanes", "GET /lanes", {"tenant": "beta", "code": "COMMAND_REFUSED", "limit": 1}, {"rows": 1}, []),
    Case("listDeadMessages", "lanes --status dead", "GET /lanes?status=dead", {}, {"rows": 6}, []),
    Case("retryDeadMessage", "retry", ONE + "retry", {"message_id": "dead-1"}, {"done": "retried"},
         [NO_REASON, NO_MESSAGE, ({"message_id": "sent-1"}, "LANE_NOT_DEAD")], ("message_id",)),
    Case("discardMessage", "discard", ONE + "discard", {"message_id": "failing", "reconciliation": "it has none"},
         {"done": "discarded"}, [NO_REASON, NO_MESSAGE, ({"reconciliation": None}, "RECONCILIATION_MISSING")], ("message_id",)),
    Case("discardMessages", "discard", "POST /discard", {"before": "dead-4", "override": True}, {"done": 2, "rows": 2},
         [NO_REASON, ({"before": None}, "MISSING"), ({"override": None}, "RECONCILIATION_MISSING")], ("selected", "done", "rows")),
    Case("retryMessages", "retry", "POST /retry", {"code": "COMMAND_REFUSED"}, {"done": 3, "rows": 3},
         [NO_REASON, ({"code": None}, "MISSING")], ("selected", "done", "rows")),
    Case("resendMessages", "resend", OF_DESTINATION + "resend", {"message_id": "sent-1"}, {"messages": 1},
         [NO_REASON, NO_MESSAGE, NO_DESTINATION, ({"message_id": "dead-1"}, "MESSAGE_NOT_DELIVERED")], ("messages", "lanes")),
    Case("resendMessages", "resend", OF_DESTINATION + "resend", {"since": "1h", "tenant": "beta"}, {"messages": 2}, [],
         ("selected", "messages", "lanes")),
    Case("pauseDelivery", "pause", OF_DESTINATION + "pause", {}, {"paused": True, "changed": True}, [NO_REASON, NO_DESTINATION]),
    Case("resumeDelivery", "resume", OF_DESTINATION + "resume", {}, {"paused": False, "changed": True}, [NO_REASON, NO_DESTINATION]),
    Case("pauseDelivery", "pause", "POST /tenants/pause", {"tenant": "acme"}, {"changed": True, "known": True},
         [({"tenant": None, "destination": None}, "MISSING")]),
    Case("resumeDelivery", "resume", "POST /tenants/resume", {"tenant": "acme"}, {"changed": True, "known": True}, [NO_REASON]),
]


class Refused(Exception):
    """Has the error's code. Each interface has its own for a missing argument, which all become MISSING."""

    def __init__(self, code: str, text: str) -> None:
        super().__init__(code, text)
        self.code = "MISSING" if re.search("is required|name one message", text) else code


def rows_of_table() -> dict[str, str]:
    text = (ROOT / "src/api/operations/table.c").read_text()
    return dict(re.findall(r'^    \{"(\w+)",([^{]*)\}', text, re.MULTILINE))


class Site:
    """An outbox with delivered, dead and failing messages, and its three interfaces."""

    def __init__(self, server: Server) -> None:
        self.server, self.outbox, self.library = server, Outbox(server), ctypes.CDLL(sys.argv[2])
        self.library.trilha_error_to_json.restype = ctypes.c_char_p
        self.token = server.issue("--subject", USER, "--tenant", "*")
        self.ids: dict[str, str] = {}
        for destination in INTERFACES:
            self.run("outbox", "route", "*", destination)
        self.deliver(("acme", "sent-1"), ("beta", "sent-2"), ("beta", "sent-3"), *(("acme", f"dead-{n}") for n in (1, 2, 3)))
        self.deliver(("beta", "dead-4"), ("beta", "dead-5"), ("beta", "dead-6"), ("acme", "failing"))

    def run(self, *words: str) -> str:
        outcome = self.server.store.run(*words, "--source", "billing")
        assert outcome.status == 0, outcome
        return outcome.out

    def deliver(self, *messages: tuple[str, str]) -> None:
        for tenant, key in messages:
            word = {"dead": "refuse-it", "fail": "fail-it"}.get(key[:4], "")
            self.ids[key] = self.outbox.say(tenant, key, json.dumps({"word": word}))
        for destination in INTERFACES:
            self.run("worker", "run", "--destination", destination, "--once", "--exec", "sh", "-c", RECEIVER, "--")

    def state(self) -> list[Any]:
        return [sorted(self.outbox.ask(f"SELECT * FROM {{p}}outbox_{table}"), key=str) for table in STATE]

    def audit(self) -> list[Arguments]:
        return self.server.get(BASE + "/operations?limite=200", token=self.token).json()["linhas"]

    def command(self, case: Case, arguments: Arguments) -> Any:
        words = ["outbox", *case.command.split(), "--source", "billing", "--json"]
        dry_run = arguments.pop("dry_run", False)
        if ".previews" in rows_of_table()[case.operation]:
            words += [] if dry_run else ["--yes"]
        elif dry_run:
            words.append("--dry-run")
        for name, value in arguments.items():
            words += [value] if name == "message_id" else ["--" + name.replace("_", "-"), *([] if value is True else [str(value)])]
        outcome = self.server.store.run(*words, *(["--after", "0"] if case.route.startswith("GET") else []))
        if outcome.status != 0:
            raise Refused("".join(re.findall(r"\[([A-Z_]+)\]", outcome.err)), outcome.err)
        lines = parsed(outcome.out)
        if case.route.startswith("GET"):
            return {"linhas": lines}
        return {"linhas": lines[:-1], **lines[-1]} if ".has_rows" in rows_of_table()[case.operation] else lines[0]

    def route(self, case: Case, arguments: Arguments, token: str | None = None) -> Any:
        method, path = case.route.split()
        path = BASE + re.sub(r"\{(\w+)\}", lambda name: arguments.pop(name[1]), path)
        if method == "GET":
            query = {"limite" if name == "limit" else name: value for name, value in arguments.items()}
            path += "&?"["?" not in path] + urllib.parse.urlencode({**query, "apos": 0})
        answer = self.server.call(method, path, body=None if method == "GET" else arguments, token=token or self.token)
        if answer.status != 200:
            raise Refused(answer.json().get("code", str(answer.status)), answer.json().get("detail", ""))
        return {name: value for name, value in answer.json().items() if name != "proximo"}

    def job(self, case: Case, arguments: Arguments) -> Any:
        named = {IN_JOB.get(name, name): value for name, value in arguments.items()}
        named |= {"url": self.outbox.url, "schema": "billing", **({} if case.route.startswith("GET") else {"user": USER})}
        result, error = ctypes.c_char_p(), ctypes.create_string_buffer(1 << 16)
        if self.library.trilha_async_call(None, case.operation.encode(), json.dumps(named).encode(), None, None, ctypes.byref(result), error):
            failure = json.loads(self.library.trilha_error_to_json(error, None))
            raise Refused(failure["code"], failure["message"])
        answer = json.loads(result.value)
        return {"linhas": answer} if isinstance(answer, list) else answer

    def arguments(self, interface: str, case: Case, changes: Arguments) -> Arguments:
        arguments = {"destination": interface, **({} if case.route.startswith("GET") else {"reason": "ticket 12"}),
                     **({"dry_run": False} if case.previewed else {}), **case.arguments, **changes}
        if arguments.get("message_id") in self.ids:
            arguments["message_id"] = self.ids[arguments["message_id"]]
        if arguments.get("before") in self.ids:
            arguments["before"] = json.loads(self.run("outbox", "show", self.ids[arguments["before"]], "--json").splitlines()[0])["created_at"]
        return {name: value for name, value in arguments.items() if value is not None}

    def call(self, interface: str, case: Case, **changes: Any) -> Arguments:
        result = getattr(self, interface)(case, self.arguments(interface, case, changes))
        return {**result, "rows": len(result["linhas"])} if "linhas" in result else result

    def refusal(self, call: Callable[..., Any], *arguments: Any, **changes: Any) -> str:
        before = self.state()
        try:
            result = call(*arguments, **changes)
        except Refused as refused:
            assert self.state() == before, ("the refusal changed the outbox", arguments, changes)
            return refused.code
        raise AssertionError(("it was not refused", arguments, changes, result))


def comparable(value: Any, interface: str) -> Any:
    """Without the destination's name, and without the times, places and cause ids that each destination has of its own."""
    if isinstance(value, list):
        return sorted((comparable(item, interface) for item in value), key=str)
    if isinstance(value, dict):
        return {name: item is None if name in ("at", "due_at", "failed_at", "place", "cause") else comparable(item, interface)
                for name, item in value.items()}
    return re.sub(rf"^{interface}\b|\b{interface}$", "DESTINATION", value) if isinstance(value, str) else value


def outcome_of(site: Site, interface: str, case: Case) -> Any:
    for changes, code in case.refusals:
        assert site.refusal(site.call, interface, case, **changes) == code, (interface, case.operation, changes)
    state, audit = site.state(), site.audit()
    preview = site.call(interface, case, dry_run=True) if case.previewed else {}
    assert site.state() == state, ("the dry run changed the outbox", interface, case)
    result = site.call(interface, case)
    assert result | case.expected == result, (interface, case, result)
    assert preview.get("would", True) and all(preview[name] == result[name] for name in case.previewed), (interface, preview, result)
    entries = [entry for entry in site.audit() if entry not in audit]
    if case.route.startswith("GET"):
        assert site.state() == state
    else:
        [action] = re.findall(r'\.audit = "(.*?)"', rows_of_table()[case.operation])
        own = [(entry["user"], entry["reason"]) for entry in entries if entry["action"] == action]
        assert own == [(USER, "ticket 12")] * result.get("rows", result.get("lanes", 1)), (interface, case, entries)
    return comparable({"preview": preview, "result": result, "audit": entries}, interface)


def test_every_row_of_the_table_has_a_case() -> None:
    rows = rows_of_table()
    assert rows and set(rows) == {case.operation for case in CASES}
    assert {name for name, row in rows.items() if "dry_run" in row or "SELECTION" in row} == {case.operation for case in CASES if case.previewed}
    assert all(any(case.refusals for case in CASES if case.operation == name) for name, row in rows.items() if ".needs" in row)


def test_each_interface_gives_the_same_result_refusals_and_audit_entries() -> None:
    with Server(access=ACCESS) as server:
        site = Site(server)
        stranger, viewer = server.issue("--tenant", "other"), server.issue("--tenant", "*", "--role", "viewer")
        for case in CASES:
            if case.route.startswith("POST"):
                assert site.refusal(site.route, case, site.arguments("route", case, {}), viewer) == "403", case
            of_message = "TRILHA_RIGHT_MESSAGE" in rows_of_table()[case.operation]
            of_acme = {} if of_message or "TRILHA_RIGHT_ALL" in rows_of_table()[case.operation] else {"tenant": "acme"}
            code = site.refusal(site.route, case, site.arguments("route", case, of_acme), stranger)
            assert code == ("MESSAGE_NOT_FOUND" if of_message else "403"), case
            command, route, job = (outcome_of(site, interface, case) for interface in INTERFACES)
            assert command == route == job, (case, command, route, job)


def test_each_interface_obeys_the_retry_window_of_the_last_purge() -> None:
    resend = Case("resendMessages", "resend", OF_DESTINATION + "resend", {"since": "1h"}, {}, [], ("messages",))
    with Server(access=ACCESS) as server:
        site = Site(server)
        site.run("purge", "run", "--inbox", "0s", "--retry", "0s", "--restore", "0s", "--reason", "test")
        for interface in INTERFACES:
            assert site.call(interface, resend, dry_run=True)["old"] == 3
            assert site.refusal(site.call, interface, resend) == "MESSAGE_TOO_OLD"
            assert site.call(interface, resend, allow_old=True)["messages"] == 3


if __name__ == "__main__":
    tap.run(globals())
