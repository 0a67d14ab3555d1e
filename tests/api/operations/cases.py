"""The cases of test_operations.py, in the order in which they run on one database.

Arguments have the names of a request's body. In them, OWN stands for the interface's name, and <NAME> for a value of Site.names."""
import dataclasses
from collections.abc import Callable
from typing import Any

Arguments = dict[str, Any]
OUTBOX = "/api/v1/outbox/billing"
UNKNOWN = "00000000-0000-4000-8000-000000000000"


@dataclasses.dataclass
class Case:
    """An argument in braces is an operand of the command, or a part of the route's path."""
    operation: str
    command: str
    route: str | None
    arguments: Arguments
    expected: Arguments
    refusals: list[tuple[Arguments, str]] = dataclasses.field(default_factory=list)
    previewed: tuple[str, ...] = ()  # the members that its dry run predicts
    entries: int = 1  # that it adds to the audit trail
    from_text: Callable[[str], Arguments] | None = None  # reads a command that prints no record
    refusals_of_programs: list[tuple[Arguments, str]] = dataclasses.field(default_factory=list)  # of the route and the job only


WHY = {"reason": "ticket 12"}
TO, OF = {"destination": "OWN", **WHY}, {"colonia": "OWN", **WHY}
NO_REASON, NO_MESSAGE = ({"reason": None}, "MISSING"), ({"message_id": UNKNOWN}, "MESSAGE_NOT_FOUND")
NO_DESTINATION, NO_COLONY = ({"destination": "nowhere"}, "DESTINATION_UNKNOWN"), ({"colonia": "nobody"}, "CURSOR_NOT_FOUND")
MESSAGE, DESTINATION = f"POST {OUTBOX}/messages/{{message_id}}/", f"POST {OUTBOX}/destinations/{{destination}}/"
CONSUMER, LETTERS = "POST /api/v1/consumers/{colonia}/", "POST /api/v1/dead-letters/"
GRANT = {"credential": "<login>", "tenant": "acme", "operation": "invoice.issued", **TO}

LISTS = [
    Case("listLanes", "outbox lanes", f"GET {OUTBOX}/lanes", {"destination": "OWN", "after": 0}, {"rows": 7},
         [({"status": "asleep"}, "STATUS_UNKNOWN")]),
    Case("listLanes", "outbox lanes", f"GET {OUTBOX}/lanes",
         {"destination": "OWN", "after": 0, "tenant": "beta", "code": "COMMAND_REFUSED", "limit": 1}, {"rows": 1}),
    Case("listDeadMessages", "outbox lanes --status dead", f"GET {OUTBOX}/lanes?status=dead", {"destination": "OWN"}, {"rows": 6}),
    Case("listInbox", "inbox list", f"GET {OUTBOX}/inbox", {"consumer": "OWN", "limit": 1}, {"rows": 1}),
    Case("listInboxConflicts", "inbox conflicts", f"GET {OUTBOX}/inbox/conflicts", {"consumer": "OWN"}, {"rows": 1}),
]
REPAIRS = [
    Case("revealMessage", "outbox show {message_id} --reveal", MESSAGE + "reveal", {"message_id": "<dead-1>", **WHY},
         {"payload": '{"word": "refuse-it"}'}, [NO_REASON, NO_MESSAGE], from_text=lambda text: {"payload": text.strip()}),
    Case("revealErrors", "outbox show {message_id} --errors", MESSAGE + "attempts/reveal", {"message_id": "<dead-1>", **WHY}, {},
         [NO_REASON, NO_MESSAGE]),
    Case("recordReceipt", "outbox reconcile {message_id}", MESSAGE + "receipts",
         {"message_id": "<sent-1>", "destination": "OWN", "fact": "Applied", "operation_id": "77", "note": "ticket 12"},
         {"recorded": True}, [NO_MESSAGE, ({"fact": "Liked"}, "FACT_UNKNOWN")], from_text=lambda text: {"recorded": "already" not in text}),
    Case("probeDestination", "outbox probe", f"POST {OUTBOX}/probe", TO, {"asked": True}, [NO_DESTINATION]),
    Case("retryDeadMessage", "retry {message_id}", MESSAGE + "retry", {"message_id": "<dead-1>", **TO}, {"done": "retried"},
         [NO_REASON, NO_MESSAGE, ({"message_id": "<sent-1>"}, "LANE_NOT_DEAD")], ("message_id",)),
    Case("discardMessage", "outbox discard {message_id}", MESSAGE + "discard",
         {"message_id": "<failing>", "reconciliation": "it has none", **TO}, {"done": "discarded"},
         [NO_REASON, NO_MESSAGE, ({"reconciliation": None}, "RECONCILIATION_MISSING")], ("message_id",)),
    Case("discardMessages", "outbox discard", f"POST {OUTBOX}/discard", {"before": "<second batch>", "override": True, **TO},
         {"done": 2, "rows": 2}, [NO_REASON, ({"before": None}, "MISSING"), ({"override": None}, "RECONCILIATION_MISSING")],
         ("selected", "done", "rows"), entries=2),
    Case("retryMessages", "retry", f"POST {OUTBOX}/retry", {"code": "COMMAND_REFUSED", "tenant": "acme", **TO}, {"done": 0},
         previewed=("selected", "done"), entries=0),
    Case("retryMessages", "retry", f"POST {OUTBOX}/retry", {"code": "COMMAND_REFUSED", "tenant": "beta", **TO}, {"done": 3, "rows": 3},
         [NO_REASON], ("selected", "done", "rows"), entries=3, refusals_of_programs=[({"code": None}, "MISSING")]),
    Case("resendMessages", "outbox resend {message_id}", DESTINATION + "resend", {"message_id": "<sent-1>", **TO}, {"messages": 1},
         [NO_REASON, NO_MESSAGE, NO_DESTINATION, ({"message_id": "<dead-1>"}, "MESSAGE_NOT_DELIVERED")], ("messages", "lanes")),
    Case("resendMessages", "outbox resend", DESTINATION + "resend", {"since": "1h", "tenant": "beta", **TO}, {"messages": 2},
         previewed=("selected", "messages", "lanes"), entries=2),
    Case("pauseDelivery", "outbox pause", DESTINATION + "pause", TO, {"paused": True, "changed": True}, [NO_REASON, NO_DESTINATION]),
    Case("resumeDelivery", "outbox resume", DESTINATION + "resume", TO, {"paused": False, "changed": True}, [NO_REASON, NO_DESTINATION]),
    Case("pauseDelivery", "outbox pause", f"POST {OUTBOX}/tenants/pause", {"tenant": "acme", **TO}, {"changed": True, "known": True},
         [({"tenant": None, "destination": None}, "MISSING")]),
    Case("resumeDelivery", "outbox resume", f"POST {OUTBOX}/tenants/resume", {"tenant": "acme", **TO}, {"changed": True}, [NO_REASON]),
]
# Each interface has a waiting message, a delayed one and a worker of its own.
OWN_THINGS = [
    Case("correctMessage", "outbox correct {message_id} -", MESSAGE + "correct", {"message_id": "<OWN waiting>", "payload": '{"n":2}', **WHY},
         {"revision": 2}, [NO_REASON, NO_MESSAGE], ("revision", "diff")),
    Case("cancelDelayed", "outbox cancel {message_id}", MESSAGE + "cancel", {"message_id": "<OWN delayed>", **WHY}, {},
         [NO_REASON, NO_MESSAGE]),
    Case("drainWorker", "worker drain {worker}", f"POST {OUTBOX}/workers/{{worker}}/drain", {"worker": "<OWN worker>", **WHY}, {},
         [NO_REASON, ({"worker": "nobody"}, "WORKER_NOT_FOUND")], from_text=lambda text: {}),
    Case("grantService", "service grant {credential}", None, GRANT, {"changed": True}, [NO_REASON, ({"tenant": None}, "MISSING")],
         from_text=lambda text: {"changed": "invoice.issued" in text}),
    Case("revokeService", "service revoke {credential}", None, GRANT, {"changed": True}, [NO_REASON],
         from_text=lambda text: {"changed": "invoice.issued" in text}),
    Case("listServiceGrants", "service list", None, {}, {"rows": 2}),
]
# Each interface's colony has five dead letters, and its handler works now.
DEAD_LETTERS = [
    Case("dismissDeadLetters", "dlq dismiss", LETTERS + "dismiss", {"error": "<first error>", **OF}, {"dismissed": 2}, [NO_REASON],
         ("dismissed", "newest_id")),
    Case("dismissDeadLetter", "dlq dismiss {id}", LETTERS + "{id}/dismiss", {"id": "<OWN letter 3>", **WHY}, {"dismissed": 1},
         [NO_REASON, ({"id": "<OWN letter 1>"}, "DEAD_LETTER_STATE"), ({"id": "999"}, "DEAD_LETTER_NOT_FOUND")], ("dismissed",)),
    Case("runDeadLetter", "retry {id}", LETTERS + "{id}/retry", {"id": "<OWN letter 4>", **WHY}, {"succeeded": 1}, [NO_REASON], ("selected",)),
    Case("runDeadLetters", "retry", LETTERS + "retry", OF, {"succeeded": 1}, [NO_REASON], ("selected",)),
]
CONSUMERS = [
    Case("pauseConsumer", "consumers pause", CONSUMER + "pause", OF, {"paused": True, "changed": True}, [NO_REASON, NO_COLONY]),
    Case("resumeConsumer", "consumers resume", CONSUMER + "resume", OF, {"paused": False, "changed": True}, [NO_REASON, NO_COLONY]),
    Case("setCursor", "consumers move", CONSUMER + "cursor", {"tipo": "pedido.criado", "after": "2", **OF}, {"last_sequence": "2"},
         [NO_REASON, NO_COLONY, ({"after": "99"}, "CURSOR_AHEAD")], ("previous_sequence", "skipped", "repeated")),
    Case("retireConsumer", "consumers retire", CONSUMER + "retire", OF, {"cursors": 1}, [NO_REASON, NO_COLONY],
         ("cursors", "waiting", "dead_letters")),
]
ALL = LISTS + REPAIRS + OWN_THINGS + DEAD_LETTERS + CONSUMERS
