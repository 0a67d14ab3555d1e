"""Runs a case as a command, as a route and as a job, on one database with an event log and an outbox."""
import contextlib
import ctypes
import getpass
import json
import re
import sqlite3
import sys
import urllib.parse
from typing import Any

from cases import OUTBOX, Arguments, Case
from support.outboxes import Outbox
from support.program import ROOT
from support.server import KIND, Server
from support.stores import parsed

INTERFACES = ("command", "route", "job")
USER = getpass.getuser()
IN_COMMAND = {"colonia": "colony", "tipo": "type", "fact": "says", "operation_id": "operation"}
IN_QUERY = {"limit": "limite", "after": "apos"}
IN_JOB = {"tenant": "tenant_id", "code": "error_code", "allow_old": "allowOld", "dry_run": "dryRun"}
OUTBOX_TABLES = ("lane", "delivery", "operation", "upkeep", "pause", "tenant_pause", "receipt", "revision", "delayed", "service_change")


def read_rows() -> dict[str, str]:
    """The text of each row of the table, with its macros expanded."""
    text = (ROOT / "src/api/operations/table.c").read_text()
    macros = dict(re.findall(r"^#define (\w+) +(.*)", text, re.MULTILINE))
    return {name: re.sub(r"\w+", lambda word: macros.get(word[0], word[0]), row)
            for name, row in re.findall(r'^    \{"(\w+)",([^{]*)\}', text, re.MULTILINE)}


ROWS = read_rows()


class Refused(Exception):
    """Has the error's code. Each interface has its own for a missing argument, which all become MISSING."""
    # `trilha retry` searches for its id first, and explains these two without a code.
    IN_WORDS = (("is required|name one message", "MISSING"), ("no message or dead letter matches", "MESSAGE_NOT_FOUND"), ("nothing to retry", "LANE_NOT_DEAD"))

    def __init__(self, code: str, text: str) -> None:
        super().__init__(code, text)
        self.code = next((own for pattern, own in self.IN_WORDS if re.search(pattern, text)), code)


class Site(contextlib.ExitStack):
    def __enter__(self) -> "Site":
        super().__enter__()
        self.server = self.enter_context(Server(access=", viewer_role: viewer, tenant_claim: tenant"))
        self.outbox, self.names = Outbox(self.server), dict[str, str]()
        self.server.token = self.server.issue("--subject", USER, "--tenant", "*")
        self.library, self.handle = ctypes.CDLL(sys.argv[2]), ctypes.c_void_p()
        self.library.trilha_error_to_json.restype = ctypes.c_char_p
        options = (ctypes.c_char_p * 64)(self.outbox.url.encode())  # trilha_options begins with the store's URL
        assert self.library.trilha_async_open(options, None, ctypes.byref(self.handle), None) == 0
        self.callback(self.library.trilha_async_close, self.handle)
        self.ask = self.outbox.ask
        if KIND == "sqlite":  # one connection, because each new one parses the schema
            db = self.enter_context(contextlib.closing(sqlite3.connect(self.outbox.url.removeprefix("sqlite:"), timeout=30)))
            self.ask = lambda sql: db.execute(sql.format(p="billing_")).fetchall()
        return self

    def run(self, *words: str) -> str:
        outcome = self.server.store.run(*words)
        assert outcome.status == 0, outcome
        return outcome.out

    def rows(self, path: str) -> list[Arguments]:
        answer = self.server.get(path)
        assert answer.status == 200, answer
        return answer.json()["linhas"]

    def state(self, case: Case) -> dict[str, Any]:
        if ".on_log" not in ROWS[case.operation]:
            return {table: sorted(self.ask(f"SELECT * FROM {{p}}outbox_{table}"), key=str) for table in OUTBOX_TABLES}
        return {"letters": [(row["id"], row["status"]) for row in self.rows("/api/v1/dead-letters")], "audit": self.audit(case),
                "cursors": [(row["colonia"], row["state"], row["last_sequence"]) for row in self.rows("/api/v1/consumers")]}

    def audit(self, case: Case) -> list[Any]:
        """The entries of the row's action, each with a user and a reason."""
        action = "".join(re.findall(r'\.audit = "(.*?)"', ROWS[case.operation]))
        if ".on_log" in ROWS[case.operation]:
            return self.rows(f"/api/v1/audit-logs/search?action={action}")
        if case.operation == "recordReceipt":  # a receipt is its own entry
            return self.rows(f"{OUTBOX}/messages/{self.names['sent-1']}/receipts")
        if "service-grant" in action:
            return self.outbox.ask(f"SELECT user_name, reason, credential, tenant_id, operation FROM {{p}}outbox_service_change WHERE action = '{action}'")
        return [entry for entry in self.rows(OUTBOX + "/operations?limite=200") if entry["action"] == action]

    def command(self, case: Case, arguments: Arguments) -> Any:
        row, dry_run, payload = ROWS[case.operation], arguments.pop("dry_run", False), arguments.pop("payload", "")
        words = [arguments.pop(word[1:-1]) if word.startswith("{") else word for word in case.command.split()]
        words += ["--source", "billing"] * (".on_log" not in row) + ["--json"] * (case.from_text is None)
        asks = ".previews" in row and case.operation != "setCursor"
        words += ["--yes"] * (not dry_run) if asks else ["--dry-run"] * dry_run
        for name, value in arguments.items():
            words += ["--" + IN_COMMAND.get(name, name).replace("_", "-"), *([] if value is True else [str(value)])]
        outcome = self.server.store.run(*words, stdin=payload)
        if outcome.status != 0:
            raise Refused("".join(re.findall(r"\[([A-Z_]+)\]", outcome.err)), outcome.err)
        if case.from_text is not None:
            return case.from_text(outcome.out)
        lines = parsed(outcome.out)
        if case.operation == "revealErrors":
            return {"attempts": [line for line in lines if "attempt" in line], "answers": [line for line in lines if "body" in line]}
        return {"linhas": lines} if ".is_list" in row else {"linhas": lines[:-1], **lines[-1]} if ".has_rows" in row else lines[0]

    def route(self, case: Case, arguments: Arguments, token: str | bool = True) -> Any:
        method, path = str(case.route).split()
        path = re.sub(r"\{(\w+)\}", lambda name: urllib.parse.quote(arguments.pop(name[1]), safe=""), path)
        if method == "GET":
            path += "&?"["?" not in path] + urllib.parse.urlencode({IN_QUERY.get(name, name): value for name, value in arguments.items()})
        answer = self.server.call(method, path, body=None if method == "GET" else arguments, token=token)
        if answer.status != 200:
            raise Refused(answer.json().get("code", str(answer.status)), answer.json().get("detail", ""))
        return {name: value for name, value in answer.json().items() if name != "proximo"}

    def job(self, case: Case, arguments: Arguments) -> Any:
        row = ROWS[case.operation]
        named = {IN_JOB.get(name, name): value for name, value in arguments.items()}
        named |= ({} if ".on_log" in row else {"url": self.outbox.url, "schema": "billing"}) | ({} if ".is_list" in row else {"user": USER})
        result, error = ctypes.c_char_p(), ctypes.create_string_buffer(1 << 16)
        if self.library.trilha_async_call(self.handle, case.operation.encode(), json.dumps(named).encode(), None, None, ctypes.byref(result), error):
            failure = json.loads(self.library.trilha_error_to_json(error, None))
            raise Refused(failure["code"], failure["message"])
        answer = json.loads(result.value)
        return {"linhas": answer} if isinstance(answer, list) else answer

    def arguments(self, interface: str, case: Case, changes: Arguments) -> Arguments:
        def resolved(value: Any) -> Any:
            if not isinstance(value, str):
                return value
            value = value.replace("OWN", interface)
            return self.names[value[1:-1]] if value.startswith("<") else value

        given = ({"dry_run": False} if case.previewed else {}) | case.arguments | changes
        return {name: resolved(value) for name, value in given.items() if value is not None}

    def call(self, interface: str, case: Case, **changes: Any) -> Arguments:
        result = getattr(self, interface)(case, self.arguments(interface, case, changes))
        return {**result, "rows": len(result["linhas"])} if "linhas" in result else result
