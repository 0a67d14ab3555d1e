"""Sealed fields between services that share a keyring, a key database and a ledger."""
import base64
import json
import re

from cluster import KEEP, TYPE, Service, Topic, consume
from support.program import Folder

SEALED = {"type": "string", "x-redacao": {"selar": {"titular": "/cliente"}}}
SCHEMA = {"type": "object", "properties": {"pedido": KEEP, "cliente": SEALED, "endereco": SEALED}}
ORDERS = [{"pedido": "A", "cliente": "Zeferina Quintela", "endereco": "Travessa do Ouvidor 17"},
          {"pedido": "B", "cliente": "Anacleto Bezerra", "endereco": "Ladeira da Memoria 4"},
          {"pedido": "FAIL", "cliente": "Zeferina Quintela", "endereco": "Beco das Garrafas 9"}]


def is_readable_in(text):
    """Also decodes every run of base64 characters, at each alignment."""
    runs = [run[skip:] for run in re.findall(r"[A-Za-z0-9+/_-]{16,}", text) for skip in range(4)]
    forms = [text.encode()] + [base64.urlsafe_b64decode(run[:len(run) // 4 * 4]) for run in runs]
    return any(order[field].encode() in form for order in ORDERS for field in ("cliente", "endereco") for form in forms)


def read_as(service, colony, env):
    """What a colony that is new to the topic receives."""
    service.write("handled", "")
    service.ok(*(colony if word == "stock" else word for word in consume("--from", "start", "--once")), **env)
    return [(event["payload_estado"], event["payload"]) for event in service.handled()]


def test_sealed_fields_travel_sealed_open_only_with_a_grant_and_not_after_an_erasure():
    topic = Topic(1)
    assert is_readable_in("v1." + base64.b64encode(b"x" + json.dumps(ORDERS).encode()).decode())
    with Folder() as shared, Service(topic.settings(forward={"types": [TYPE]})) as publisher, \
            Service(topic.settings(consume={"colonies": ["*"]}), postgres=True) as receiver:
        env = {"TRILHA_KEYRING": f"file:{shared.path}/keys", "TRILHA_KEY_DATABASE": f"sqlite:{shared.path}/keys.db",
               "TRILHA_ERASURE_LEDGER": f"{shared.path}/keys.erasures"}
        publisher.ok("keyring", "add", f"{shared.path}/keys")
        assert shared.run("init", "--store", env["TRILHA_KEY_DATABASE"]).status == 0
        for service in (publisher, receiver):
            service.write("type.json", json.dumps({"tipo": TYPE, "versao": "1.0.0", "schema": SCHEMA}))
            service.ok("registry", "apply", "type.json", **env)
        lines = "".join(json.dumps({"tipo": TYPE, "origem": "loja", "payload": order}) + "\n" for order in ORDERS)
        publisher.ok("publish", "--ndjson", stdin=lines, **env)
        publisher.ok("kafka", "forward", "--once")  # it needs no key
        records = topic.records()
        assert [bool(row["headers"]["trilha-sealed"]) for row in records] == [True] * 3 and not is_readable_in(json.dumps(records)), records

        for colony in ("delivery", "late"):
            receiver.ok("subject", "grant", colony, "--type", TYPE, "--reason", "test", **env)
        kept = [{"pedido": order["pedido"]} for order in ORDERS]
        assert read_as(receiver, "ungranted", env) == [("redigido", payload) for payload in kept]
        assert read_as(receiver, "delivery", env) == [("completo", order) for order in ORDERS]
        stored = receiver.sql("SELECT d::text || e::text FROM core.dead_letter_queue d JOIN core.event_log e USING (event_id)")
        assert len(stored) == 2 and not is_readable_in(str(stored)), "the handler's error quoted the opened payload"
        assert all("ERROR_TEXT_SEALED" in str(row) for row in stored), stored

        publisher.ok("subject", "erase", "Zeferina Quintela", "--reason", "test", "--yes", **env)
        assert read_as(receiver, "late", env) == [("apagado", kept[0]), ("completo", ORDERS[1]), ("apagado", kept[2])]
        assert topic.records() == records


def test_a_message_from_before_an_erasure_is_erased_on_arrival_whenever_it_was_sent():
    topic = Topic(1)
    with Service(topic.settings(consume={"colonies": ["*"]})) as s:
        env = {"TRILHA_KEYRING": f"file:{s.path}/sealing-keys"}
        s.ok("keyring", "add", f"{s.path}/sealing-keys")
        s.write("type.json", json.dumps({"tipo": TYPE, "versao": "1.0.0", "schema": SCHEMA}))
        s.ok("registry", "apply", "type.json", **env)
        s.ok("subject", "grant", "delivery", "--type", TYPE, "--reason", "test", **env)
        with Service(topic.settings()) as producer:
            producer.install_outbox()
            producer.enqueue([("k", ORDERS[0]), ("k", ORDERS[1])])
            s.ok("subject", "erase", ORDERS[0]["cliente"], "--tenant", "acme", "--force", "--reason", "test", "--yes", **env)
            producer.enqueue([("k", ORDERS[0])])
            producer.ok("worker", "run", "--schema", "billing", "--destination", "kafka", "--kafka", "--once")
        assert read_as(s, "delivery", env) == [("apagado", {"pedido": "A"}), ("completo", ORDERS[1]), ("completo", ORDERS[0])]


def test_an_erased_outbox_payload_arrives_erased_although_it_no_longer_fits_its_schema():
    topic = Topic(1)
    with Service(topic.settings(consume={"colonies": ["*"]})) as s:
        env = {"TRILHA_KEYRING": f"file:{s.path}/sealing-keys"}
        s.ok("keyring", "add", f"{s.path}/sealing-keys")
        s.write("type.json", json.dumps({"tipo": TYPE, "versao": "1.0.0", "schema": {**SCHEMA, "required": ["cliente"]}}))
        s.ok("registry", "apply", "type.json", **env)
        s.ok("subject", "grant", "delivery", "--type", TYPE, "--reason", "test", **env)
        s.install_outbox()
        s.enqueue([("k", ORDERS[0]), ("k", ORDERS[1])])
        s.ok("subject", "erase", ORDERS[0]["cliente"], "--tenant", "acme", "--reason", "test", "--yes", **env)
        s.ok("worker", "run", "--schema", "billing", "--destination", "kafka", "--kafka", "--once")
        assert ORDERS[0]["endereco"] not in json.dumps(topic.records())
        assert read_as(s, "delivery", env) == [("apagado", {"pedido": "A"}), ("completo", ORDERS[1])]
