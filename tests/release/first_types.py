# release: types that 0.1.0 registered, and that stricter checks of a schema could refuse or read otherwise.
import contextlib
import json
import sqlite3

from release.deployment import records

KEEP = {"x-redacao": "manter"}
NULLABLE = {"type": "string", "nullable": True}
SECRET = "Rua Azaleia 7"


def fields(root=None, **properties):
    return {"type": "object", "properties": {"id": KEEP, **properties}, **(root or {})}


def component(definition, root=None):
    return fields({"components": {"schemas": {"A": definition}}, **(root or {})}, a={"$ref": "#/components/schemas/A"})


# Release 0.1.0 accepts each of these with its payload, and stores what STORED has.
CASES = [
    (fields(a={"not": NULLABLE}), {"id": 1, "a": None}),
    (fields(a={"oneOf": [NULLABLE, {"type": "null"}]}), {"id": 1, "a": None}),
    (fields({"if": {"properties": {"a": NULLABLE}}, "then": {"required": ["b"]}}), {"id": 1, "a": None}),
    (fields(a={"contains": NULLABLE, "maxContains": 1}), {"id": 1, "a": ["x", None]}),
    (fields({"anyOf": [{"properties": {"a": NULLABLE, "b": KEEP}}, {}]}), {"id": 1, "a": None, "b": SECRET}),
    (fields({"anyOf": [{"properties": {"a": NULLABLE, "b": {"x-redacao": "remover"}}}, {}]}, b=KEEP), {"id": 1, "a": None, "b": 2}),
    (fields({"x-trilha": {"owner": "billing"}}), {"id": 1}),
    (fields({"x-trilha": "billing"}), {"id": 1}),
    (component({"type": "object", **KEEP}), {"id": 1, "a": {"b": SECRET}}),
    (component({"x-redacao": "later"}), {"id": 1, "a": SECRET}),
    (component({"properties": {"lat": KEEP, "lng": KEEP}}), {"id": 1}),
    (fields(a={"additionalItems": {"x-redacao": "later", "type": "string"}}), {"id": 1, "a": [1]}),
]
STORED = [{"id": 1, "b": 2} if number == 5 else {"id": 1} for number in range(len(CASES))]


def check(site):
    """On SQLite. Each type is stored as that release did, and its file is applied again."""
    site.run("init")
    database = site.path / site.environment("owner")["TRILHA_STORE"].removeprefix("sqlite:")
    for number, (schema, payload) in enumerate(CASES):
        with contextlib.closing(sqlite3.connect(database)) as db, db:
            db.execute("INSERT INTO core_event_type_version (tipo, versao, schema) VALUES (?, '1.0.0', ?)", (f"case{number}", json.dumps(schema)))
        site.run("registry", "apply", site.write("type.json", json.dumps({"tipo": f"case{number}", "versao": "1.0.0", "schema": schema})))
        site.run("publish", "--type", f"case{number}", "--origin", "test", stdin=json.dumps(payload))
    assert [event["payload"] for event in records(site.run("events", "replay").stdout)] == STORED
