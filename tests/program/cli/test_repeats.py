# cli: what is sent again under a known id: an event that is published twice, and a corrected message of a webhook.
import json

from known_ids import enqueue, ok, scene
from support import tap
from support.receiver import Receiver
from support.stores import parsed

ID = "0199aaaa-0000-7000-8000-0000000000a1"


def test_publish_fails_for_other_content_under_a_stored_id_with_and_without_a_keyring() -> None:
    for keyed in ({}, {"TRILHA_KEYRING": "file:keys"}):
        with scene() as store:
            ok(store, "keyring", "add", "keys")
            given = ("--event-id", ID, "--timestamp", "2026-06-15T10:30:00.256Z")
            assert store.publish({"pedido": "P-1", "total": 10, "cliente": "Ana"}, *given, **keyed).status == 0
            assert store.publish('{"cliente": "Ana", "total": 1e1, "pedido": "P-1"}', *given, **keyed).status == 0
            for payload, words in (({"pedido": "P-2"}, ()), ({"pedido": "P-1", "total": 10, "cliente": "Ana"}, ("--tenant", "other"))):
                other = store.publish(payload, *given, *words, **keyed)
                assert other.status == 1 and "EVENT_CONTENT_DIFFERS" in other.err and other.out == "", other

            first = {"tipo": "pedido.criado", "origem": "loja", "event_id": ID[:-1] + "2", "payload": {"pedido": "P-3"}}
            lines = [first, first, {**first, "payload": {"pedido": "P-4"}}]
            stream = store.ndjson(lines, **keyed)
            assert stream.status == 1 and "1 published, 1 repeated, 1 failed" in stream.err, stream
            assert [row.get("code") for row in parsed(store.ndjson(lines, "--json", **keyed).out)] == [None, None, "EVENT_CONTENT_DIFFERS"]
            assert store.ndjson(lines[:2], **keyed).status == 0
            assert sorted(row["payload"]["pedido"] for row in store.events()["linhas"]) == ["P-1", "P-3"]


def test_the_log_as_a_destination_refuses_other_content_under_a_stored_id_without_a_keyring() -> None:
    with scene() as store:
        store.write("type.json", json.dumps({"tipo": "invoice.issued", "versao": "1.0.0", "schema": {"type": "object", "x-redacao": "manter"}}))
        ok(store, "registry", "apply", "type.json")
        assert store.run("publish", "--type", "invoice.issued", "--origin", "billing", "--event-id", ID, stdin="{}").status == 0
        ok(store, "outbox", "install")
        ok(store, "outbox", "route", "*", "erp")
        enqueue(store, ID, "1")
        ok(store, "worker", "run", "-d", "erp", "--source", "billing", "--once", "--bus")
        assert [row["error_code"] for row in parsed(ok(store, "outbox", "lanes", "--status", "dead", "--json"))] == ["EVENT_CONTENT_DIFFERS"]


def test_a_correction_gets_its_own_webhook_id_only_where_every_attempt_was_refused() -> None:
    with scene() as store, Receiver(status=422) as refusing, Receiver(status=500) as failing:
        receivers = {"erp": refusing, "shop": failing}
        ok(store, "outbox", "install")
        for name in receivers:
            ok(store, "outbox", "route", "*", name)
        enqueue(store, ID, "1")

        def deliver() -> list[str]:
            for name, receiver in receivers.items():
                ok(store, "worker", "run", "-d", name, "--once", "--store", store.source, "--schema", "billing", "--webhook", receiver.url,
                   "--allow-network", "127.0.0.1", "--attempts", "1")
            sent = [receiver.requests.pop() for receiver in receivers.values()]
            assert all(request.headers["ce-id"] == ID for request in sent)
            return [request.headers["webhook-id"].removeprefix(ID) for request in sent]

        def correct(total: int) -> None:
            ok(store, "outbox", "correct", ID, store.write("new.json", json.dumps({"total": total})), "--reason", "wrong total")

        assert deliver() == ["", ""]
        empty = store.run("outbox", "correct", ID, store.write("new.json", ""), "--reason", "wrong total")
        assert empty.status == 3 and "the file is empty" in empty.err, empty
        correct(2)
        failing.status = 422
        assert deliver() == ["_r2", ""]
        correct(3)
        refusing.status = 500
        assert deliver() == ["_r3", ""]
        ok(store, "retry", ID, "-d", "erp", "-r", "again")
        ok(store, "retry", ID, "-d", "shop", "-r", "again")
        assert deliver() == ["_r3", ""], "the same revision keeps its id"
        correct(4)
        assert deliver() == ["_r3", ""], "revision 3 may have been applied"


if __name__ == "__main__":
    tap.run(globals())
