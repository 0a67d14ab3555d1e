# release: the results of the jobs of trilha_async_call(), which language bindings parse.
"""facts() runs this file as the library's host, in the deployment's environment: jobs.py SHARED_LIBRARY, with the calls on standard input."""
import ctypes
import json
import os
import sys
from typing import Any

from release import format_two, scenario, surface
from release.deployment import HERE, Deployment, records
from release.scenario import CORRELATION, identifier

Call = tuple[str, dict[str, Any]]  # the job's name, with a label after a space if it is called again; its arguments
DAY_MS = 86_400_000
HANDLER = ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_void_p, ctypes.c_void_p, ctypes.c_void_p)


class Options(ctypes.Structure):
    """The beginning of trilha_options, and zeros for the rest."""
    _fields_ = (("store_url", ctypes.c_char_p), ("keyring", ctypes.c_char_p), ("rest", ctypes.c_char * 1024))


class Error(ctypes.Structure):
    """trilha_error. `code` also has room for the text behind it."""
    _fields_ = (("status", ctypes.c_int), ("retriable", ctypes.c_bool), ("os_errno", ctypes.c_int), ("sqlstate", ctypes.c_char * 6),
                ("code", ctypes.c_char * 4096))


class Text(ctypes.Structure):
    _fields_ = (("data", ctypes.c_char_p), ("size", ctypes.c_size_t))


class Subscription(ctypes.Structure):
    _fields_ = (("tipo", Text), ("colonia", Text), ("handler_nome", Text), ("handler", HANDLER), ("user", ctypes.c_void_p))


def calls(site: Deployment) -> list[Call]:
    outbox = {"url": site.url(), "schema": "billing", "lockTimeoutMs": 60000}
    why, colony = {"user": "ana", "reason": "test"}, {"colonia": "D-4"}
    consumer = {**colony, "grupo": None, "tipos": ["order.placed"], "concurrency": 1}
    events = {"tipo": "order.placed", "origem": "shop", "correlacao_id": CORRELATION, "timestamp_inicio": "2020-01-01T00:00:00Z",
              "timestamp_fim": "2999-01-01T00:00:00Z", "sequence_inicio": 1, "sequence_fim": "1000", "limite": 50}
    message = {"tenant_id": "acme", "aggregate_type": "order", "aggregate_key": "1", "message_type": "order.placed", "version": "1.1.0", "origin": "shop",
               "correlation_id": CORRELATION, "message_id": identifier("checked"), "payload": '{"order": "1"}'}
    person = {"subject": "ana", "tenantId": None, "kind": None, "sources": [["billing", site.url(), "billing"]], **why}
    event, = site.json("events", "show", identifier("unread"))
    return [
        ("migrate", {"store": site.url(), "lockTimeoutMs": 60000, "unsafeNoFsync": False}),
        ("installOutbox", {**outbox, "routes": [["job.*", "erp"]]}),
        ("checkHealth log", {}),
        ("checkHealth outbox", {"url": site.url(), "schema": "billing"}),
        *((f"listOutbox {which}", {**outbox, "which": which}) for which in ("known", "busy", "routes")),
        ("listDeadMessages", {**outbox, "destination": "erp", "tenant_id": "acme", "error_code": "COMMAND_REFUSED", "after": None, "limit": 10}),
        ("retryDeadMessage", {**outbox, **why, "message_id": identifier("dead"), "destination": "erp", "retryMs": 86400000, "allowOld": True}),
        ("advanceOutbox", {**outbox, "ms": 1000}),
        ("configureArchive", {"location": str(site.path / "cold")}),
        ("registerTypes", {"files": [], "json": json.dumps([scenario.order_type("1.9.0")]), "user": "ana"}),
        ("isKnownType", {"tipo": "order.placed"}),
        ("checkMessage valid", message),
        ("checkMessage invalid", {**message, "payload": "{}"}),
        ("queryEvents", {**events, "deslocamento": 0}),
        ("searchEvents", {**events, **why, "where": ["order=unread"], "tenant_id": "acme", "aggregate_type": "order", "aggregate_key": "7", "apos": None,
                          "newestFirst": True, "timeoutMs": 60000, "allowHashed": False}),
        ("getEvent", {"event_id": identifier("unread")}),
        ("getEvent unknown", {"event_id": identifier("never published")}),
        ("lastSequence", {}),
        ("lastEventId", {}),
        ("replay", {"deSequence": "0", "tipos": ["order.placed", "complaint.received"], "colonia": "triage", "limit": 100}),
        ("listConsumers", {"colonia": None}),
        ("consumerStarted", consumer),
        ("consumerCaughtUp", consumer),
        ("setCursor", {**colony, **why, "tipo": "order.placed", "after": event["sequence_number"]}),
        ("deadLetterStats", {}),
        ("pendingDeadLetters", colony),
        ("queryDeadLetters", {**colony, "tipo": "order.placed", "status": None, "event_id": None, "afterId": 0, "limite": 10}),
        ("retryDeadLetter", {**why, "id": site.json("dlq", "list", "--colony", "D-4", "--status", "failed_permanent")[0]["id"]}),
        ("reprocess", {**colony, "user": "ana", "address": "127.0.0.1"}),
        ("redeliver", {**event, **colony, "payload": json.dumps(event["payload"])}),
        ("subjectId", {"subject": "ana", "tenantId": "acme"}),
        ("subject report", {**person, "mentions": True}),
        ("subject export", {**person, "withValues": True}),
        ("subject erase", {**person, "erases": True, "dryRun": False, "force": True}),
        *operating_calls(site, why),
    ]


def operating_calls(site: Deployment, why: dict[str, str]) -> list[Call]:
    """The jobs that 0.5.0 and 0.6.0 added. They come last, because they change the rows that the others read."""
    outbox = {"url": site.url(), "schema": "billing", "lockTimeoutMs": 60000}
    erp = {**outbox, "destination": "erp"}
    grant = {**erp, **why, "credential": site.role("relay"), "tenant_id": "globex", "company_id": "globex-br", "operation": "invoice.issued"}
    correction = {**outbox, **why, "message_id": identifier("failed"), "payload": '{"name": "failed", "text": "fixed"}', "revision": None}
    resend = {**erp, **why, "retryMs": 86400000, "allowOld": True}
    retention = {"messagesMs": 30 * DAY_MS, "inboxMs": 60 * DAY_MS, "retryMs": 30 * DAY_MS, "restoreMs": 14 * DAY_MS}
    return [
        ("listLanes", {**erp, "tenant_id": "acme", "status": None, "error_code": None, "after": None, "limit": 10}),
        *((f"inspectMessage {name}", {**outbox, "message_id": identifier(name)}) for name in ("dispatched", "corrected")),
        ("revealMessage", {**outbox, **why, "message_id": identifier("corrected"), "revision": 1}),
        ("revealErrors", {**outbox, **why, "message_id": identifier("failed")}),
        ("completeAdvice", {"text": "`trilha outbox lanes`", "host": "node", "schema": "billing"}),
        ("recordReceipt", {**erp, "message_id": identifier("failed"), "fact": "Unknown", "revision": None, "operation_id": "erp-18",
                           "stated_at": "2026-12-01T00:00:00Z", "note": "not found", "user": "ana", "callback": False}),
        ("correctMessage dry", {**correction, "dryRun": True}),
        ("correctMessage", {**correction, "dryRun": False}),
        ("discardMessage", {**erp, **why, "message_id": identifier("failed"), "reconciliation": None, "override": True}),
        ("resendMessages since", {**resend, "since": "2020-01-01T00:00:00Z", "tenant_id": "acme", "dryRun": True}),
        ("resendMessages one", {**resend, "message_id": identifier("dispatched"), "dryRun": False}),
        ("grantService", grant),
        ("revokeService", grant),
        ("listServiceGrants", outbox),
        ("pauseDelivery", {**erp, **why, "tenant_id": "acme"}),
        ("resumeDelivery", {**erp, **why, "tenant_id": "acme"}),
        ("probeDestination", {**erp, **why}),
        ("outboxMetrics", {**outbox, "tenants": True}),
        ("purgeOutbox", {**outbox, **why, "retention": retention, "dryRun": False}),
        ("resetOutbox", {**outbox, "confirmation": "delete all messages"}),
    ]


def facts(site: Deployment, library: str) -> set[str]:
    """Of the recorded data of 0.4.0. A result that holds no object cannot gain a member, so its value is a fact too."""
    site.load_fixture("0.4.0")
    format_two.use_ledger(site)
    site.run("restore", "acknowledge", "--reason", "loaded from a dump")
    site.upgrade()
    site.variables["PYTHONPATH"] = str(HERE.parent)
    wanted, found = calls(site), set()
    results = records(site.run("-B", os.path.abspath(__file__), os.path.abspath(library), program=sys.executable, stdin=json.dumps(wanted)).stdout)
    for (name, _), result in zip(wanted, results, strict=True):
        found.update(surface.members(f"job {name}", result))
        if "{" not in json.dumps(result):
            found.add(f"job {name} returns {json.dumps(result)}")
    return found


def host(library: ctypes.CDLL, wanted: list[Call]) -> None:
    options, handle, error = Options(os.environb[b"TRILHA_STORE"], os.environb[b"TRILHA_KEYRING"]), ctypes.c_void_p(), Error()
    assert library.trilha_async_open(ctypes.byref(options), None, ctypes.byref(handle), ctypes.byref(error)) == 0, error.code
    library.trilha_async_handle.restype = ctypes.POINTER(ctypes.c_char)
    subscription = Subscription(*(Text(text, len(text)) for text in (b"order.placed", b"D-4", b"accepts")), HANDLER(lambda *_: 0))
    status = library.trilha_subscribe(library.trilha_async_handle(handle), ctypes.byref(subscription), ctypes.byref(ctypes.c_int64()), ctypes.byref(error))
    assert status == 0, error.code
    for name, arguments in wanted:
        result = ctypes.c_char_p()
        status = library.trilha_async_call(handle, name.split()[0].encode(), json.dumps(arguments).encode(), None, None,
                                           ctypes.byref(result), ctypes.byref(error))
        assert status == 0 and result.value, (name, error.code)
        print(result.value.decode())
        library.trilha_free(result)
    library.trilha_async_close(handle)


if __name__ == "__main__":
    host(ctypes.CDLL(sys.argv[1]), json.load(sys.stdin))
