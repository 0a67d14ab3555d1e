# serve: docs/openapi.yaml and the running server agree: generated requests, right and wrong ones, get documented answers.
import json
import os
import random
import re
import urllib.parse

from support import program, tap
from support.openapi import check, document, resolved, validated
from support.outboxes import Outbox, callback_of, signed
from support.server import Server
from support.stores import CORRELATION, order

ROUNDS = int(os.environ.get("TRILHA_OPENAPI_ROUNDS", "25"))
SEED = int(os.environ.get("TRILHA_OPENAPI_SEED", "1"))
WRONG = ["", "0", "-1", "x", "1e3", "%00", "%", "%ff", "' OR 1=1 --", "../../etc/passwd", "\u202e", "9" * 30, "a" * 3000, "<script>", "null", "é",
         "2026-13-45T99:99:99Z", "0001-01-01T00:00:00Z", "NaN", "${x}", "{{7*7}}"]


def operations(api):
    for path, methods in api["paths"].items():
        for method, operation in methods.items():
            yield path, method.upper(), operation


def good_value(chance, name, schema, event_id):
    if "enum" in schema:
        return chance.choice(schema["enum"])
    if name == "status":
        return chance.choice(schema["examples"])
    if schema.get("type") == "integer":
        return str(chance.randint(schema.get("minimum", 0), schema.get("minimum", 0) + 600))
    known = {"cause": ["none", "0123456789ab"],
             "tipo": ["pedido.criado", "nothing"], "origem": ["loja", "app"], "colonia": ["D-4", "D-9"], "correlacao_id": [CORRELATION],
             "correlacaoId": [CORRELATION], "eventId": [event_id, CORRELATION], "event_id": [event_id],
             "action": ["trilha.event-type.registered", "x"], "entity": ["event-type"], "entity_id": ["a"], "from": ["2026-01-01"],
             "source": ["billing", "nowhere"], "messageId": [event_id, CORRELATION], "message_id": [event_id], "worker": ["host:1:x"], "instance": ["host:1:x"],
             "aggregate_type": ["invoice"], "aggregate_key": ["1"], "message_type": ["invoice.issued"], "correlation_id": [CORRELATION],
             "id_prefix": ["01"], "key": ["k"], "text": ["1", event_id], "id": ["1", "7", event_id], "error": ["x"], "user": ["x"],
             "destination": ["erp", "shop"], "tenant": ["acme"], "code": ["EXEC_REFUSED"], "consumer": ["stock"], "to": ["2099-01-01T00:00:00Z"],
             "apos": ["7", f"1767225600000000:{CORRELATION}:4:acmestock"], "timestamp_inicio": ["2026-06-15T10:00:02Z"], "timestamp_fim": ["2026-06-15T10:00:05-03:00"]}
    return chance.choice(known[name])


def generated(chance, api, path, operation, event_id):
    """A request's target: most parameters right, some wrong, some twice or unknown."""
    query = []
    for parameter in operation.get("parameters", []):
        schema = resolved(api, parameter["schema"])
        value = good_value(chance, parameter["name"], schema, event_id) if chance.random() < 0.8 else chance.choice(WRONG)
        encoded = value if value.startswith("%") else urllib.parse.quote(value, safe="")
        if parameter["in"] == "path":
            path = path.replace("{" + parameter["name"] + "}", encoded)
        elif parameter.get("required") or chance.random() < 0.4:
            query.append(parameter["name"] + "=" + encoded)
    if chance.random() < 0.05:
        query.append(chance.choice(["unknown=1", "&&", "=", "limite=1&limite=1"]))
    return path + ("?" + "&".join(query) if query else "")


def bodies(chance, api, operation, event_id):
    """A body by the document's schema, or one that is wrong."""
    schema = resolved(api, operation["requestBody"]["content"]["application/json"]["schema"])
    known = {"cause": ["none", "0123456789ab"],
             "colonia": ["D-4", "x" * 100], "destination": ["erp", "shop"], "reason": ["because", "por quê"], "tenant": ["acme"], "code": ["EXEC_REFUSED"],
             "before": ["2099-01-01T00:00:00Z"], "stated_at": ["2026-06-15T10:00:05-03:00"], "note": ["x"], "operation_id": ["op-7"],
             "tipo": ["pedido.criado"], "after": ["start", "3"], "error": ["x"], "where": [["pedido=P-1"], ["total=1", "cliente=x"]],
             "origem": ["loja"], "correlacao_id": [CORRELATION], "aggregate_type": ["invoice"], "aggregate_key": ["1"], "apos": ["7"],
             "timestamp_inicio": ["2026-01-01"], "timestamp_fim": ["1h"], "subject": ["cidadao-17"], "kind": ["cliente"], "grupo": ["trilha.D-4"],
             "part": ["worker/billing/erp"], "request": ["1"], "message_type": ["invoice.issued"],
             "newest_id": ["1", "7"], "since": ["2h", "2026-01-01"], "reconciliation": ["they know it"], "message_id": [event_id, CORRELATION], "payload": ['{"a":1}', '{"b": "é"}']}

    def value(name, rule):
        rule = resolved(api, rule)
        if "enum" in rule:
            return chance.choice(rule["enum"])
        if rule.get("type") in ("integer", "boolean"):
            return chance.choice([True, False]) if rule["type"] == "boolean" else chance.randint(1, 3)
        return chance.choice(known[name])
    right = {name: value(name, rule) for name, rule in schema["properties"].items() if name in schema["required"] or chance.random() < 0.4}
    first = schema["required"][0]
    wrong = [None, {}, [], {first: None}, {first: ""}, {**right, "a": 1}, "D-4", 7, {first: {"$gt": ""}}, {**right, first: 7}]
    return json.dumps(right if chance.random() < 0.5 else chance.choice(wrong))


def test_generated_requests_get_documented_answers():
    api, chance, kept = document(), random.Random(SEED), {}
    print(f"# seed {SEED}, {ROUNDS} rounds")
    with Server(access=", sources_role: admin") as server:
        assert server.store.ndjson([order(n, timestamp=f"2026-06-15T10:00:{n:02}Z", correlacao_id=CORRELATION) for n in range(20)]).status == 0
        server.store.run("consume", "--colony", "D-4", "--type", "pedido.criado", "--from", "start", "--once", "--each", "--shell", "exit 1")
        outbox = Outbox(server, more=callback_of(server))
        outbox.say("acme", "refused")
        outbox.work("--exec", "sh", "-c", "exit 65")
        for tenant in ("acme", "other"):
            outbox.say(tenant, "1")
        event_id = server.store.events()["linhas"][0]["event_id"]
        message_id = outbox.ask("SELECT message_id FROM {p}outbox_message ORDER BY aggregate_id, aggregate_sequence LIMIT 1")[0][0]
        seen = set()
        for path, method, operation in operations(api):
            for number in range(20 * ROUNDS):
                if number >= ROUNDS and (method != "GET" or {(path, 200), (path, 401)} <= seen):
                    break
                an_id = message_id if "/outbox/" in path else event_id
                target = generated(chance, api, path, operation, an_id)
                body = bodies(chance, api, operation, an_id) if method == "POST" else None
                more = {"Content_Type": "application/json" if chance.random() < 0.8 else "text/plain"} if body else {}
                if "callbacks" in path and chance.random() < 0.8:
                    more = {**signed(body), **more}
                if chance.random() < 0.2:
                    more["Accept"] = "application/cloudevents+json"
                token = chance.choice([True] * 9 + [None])
                answer = server.call(method, target, body=body, token=token, **more)
                check(api, server, kept, (method, target, body), operation, answer)
                seen.add((path, answer.status))
        validated(api, server, kept)
        for path, method, operation in operations(api):
            if method == "GET":
                assert (path, 200) in seen and (path, 401) in seen, (path, sorted(seen))


def test_the_document_and_the_routes_name_each_other():
    api = document()
    source = "".join((program.ROOT / name).read_text(encoding="utf-8") for name in ("src/api/routes/table.c", "src/program/serve/host.c"))
    text_of = {}
    for name, base, text in re.findall(r'#define (\w+) +(\w+ )?"([^"]*)"', source):
        text_of[name] = text_of.get(base.strip(), "") + text
    table = "".join(re.findall(r"ROUTES\[\] = \{.*?\};", source, re.S))
    routes = {(text_of.get(macro.strip(), "") + text, method)
              for macro, text, method in re.findall(r'\{(\w* ?)(?:"([^"]*)")?, "([A-Z]+)", TRILHA_ROUTE', table)}
    told = {(re.sub(r"\{\w+\}", "*", path), method) for path, method, _ in operations(api)}
    assert told - routes == {("/api/v1/outbox/*/callbacks/*", "POST")}, "it is judged by its signature, beside the table"
    assert routes - told == {("/api/events/trace", "GET")}, "the route without its id"
    specified = [operation for path, _, operation in operations(api) if not path.startswith("/api/v1")]
    assert len(specified) == 4 and all(operation["x-internal"] for operation in specified)


if __name__ == "__main__":
    tap.run(globals())
