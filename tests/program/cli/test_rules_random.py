# cli: random schemas and payloads. `explain` names what happens to every value, and `check` is never wrong.
import copy
import json
import os
import random

from program import Folder, tap

COUNT = int(os.environ.get("TRILHA_RANDOM_SCHEMAS", "150"))
NAMES = ["a", "b", "c", "lat", "lng"]
SCALARS = {"string": ["s", "10.56", "long text"], "number": [1.25, 7], "boolean": [True], "null": [None]}
SEAL = {"selar": {"titular": "/id"}}


def draw(r, depth):
    kind = r.choice(["leaf"] * 3 + ["object", "object", "array", "tuple", "anyOf", "allOf", "ref", "if"] if depth else ["leaf"])
    rules = [None] * 5 + ["remover", {"manter": "tudo"}, SEAL]
    if kind == "leaf":
        node = r.choice([{"type": r.sample(sorted(SCALARS), r.randint(1, 2))}] * 5 + [{}, {"enum": ["s", 7]}, {"type": "string", "maxLength": 5}])
        rules = [None, "manter", "manter", "hash", "remover", {"arredondar": 1}, SEAL]
    elif kind == "object":
        node = {"type": "object", "properties": {n: draw(r, depth - 1) for n in r.sample(NAMES[:4], r.randint(0, 3))}}
        if r.random() < 0.4:
            node[r.choice(["additionalProperties", "unevaluatedProperties"])] = r.choice([False, draw(r, depth - 1)])
        if r.random() < 0.2:
            node["required"] = list(node["properties"])[:1]
    elif kind in ("array", "tuple"):
        node = {"type": "array", "items": draw(r, depth - 1), **({"prefixItems": [draw(r, depth - 1)]} if kind == "tuple" else {})}
    else:
        node = ({"$ref": "#/$defs/d"} if kind == "ref" else
                {"if": {"type": "string"}, "then": draw(r, 0), "else": draw(r, depth - 1)} if kind == "if" else
                {kind: [draw(r, depth - 1) for _ in range(2 if kind == "anyOf" else 1)]})
        rules += ["manter", "hash"]
    rule = r.choice(rules)
    return {**node, "x-redacao": rule} if rule else node


def draw_root(r):
    root = {"type": "object", "properties": {"id": {"type": "string", "x-redacao": "manter"}, "a": draw(r, 3), "b": draw(r, 2)},
            "$defs": {"d": {"type": "object", "properties": {"a": draw(r, 0), "c": {"$ref": "#/$defs/d"}}}}}
    return {**root, "x-redacao": "manter"} if r.random() < 0.25 else root


def value_for(r, node, root, depth=0):
    """Usually valid."""
    if not isinstance(node, dict) or depth > 6:
        return {}
    inner = (root["$defs"]["d"] if "$ref" in node else r.choice([node["then"], node["else"]]) if "if" in node else
             r.choice(node.get("anyOf") or node.get("allOf") or [None]))
    if inner is not None:
        return value_for(r, inner, root, depth + 1)
    kind = node.get("type")
    if kind == "object":
        value = {n: value_for(r, s, root, depth + 1) for n, s in node["properties"].items() if r.random() < 0.8}
        other = node.get("additionalProperties", node.get("unevaluatedProperties", {}))
        if other is not False and depth and r.random() < 0.4:
            value.setdefault(r.choice(NAMES), value_for(r, other, root, depth + 1))
        return value
    if kind == "array":
        return [value_for(r, s, root, depth + 1) for s in node.get("prefixItems", []) + [node["items"]] * 2][:r.randint(0, 3)]
    if kind:
        return r.choice(SCALARS[kind if isinstance(kind, str) else r.choice(kind)])
    return r.choice(node.get("enum", ["s", None, {"a": 1.25}, [], [True]]))


def type_names(value):
    return {str: {"string"}, float: {"number"}, int: {"integer", "number"}, bool: {"boolean"}, list: {"array"},
            dict: {"object"}, type(None): {"null"}}[type(value)]


def compare(fields, field, before, after, present, inherited, counts):
    """Asserts that the fate of `before` is one that the explanation names, for it or for a container around it."""
    named = inherited | {o["stored"] for o in (field or {}).get("outcomes", []) if type_names(before) & set(o["types"])}
    if isinstance(before, (dict, list)) and before:
        base = field and field.get("same_as", field["pointer"])
        for key in before if isinstance(before, dict) else range(len(before)):
            kinds = ("member", "unlisted") if isinstance(before, dict) else ("item", "item")
            child = field and (fields.get((f"{base}/{key}", kinds[0], field["is"])) or fields.get((f"{base}/*", kinds[1], field["is"])))
            there = present and after is not None and (isinstance(key, int) or key in after)
            assert not there or isinstance(key, str) or len(after) == len(before), "a list changed its length"
            compare(fields, child, before[key], after[key] if there else None, there, named - {"fields"}, counts)
        return
    fate = ("dropped" if not present or (after is None and before is not None) else "hashed" if str(after).startswith("h1:") else
            "kept" if after == before else "rounded")
    counts[fate] = counts.get(fate, 0) + 1
    also = {"kept": {"fields", "rounded"} | ({"dropped"} if before is None or before in ([], {}) else set())}.get(fate, set())
    assert named & ({fate} | also), f"{before!r} was {fate} at {field}"


def index_of(explanation):
    """Fields by pointer, kind and parent. An item and an unlisted name can share a pointer, so their children can too."""
    fields, path = {}, []
    for number, field in enumerate(explanation["fields"]):
        del path[field["pointer"].count("/"):]
        field["is"] = next((f["is"] for f in path if f["pointer"] == field.get("same_as")), number)
        fields[field["pointer"], field["kind"], path[-1]["is"] if path else None] = field
        path.append(field)
    return fields


def publish_all(folder, requests):
    """The stored payload of each request that is valid, by its position."""
    lines = "".join(json.dumps({"tipo": tipo, "versao_schema": versao, "origem": str(i), "payload": payload}) + "\n"
                    for i, (tipo, versao, payload) in enumerate(requests))
    folder.run("publish", "--keyring", "file:keys", "--ndjson", "-", stdin=lines)
    return {int(e["origem"]): e["payload"] for e in map(json.loads, folder.run("events", "replay").out.splitlines())}


def prepare(folder, versions):
    folder.write("t.json", json.dumps(versions))
    assert folder.run("init").status == 0 and folder.run("keyring", "add", "keys", "--kid", "k1").status == 0
    applied = folder.run("registry", "apply", "t.json")
    assert applied.status == 0, applied


def test_whatever_happens_to_a_value_was_named_by_explain():
    r, counts = random.Random(1), {}
    schemas = [draw_root(r) for _ in range(COUNT)]
    requests = [(str(i), "1.0.0", {**value_for(r, s, s), "id": "p"}) for i, s in enumerate(schemas) for _ in range(10)]
    with Folder() as folder:
        prepare(folder, [{"tipo": str(i), "versao": "1.0.0", "schema": s} for i, s in enumerate(schemas)])
        explained = [index_of(json.loads(line)) for line in folder.run("registry", "explain", "--json", "t.json").out.splitlines()]
        stored = publish_all(folder, requests)
    for i, after in stored.items():
        fields = explained[int(requests[i][0])]
        try:
            compare(fields, fields["", "payload", None], requests[i][2], after, True, set(), counts)
        except AssertionError as error:
            raise AssertionError(f"{error}\n{json.dumps(schemas[int(requests[i][0])])}\n{requests[i][2]}\n{after}") from None
    assert min(counts[fate] for fate in ("kept", "dropped", "hashed", "rounded")) > COUNT // 20, counts


def mutated(r, schema):
    """Changes one assertion, and lists no new name."""
    newer, nodes = copy.deepcopy(schema), []
    todo = [newer["properties"]["a"], newer["properties"]["b"]]
    while todo:
        node = todo.pop()
        nodes.append(node)
        todo += [*node.get("properties", {}).values(), *node.get("anyOf", []), *node.get("prefixItems", [])]
        todo += [node[k] for k in ("items", "else") if k in node]
    node = r.choice(nodes)
    node.pop("x-redacao", None)  # the new keyword may make it a container
    node.update(r.choice([{"maxLength": 3}, {"maxLength": 50}, {"minimum": 2}, {"required": ["a"]}, {"minItems": 1},
                          {"additionalProperties": False}, {"not": {"const": "s"}}, {"type": ["string", "number", "null"]}]))
    return newer


def test_a_compatible_version_accepts_old_payloads_and_every_example_is_real():
    r = random.Random(2)
    schemas = [json.loads(json.dumps(draw_root(r)).replace(json.dumps(SEAL), json.dumps("remover"))) for _ in range(COUNT // 2)]
    versions = [{"tipo": str(i), "versao": v, "schema": s} for i, old in enumerate(schemas) for v, s in (("1.0.0", old), ("1.1.0", mutated(r, old)))]
    with Folder() as folder:
        prepare(folder, versions)
        results = [json.loads(line)["comparisons"][0] for line in folder.run("registry", "check", "--json", "t.json").out.splitlines()[1::2]]
        trials = [(i, {**value_for(r, s, s), "id": "p"}, False) for i, s in enumerate(schemas) if results[i]["result"] == "compatible" for _ in range(10)]
        trials += [(i, {**d["example"], "id": "p"}, True) for i, c in enumerate(results) for d in c["differences"] if d["example"]]
        stored = publish_all(folder, [(str(i), v, payload) for i, payload, _ in trials for v in ("1.0.0", "1.1.0")])
    for n, (i, payload, is_example) in enumerate(trials):
        old, new = 2 * n in stored, 2 * n + 1 in stored
        assert (old and not new) if is_example else (new or not old), (payload, versions[2 * i:2 * i + 2])
    verdicts = [c["result"] for c in results]
    assert min(verdicts.count("compatible"), verdicts.count("breaking")) > len(verdicts) // 10, verdicts


if __name__ == "__main__":
    tap.run(globals())
