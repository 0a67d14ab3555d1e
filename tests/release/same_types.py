# release: registers the same types with release 0.1.0 and with this tree, and publishes the same payloads.
import json
import os
import random

from release.deployment import Deployment, records
from support import wait_until

RANDOM_TYPES = int(os.environ.get("TRILHA_RELEASE_TYPES", "150"))  # one registration takes 1,000
KEEP = {"x-redacao": "manter"}
NULLABLE = {"type": "string", "nullable": True}
SEALED = {"type": "string", "x-redacao": {"selar": {"titular": "/id"}}}
SECRET = "Rua Azaleia 7"


def fields(root=None, **properties):
    return {"type": "object", "properties": {"id": KEEP, **properties}, **(root or {})}


def component(definition, root=None):
    return fields({"components": {"schemas": {"A": definition}}, **(root or {})}, a={"$ref": "#/components/schemas/A"})


# Release 0.1.0 accepts each of these with its payload, and both versions store the same.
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


def random_schema(dice, depth, ruled=True):
    schema = {}
    if dice.random() < 0.5:
        schema["type"] = dice.choice(("string", "number", "null", "object", "array"))
        if dice.random() < 0.5:
            schema["nullable"] = True
    if ruled and schema.get("type") not in ("object", "array") and (depth == 0 or dice.random() < 0.2):
        return {**schema, "x-redacao": dice.choice(("manter", "manter", "hash", "remover", {"arredondar": 1}))}
    keywords = ("properties", "properties", "items", "prefixItems", "additionalItems", "additionalProperties", "unevaluatedProperties",
                "anyOf", "oneOf", "allOf", "not", "if", "contains")
    for keyword in dice.sample(keywords, dice.randint(1, 2)) if depth else ():
        if keyword == "properties":
            schema[keyword] = {name: random_schema(dice, depth - 1, ruled) for name in "ab"}
        elif keyword in ("prefixItems", "anyOf", "oneOf", "allOf"):
            schema[keyword] = [random_schema(dice, depth - 1, ruled) for _ in range(2)]
        else:
            schema[keyword] = random_schema(dice, depth - 1, ruled and keyword not in ("not", "if"))
        if keyword == "if":
            schema.update({branch: random_schema(dice, depth - 1, ruled) for branch in ("then", "else")})
        if keyword == "contains":
            schema["maxContains"] = 1
    return schema


def random_value(dice, depth):
    kind = dice.randrange(4) if depth else 0
    if kind == 2:
        return [random_value(dice, depth - 1) for _ in range(dice.randint(0, 3))]
    if kind == 3:
        return {name: random_value(dice, depth - 1) for name in dice.sample("abc", dice.randint(0, 3))}
    return dice.choice((None, None, "text", 1.25, True))


def register(site, program, schemas, status=0):
    """The names of the types that `schemas` has and the program refuses."""
    names = [site.write(f"{name}.json", json.dumps({"tipo": name, "versao": "1.0.0", "schema": schema})) for name, schema in schemas.items()]
    done = site.run("registry", "apply", "--json", *names, program=program, status=status)
    return {row["tipo"] for row in records(done.stdout) if row.get("code")}


def publish(site, program, events):
    """The stored payloads of the accepted events, by index."""
    lines = "".join(json.dumps({"tipo": name, "origem": str(index), "payload": payload}) + "\n" for index, (name, payload) in enumerate(events))
    site.run("publish", "--ndjson", stdin=lines, program=program, status=None)
    return {int(event["origem"]): event["payload"] for event in records(site.run("events", "replay", program=program).stdout)}


def values(stored, sent, path=""):
    """The stored leaves without their list positions, which 0.1.0 did not keep. It also hashed nulls, so tokens count only outside lists."""
    if isinstance(stored, dict):
        return [leaf for name, value in stored.items() for leaf in values(value, sent.get(name) if isinstance(sent, dict) else [], f"{path}/{name}")]
    if isinstance(stored, list):
        return [leaf for value in stored for leaf in values(value, [], f"{path}/*")]
    return [] if stored is None or sent is None or ("*" in path and str(stored).startswith("h1:")) else [(path, stored)]


def compare(old_program, new_program):
    dice = random.Random(1)
    schemas = {f"case{n}": schema for n, (schema, _) in enumerate(CASES)}
    events = [(f"case{n}", payload) for n, (_, payload) in enumerate(CASES)]
    generated = {f"random{n}": fields(a=random_schema(dice, dice.randint(1, 3))) for n in range(RANDOM_TYPES)}
    schemas.update(generated)
    events += [(name, {"id": 1, "a": random_value(dice, 3)}) for name in generated for _ in range(12)]
    with Deployment("sqlite", old_program) as old, Deployment("sqlite", new_program) as new:
        old.run("init")
        new.run("init")
        assert not register(old, old_program, schemas) and not register(new, new_program, schemas)
        before, after = publish(old, old_program, events), publish(new, new_program, events)
    assert len(before) > len(events) / 4 and len(after) > len(before), (len(events), len(before), len(after))
    for index, (name, payload) in enumerate(events):
        about = (schemas[name], payload, before.get(index), after.get(index))
        if index < len(CASES):
            assert index in before and after.get(index) == before[index], about
        elif index in before:
            assert index in after and values(after[index], payload) == values(before[index], payload), about


def refuse_sealing(old_program, new_program):
    schemas = {"leaf": fields(a=SEALED), "kept": fields(KEEP, a=SEALED), "root": {"x-redacao": SEALED["x-redacao"]},
               "hashed": fields(a={"x-redacao": {**SEALED["x-redacao"], "hash": True}}),
               "rounded": fields(a={"x-redacao": {**SEALED["x-redacao"], "arredondar": 1}}),
               "component": component(SEALED, KEEP)}
    events = [(name, {"id": "ana", "a": SECRET}) for name in schemas]
    with Deployment("sqlite", old_program) as site:
        site.run("init")
        assert register(site, old_program, schemas, status=3) == set(schemas) - {"component"}
        # A process of the release that runs during the upgrade meets the types in the database.
        publisher = site.start("publisher", "publish", "--ndjson", "--json")

        def answer(name, payload):
            count = len(site.read("publisher.out").splitlines())
            publisher.stdin.write(json.dumps({"tipo": name, "origem": "old", "payload": payload}).encode() + b"\n")
            return json.loads(wait_until(lambda: site.read("publisher.out").splitlines()[count:], "the publisher answers")[0])

        unknown = answer(*events[0])["code"]
        site.run("init", program=new_program)
        assert not register(site, new_program, schemas)
        wait_until(lambda: answer(*events[0])["code"] != unknown, "the publisher sees the new types")
        assert [answer(*event).get("code") for event in events] == 5 * ["REDACTION_RULE_UNKNOWN"] + [None]
        # The release does not check rules under `components`, and removes a value whose rule it does not know.
        assert [event["payload"] for event in records(site.run("events", "replay", program=new_program).stdout)] == [{"id": "ana"}]
        assert not any(SECRET.encode() in path.read_bytes() for path in site.path.iterdir())
