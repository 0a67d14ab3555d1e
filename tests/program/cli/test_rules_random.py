# cli: random schemas and payloads. `explain` names what happens to every value, and `check` is never wrong.
import copy
import json
import os
import random

from support import tap
from support.lifecycle import Database
from support.program import Folder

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
    if r.random() < 0.3:  # definitions that refer to each other are explained once
        refs = {name: {"$ref": f"#/$defs/{name}"} for name in "def"}
        root["$defs"] = {name: {"type": "object", "properties": {"a": draw(r, 0), "b": refs[others[0]], "c": refs[others[1]]}}
                         for name, others in (("d", "ef"), ("e", "fd"), ("f", "de"))}
    return {**root, "x-redacao": "manter"} if r.random() < 0.25 else root


def value_for(r, node, root, depth=0):
    """Usually valid."""
    if not isinstance(node, dict) or depth > 6:
        return {}
    inner = (root["$defs"][node["$ref"][-1]] if "$ref" in node else r.choice([node["then"], node["else"]]) if "if" in node else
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
    fields, path, holders = {}, [], {}
    for number, field in enumerate(explanation["fields"]):
        del path[field["pointer"].count("/"):]
        field["is"] = next((f["is"] for f in path if f["pointer"] == field.get("same_as")), number)
        fields[field["pointer"], field["kind"], path[-1]["is"] if path else None] = field
        if path:
            holders.setdefault(path[-1]["pointer"], path[-1]["is"])
        path.append(field)
    for number, field in enumerate(explanation["fields"]):
        if field["is"] == number:
            field["is"] = holders.get(field.get("same_as"), number)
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
    # Registration refuses most of these, but earlier releases stored their like.
    for version in versions:
        Database(folder, "sqlite:trilha.db").register_unchecked(version["tipo"], version["versao"], version["schema"])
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


# --- unions of definitions that refer to each other

LEAVES = [{"type": "string"}, {"type": "integer"}, {"type": ["string", "null"]}, {"enum": ["s", 7]}, {"type": "integer", "minimum": 5}, {}]


def draw_member(r):
    ref = {"$ref": f"#/$defs/{r.choice('uvxyz')}"}
    return copy.deepcopy(r.choice(LEAVES + [ref] * 3 + [{"type": "array", "items": ref}, {"oneOf": [{"type": "null"}, ref]}, {"not": ref}]))


def draw_branch(r, tag):
    """All branches list the same names, so that no payload relies on a name being unused."""
    members = {"a": draw_member(r), "b": draw_member(r), "kind": r.choice([{"const": tag}] * 6 + [{"enum": [tag, "x"]}, {}])}
    return {"type": "object", "properties": members, "required": [n for n, odds in (("kind", 0.6), ("a", 0.2), ("b", 0.1)) if r.random() < odds],
            **({"additionalProperties": False} if r.random() < 0.3 else {})}


def draw_condition(r, tag):
    return {"properties": {"kind": {"const": tag}}, "required": ["kind"][:r.randint(0, 1)]}


def draw_unions(r):
    defs = {tag: draw_branch(r, tag) for tag in "xyz"}
    defs |= {name: {r.choice(["oneOf", "oneOf", "anyOf"]): [{"$ref": f"#/$defs/{tag}"} for tag in r.sample("xyz", r.randint(2, 3))]} for name in "uv"}
    if r.random() < 0.3:
        conditions = [{"if": draw_condition(r, tag), "then": {"$ref": f"#/$defs/{tag}"}} for tag in "xy"]
        defs["u"] = {"allOf": conditions, "type": "object", "required": ["kind"][:r.randint(0, 1)], "properties": {"kind": {"enum": list("xyz")}}}
    return {"type": "object", "x-redacao": "manter", "properties": {"a": {"$ref": "#/$defs/u"}}, "$defs": defs}


def changed_unions(r, schema):
    newer = copy.deepcopy(schema)
    branch, union = newer["$defs"][r.choice("xyz")], next(iter(newer["$defs"][r.choice("uv")].values()))
    change = r.choice(["field", "field", "branch", "branch", "member", "member", "required", "order", "removal"])
    if change == "field":
        branch["properties"].setdefault(r.choice(["new", "newer"]), draw_member(r))
    elif change == "branch" and "if" in union[0]:
        union.append({"if": draw_condition(r, r.choice("wz")), "then": {"required": ["b"]}})
    elif change == "branch":
        union.insert(r.randint(0, len(union)), draw_branch(r, r.choice("wwx")))
    elif change == "member":
        branch["properties"][r.choice("ab")] = draw_member(r)
    elif change == "required":
        branch["required"] = r.sample(["kind", "a", "b"], r.randint(0, 2))
    elif change == "order" or len(union) < 2:
        r.shuffle(union)
    else:
        union.pop()
    return newer


def any_value(r, depth):
    if depth == 0 or (depth < 3 and r.random() < 0.5):
        return r.choice(["s", "t", 1, 7, None, {}, [], [{"kind": r.choice("xyz")}]])
    return {**{n: any_value(r, depth - 1) for n in "ab" if r.random() < 0.5}, **({"kind": r.choice("xyzw")} if r.random() < 0.75 else {})}


def test_compatible_unions_accept_every_old_payload_and_every_example_is_real():
    r, steps = random.Random(3), 3
    histories = [[draw_unions(r)] for _ in range(COUNT // 3)]
    for history in histories:
        while len(history) < steps:
            history.append(changed_unions(r, history[-1]))
    with Folder() as folder:
        prepare(folder, [{"tipo": str(i), "versao": f"1.{k}.0", "schema": s} for i, history in enumerate(histories) for k, s in enumerate(history)])
        results = [(v["tipo"], v["versao"], c) for v in map(json.loads, folder.run("registry", "check", "--json", "t.json").out.splitlines())
                   for c in v["comparisons"]]
        payloads = [{"a": any_value(r, 3)} for _ in range(int(os.environ.get("TRILHA_RANDOM_PAYLOADS", "40")))]
        trials = [(tipo, c["versao"], versao, p, False) for tipo, versao, c in results if c["result"] == "compatible" for p in payloads]
        trials += [(tipo, c["versao"], versao, d["example"], True) for tipo, versao, c in results for d in c["differences"] if d["example"]]
        requests = {(tipo, versao, json.dumps(payload)): payload for tipo, *versoes, payload, _ in trials for versao in versoes}
        stored = publish_all(folder, [(tipo, versao, payload) for (tipo, versao, _), payload in requests.items()])
    valid = {key for n, key in enumerate(requests) if n in stored}
    for tipo, older, newer, payload, is_example in trials:
        old, new = ((tipo, versao, json.dumps(payload)) in valid for versao in (older, newer))
        assert (old and not new) if is_example else (new or not old), (payload, older, newer, json.dumps(histories[int(tipo)]))
    outcomes = [c["result"] for *_, c in results]
    print(f"# {[(result, outcomes.count(result)) for result in sorted(set(outcomes))]}, {len(valid)} of {len(requests)} payloads valid")
    assert min(outcomes.count("compatible"), outcomes.count("breaking")) > len(outcomes) // 10 and len(valid) > len(requests) // 10, outcomes


# --- rules that differ from branch to branch

RULES = ["manter", "hash", "remover"]


def draw_rules(r, depth):
    """A leaf, or an object with `a` and `b` whose rules depend on its `kind`."""
    if depth == 0 or (depth < 2 and r.random() < 0.6):
        return r.choice(RULES)
    return {"form": r.choice(["oneOf", "anyOf", "if"]),
            "branches": {tag: {n: draw_rules(r, depth - 1) for n in "ab"} for tag in r.sample("xyz", r.randint(2, 3))}}


def schema_of(r, rules):
    """The branches come in any order."""
    if isinstance(rules, str):
        return {"type": "string", "x-redacao": rules}
    branches = [(tag, {n: schema_of(r, inner) for n, inner in members.items()})
                for tag, members in r.sample(list(rules["branches"].items()), len(rules["branches"]))]
    if rules["form"] == "if":
        return {"type": "object", "required": ["kind"], "properties": {"kind": {"enum": sorted(rules["branches"]), "x-redacao": "manter"}},
                "allOf": [{"if": {"properties": {"kind": {"const": tag}}}, "then": {"properties": members}} for tag, members in branches]}
    return {rules["form"]: [{"type": "object", "required": ["kind"], "properties": {"kind": {"const": tag, "x-redacao": "manter"}, **members}}
                            for tag, members in branches]}


def leaves_of(rules):
    """Each leaf's object, its name and a payload that reaches it."""
    for tag, members in rules["branches"].items():
        for name, inner in members.items():
            for holder, leaf, value in [(members, name, "secret")] if isinstance(inner, str) else leaves_of(inner):
                yield holder, leaf, {"kind": tag, name: value}


def test_a_value_that_becomes_readable_in_any_branch_is_flagged():
    r, versions, payloads, weaker = random.Random(4), [], [], []
    for i in range(COUNT):
        rules = draw_rules(r, 2)
        older = schema_of(r, rules)
        holder, name, payload = r.choice(list(leaves_of(rules)))
        before, holder[name] = holder[name], r.choice(RULES + ["manter"])
        weaker.append(RULES.index(holder[name]) < RULES.index(before))
        versions += [{"tipo": str(i), "versao": v, "schema": {"properties": {"u": s}}} for v, s in (("1.0.0", older), ("1.1.0", schema_of(r, rules)))]
        payloads.append({"u": payload})
    with Folder() as folder:
        prepare(folder, versions)
        results = [json.loads(line)["comparisons"][0] for line in folder.run("registry", "check", "--json", "t.json").out.splitlines()[1::2]]
        stored = publish_all(folder, [(str(i), v, payload) for i, payload in enumerate(payloads) for v in ("1.0.0", "1.1.0")])
    exposed = ["secret" not in json.dumps(stored[2 * i]) and "secret" in json.dumps(stored[2 * i + 1]) for i in range(COUNT)]
    missed = [i for i in range(COUNT) if exposed[i] and not results[i]["readable"]]
    invented = [i for i in range(COUNT) if results[i]["readable"] and not weaker[i]]
    print(f"# {sum(exposed)} exposed, {len(missed)} missed, {len(invented)} invented")
    for i in missed + invented:
        raise AssertionError((payloads[i], results[i], json.dumps(versions[2 * i:2 * i + 2])))
    assert sum(exposed) > COUNT // 5


if __name__ == "__main__":
    tap.run(globals())
