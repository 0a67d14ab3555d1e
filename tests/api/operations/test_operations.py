"""test_operations.py PROGRAM LIBRARY: each operation does the same as a command, as a route and as a job.

Each interface works on the destination, the inbox consumer and the colony that have its name."""
import difflib
import json
import re
import signal
from collections.abc import Callable
from typing import Any

import cases
from cases import OUTBOX, Case
from interfaces import INTERFACES, ROWS, USER, Refused, Site
from support import tap, wait_until
from support.program import TIMEOUT_S
from support.server import KIND
from support.stores import order

SOURCE = ("--source", "billing")
# Refuses the payloads that say so, and fails with an unknown effect for those that say that.
RECEIVER = 'case "$(cat)" in *refuse-it*) exit 65;; *fail-it*) exit 1;; esac'
HANDLER = 'test -e fixed && exit; grep -q "P-[01]" && echo first >&2 || printf "other %0250d" 0 >&2; exit 1'
# What each destination, colony or entry has of its own.
INCIDENTAL = re.compile(r"(^|_)(at|em|dead_letter)$|^(place|cause|id|newest_id|timestamp)$")


def comparable(site: Site, value: Any, interface: str) -> Any:
    if isinstance(value, list | tuple):
        return sorted((comparable(site, item, interface) for item in value), key=str)
    if isinstance(value, dict):
        return {name: item is None if INCIDENTAL.search(name) else comparable(site, item, interface) for name, item in value.items()}
    own = {known: name for name, known in site.names.items() if name.startswith(interface) and not known.isdigit()}
    return re.sub(rf"\b{interface}\b", "OWN", own.get(value, value)) if isinstance(value, str) else value


def differences(first: Any, other: Any) -> list[str]:
    lines = (json.dumps(value, indent=0, sort_keys=True).splitlines() for value in (first, other))
    return [line for line in difflib.ndiff(*lines) if line[0] in "+-"]


def refusal(site: Site, case: Case, call: Callable[..., Any], *arguments: Any, **changes: Any) -> str:
    before = site.state(case)
    try:
        result = call(*arguments, **changes)
    except Refused as refused:
        assert site.state(case) == before, ("the refusal changed something", arguments, changes)
        return refused.code
    raise AssertionError(("it was not refused", arguments, changes, result))


def preview_of(site: Site, interface: str, case: Case) -> cases.Arguments:
    before = site.state(case)
    preview = site.call(interface, case, dry_run=True)
    changed = {name for name, rows in site.state(case).items() if rows != before[name]}
    assert changed == ({"operation"} if case.operation == "correctMessage" else set()), (interface, case)  # which reveals the payload
    return preview


def outcome_of(site: Site, interface: str, case: Case) -> Any:
    for changes, code in case.refusals + case.refusals_of_programs * (interface != "command"):
        found = refusal(site, case, site.call, interface, case, **changes)
        assert found == code, (interface, case.operation, changes, found)
    preview = preview_of(site, interface, case) if case.previewed else {}
    state, entries = site.state(case), site.audit(case)
    result = site.call(interface, case)
    assert result | case.expected == result, (interface, case.operation, result)
    assert preview.get("would", True) and all(preview[name] == result[name] for name in case.previewed), (interface, preview, result)
    added = site.audit(case)
    for entry in entries:
        added.remove(entry)
    if ".is_list" in ROWS[case.operation]:
        assert site.state(case) == state
    else:
        assert len(added) == case.entries and all(USER in str(entry) and "ticket 12" in str(entry) for entry in added), (interface, case.operation, added)
    if case.from_text is not None:
        result = {name: result[name] for name in case.expected}
    return comparable(site, {"preview": preview, "result": result, "audit": added}, interface if "OWN" in str(case.arguments) else "none")


def check_rights(site: Site, case: Case, stranger: str, viewer: str) -> None:
    row = ROWS[case.operation]
    if ".is_list" not in row:
        assert refusal(site, case, site.route, case, site.arguments("route", case, {}), viewer) == "403", case
    arguments = site.arguments("route", case, {"tenant": "acme"} if "RIGHT_TENANT" in row else {})
    assert refusal(site, case, site.route, case, arguments, stranger) == ("MESSAGE_NOT_FOUND" if "RIGHT_MESSAGE" in row else "403"), case


def check(site: Site, some: list[Case]) -> None:
    tokens = site.server.issue("--tenant", "other"), site.server.issue("--tenant", "*", "--role", "viewer")
    for case in some:
        if case.route is not None:
            check_rights(site, case, *tokens)
        first, *others = (outcome_of(site, name, case) for name in INTERFACES if name != "route" or case.route is not None)
        for other in others:
            assert first == other, (case.operation, differences(first, other))


def deliver(site: Site, *messages: tuple[str, str]) -> None:
    for tenant, key in messages:
        site.names[key] = site.outbox.say(tenant, key, json.dumps({"word": {"dead": "refuse-it", "fail": "fail-it"}.get(key[:4], "")}))
    for destination in INTERFACES:
        site.run("worker", "run", *SOURCE, "--destination", destination, "--once", "--exec", "sh", "-c", RECEIVER)


def fill_outbox(site: Site) -> None:
    for destination in INTERFACES:
        site.run("outbox", "route", *SOURCE, "*", destination)
    deliver(site, ("acme", "dead-1"), ("acme", "dead-2"), ("acme", "dead-3"))
    # A run of its own, so that no destination has five failures in a row, which would open its breaker.
    deliver(site, ("acme", "sent-1"), ("beta", "sent-2"), ("beta", "sent-3"))


def fill_inbox(site: Site, consumer: str) -> None:
    for key, digit in (("sent-1", "0"), ("sent-1", "1"), ("sent-2", "0")):
        values = f"('acme', '{consumer}', '{site.names[key]}', '{digit * 64}')"
        if KIND == "sqlite":
            site.outbox.ask(f"INSERT INTO {{p}}inbox_accept VALUES {values}")
        site.outbox.ask("DELETE FROM {p}inbox_answer" if KIND == "sqlite" else f"SELECT {{p}}inbox_accept{values}")


def start(site: Site, *words: str) -> Callable[[], None]:
    """Returns what stops the process, which also happens when the site ends."""
    process = site.server.store.start(*words)

    def stop() -> None:
        if process.returncode is None:
            process.send_signal(signal.SIGTERM)
            process.communicate(timeout=TIMEOUT_S)

    site.callback(stop)
    return stop


def test_every_row_of_the_table_has_a_case() -> None:
    assert set(ROWS) == {case.operation for case in cases.ALL}
    assert {name for name, row in ROWS.items() if "dry_run" in row} == {case.operation for case in cases.ALL if case.previewed}
    assert {name for name, row in ROWS.items() if ".needs" in row} <= {case.operation for case in cases.ALL if case.refusals}


def test_the_interfaces_agree_on_an_outbox() -> None:
    with Site() as site:
        fill_outbox(site)
        deliver(site, ("beta", "dead-4"), ("beta", "dead-5"), ("beta", "dead-6"), ("acme", "failing"))
        site.names["second batch"] = site.server.get(f"{OUTBOX}/messages/{site.names['dead-4']}").json()["created_at"]
        for name in INTERFACES:
            fill_inbox(site, name)
        check(site, cases.LISTS + cases.REPAIRS)


def test_the_interfaces_agree_on_messages_and_workers_of_their_own() -> None:
    with Site() as site:
        for name in INTERFACES:
            site.run("outbox", "route", *SOURCE, "unused", name)
            site.names[f"{name} waiting"] = site.outbox.say("acme", name)
            site.outbox.delay("acme", name)
            start(site, "worker", "run", *SOURCE, "--destination", name, "--stdout")
        wait_until(lambda: len(site.rows(OUTBOX + "/workers")) == len(INTERFACES), "the workers run")
        site.names |= {f"{row['destinations']} worker": row["worker"] for row in site.rows(OUTBOX + "/workers")}
        site.names |= {f"{row['key']} delayed": row["message_id"] for row in site.rows(OUTBOX + "/delayed")}
        site.names["login"] = "relay" if KIND == "sqlite" else site.outbox.ask("SELECT current_user")[0][0]
        check(site, cases.OWN_THINGS)


def test_the_interfaces_agree_on_the_log() -> None:
    with Site() as site:
        assert site.server.store.ndjson([order(n) for n in range(5)]).status == 0
        stops = [start(site, "consume", "-t", "pedido.criado", "--from", "start", "--each", "-c", name, "--shell", HANDLER) for name in INTERFACES]
        wait_until(lambda: len(site.rows("/api/v1/dead-letters")) == 5 * len(INTERFACES), "every event is a dead letter")
        for name in INTERFACES:
            letters = site.rows(f"/api/v1/dead-letters?colonia={name}")
            site.names |= {f"{name} letter {n}": row["id"] for n, row in enumerate(letters, 1)} | {"first error": letters[0]["mensagem_erro"]}
        long_error = site.rows("/api/v1/dead-letters?colonia=command")[-1]["mensagem_erro"]
        assert len(long_error) > 200  # a group is named by the start of its text
        assert json.loads(site.run("retry", "--colony", "command", "--error", long_error, "--json"))["selected"] == 3
        site.server.store.write("fixed", "")
        check(site, cases.DEAD_LETTERS)
        for stop in stops:
            stop()
        check(site, cases.CONSUMERS)


def test_each_interface_obeys_the_retry_window_of_the_last_purge() -> None:
    resend = Case("resendMessages", "outbox resend", cases.DESTINATION + "resend", {"since": "1h", **cases.TO}, {}, previewed=("messages",))
    with Site() as site:
        fill_outbox(site)
        site.run("purge", "run", *SOURCE, "--inbox", "0s", "--retry", "0s", "--restore", "0s", "--reason", "test")
        for interface in INTERFACES:
            assert site.call(interface, resend, dry_run=True)["old"] == 3
            assert refusal(site, resend, site.call, interface, resend) == "MESSAGE_TOO_OLD"
            assert site.call(interface, resend, allow_old=True)["messages"] == 3


if __name__ == "__main__":
    tap.run(globals())
