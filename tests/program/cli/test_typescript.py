# cli: `registry typescript`, checked by the real compiler against the npm package, the validator and redaction.
import json
import re
import subprocess

from support import tap
from support.program import ROOT, Folder

HERE = ROOT / "tests/program/cli/generators"
PACKAGE = ROOT / "bindings" / "node"
PYTHON = ROOT / "build-tools" / "test" / "bin" / "python"
KEEP = {"x-redacao": "manter"}
STRING, NUMBER = {"type": "string"}, {"type": "number"}

ORDER = {"id": "7f1c1d0e-8a55-4c59-9d56-3a1f6f0b9e21", "phone": None, "total": "10.56", "count": 1, "tags": ["a"],
         "scores": [1, None, 3], "size": [20, 30], "attrs": {"color": "red"}, "shipping": None}
ORDERS = (ORDER, [{"phone": "555", "shipping": {"city": "Recife"}}],
          [{"count": "1"}, {"count": None}, {"id": ...}, {"scores": ["x"]}, {"size": [1]}, {"size": [1, 2, 3]}, {"attrs": {"color": 1}},
           {"shipping": {}}])
LEAF = {"label": "b", "weight": 2, "children": []}
SHAPES = ({"pet": {"kind": "cat", "lives": 9}, "size": "small", "content-type": 1, "tree": {**LEAF, "children": [{**LEAF, "children": [LEAF]}]}},
          [{"pet": {"kind": "dog", "owner": "Ana"}, "size": 'it\'s "big"', "note": None, "content-type": "text"}],
          [{"pet": {"kind": "dog", "lives": 9}}, {"pet": {"kind": "fish"}}, {"size": "huge"}, {"note": 1}, {"content-type": True},
           {"tree": {**LEAF, "children": [{**LEAF, "children": [{**LEAF, "weight": "2"}]}]}}])

ODD_NAMES = ["", "a b", "1st", "it's", 'say "x"', "back\\slash", "line\nbreak", "\u2028", "*/", "${x}`", "ação", "日本", "😀", "new", "readonly",
             "constructor", "toString"]
ODD = {**KEEP, "type": "object", "description": "*/ ; /* \u2028 \x1b[31m *\r/ **// \n@ts-expect-error",
       "properties": {name: {"enum": [name], "description": "@ts-expect-error " + name} for name in ODD_NAMES}}
KEYWORDS = {
    **KEEP, "type": "object", "required": ["id"], "unevaluatedProperties": False,
    "$defs": {"json": {"anyOf": [STRING, {"type": "array", "items": {"$ref": "#/$defs/json"}},
                                 {"type": "object", "additionalProperties": {"$ref": "#/$defs/json"}}]},
              "named": {"properties": {"name": STRING}, "required": ["name"]}},
    "allOf": [{"properties": {"id": NUMBER}}],
    "properties": {
        "json": {"$ref": "#/$defs/json"}, "self": {"$ref": "#"}, "any": True, "none": False,
        "both": {"$ref": "#/$defs/named", "properties": {"age": NUMBER}},
        "either": {"type": "object", "properties": {"a": NUMBER, "b": NUMBER}, "anyOf": [{"required": ["a"]}, {"required": ["b"]}]},
        "fixed": {"enum": [-1.5, None, [1, "a"], {"k": {}}]},
        "row": {"type": "array", "prefixItems": [STRING, {"type": ["number", "null"]}], "items": {"type": "boolean"}, "minItems": 1},
        "headers": {"type": "object", "patternProperties": {"^x-": NUMBER}, "additionalProperties": False, "properties": {"host": STRING}},
        "other": {"$ref": "urn:trilha:1 it's odd:1.0.0"}},
    "if": {"required": ["any"]}, "then": {"properties": {"reason": STRING}}}
REDACTED = {"type": "object", "required": ["who", "secret", "lat", "lng", "list", "removed", "age"], "additionalProperties": False, "properties": {
    "who": {**STRING, **KEEP}, "secret": {**NUMBER, "x-redacao": {"selar": {"titular": "/who"}}},
    "age": {"enum": [1, 2], "x-redacao": "hash"}, "removed": {"type": "object", "properties": {"x": {**STRING, "x-redacao": "remover"}}},
    "lat": {**NUMBER, "x-redacao": {"arredondar": 1}}, "lng": {**NUMBER, "x-redacao": {"arredondar": 1}},
    "list": {"type": "array", "items": {"anyOf": [{**NUMBER, **KEEP}, {**STRING, "x-redacao": "remover"}]}}}}
DYNAMIC = {**KEEP, "$id": "urn:example:outer", "type": "object", "properties": {"list": {"$ref": "urn:example:list"}}, "$defs": {
    "item": {"$dynamicAnchor": "item", **STRING},
    "list": {"$id": "urn:example:list", "type": "array", "items": {"$dynamicRef": "#item"}, "$defs": {"item": {"$dynamicAnchor": "item", **NUMBER}}}}}
WRITTEN = {
    "dynamic": (DYNAMIC, ({"list": ["a"]}, [], [{"list": "a"}])),
    "1 it's odd": (ODD, ({}, [{name: name for name in ODD_NAMES}], [{name: "other"} for name in ODD_NAMES])),
    "keywords": (KEYWORDS, (
        {"id": 1},
        [{"json": {"a": ["b", {"c": []}]}, "self": {"id": 2}, "any": [None], "reason": "r", "both": {"name": "n", "age": 1}, "either": {"b": 1},
          "fixed": {"k": {}}, "row": ["a", None, True], "headers": {"host": "h", "x-n": 1}, "other": {"new": "new"}}, {"fixed": -1.5, "row": ["a"]}],
        [{"json": {"a": [1]}}, {"self": {}}, {"none": 1}, {"both": {"age": 1}}, {"either": {}}, {"fixed": [1]}, {"row": []}, {"row": ["a", 1, 2]},
         {"headers": {"x-n": True}}, {"other": {"new": "old"}}, {"any": 1, "reason": 1}, {"misspelt": 1}])),
    "redacted": (REDACTED, ({"who": "w", "secret": 1, "age": 2, "removed": {"x": "x"}, "lat": 1.25, "lng": 2.25, "list": [1, "s"]}, [], [{"age": 3}])),
}

USES = """
import type { EventBus, StoredEventTypes } from 'trilha';
import type { Outbox } from 'trilha/outbox';
declare const bus: EventBus, outbox: Outbox;
declare function is<T>(value: T): void;

bus.inscrever('demanda.recebida', 'D-2', ({ payload }) => {
  is<string>(payload.cidadao_id);
  is<boolean | undefined>(payload.urgente); // only version 1.1.0 has it
});
void bus.consume({ colonia: 'D-2', tipos: ['redacted', 'pydantic.shapes'], handler: (event) => {
  if (event.tipo === 'redacted') {
    is<[string, string, number, number | undefined]>([event.payload.who, event.payload.age, event.payload.lat, event.payload.secret]);
    // @ts-expect-error it is sealed
    is<number>(event.payload.secret);
    // @ts-expect-error there is no such field
    is(event.payload.misspelt);
    is<Record<string, unknown>>(event.payload);
    // @ts-expect-error it is not stored
    is<object | undefined>(event.payload.removed);
  } else {
    is<string>(event.payload.tree.children[0]!.children[0]!.weight);
    if (event.payload.pet.kind === 'cat') is<number>(event.payload.pet.lives);
    // @ts-expect-error it is removed
    else is(event.payload.pet.owner);
  }
} });
void bus.publicar({ tipo: 'versions', origem: 'o', versao_schema: '2.0.0', payload: { n: 'text' } });
// @ts-expect-error of another version
void bus.publicar({ tipo: 'versions', origem: 'o', versao_schema: '10.0.0', payload: { n: 'text' } });
// @ts-expect-error deprecated
void bus.publicar({ tipo: 'versions', origem: 'o', payload: { n: 1 } });
void outbox.enqueue({}, { message_type: 'keywords', aggregate_type: 'a', aggregate_key: 'k', payload: { id: 1 } });
// @ts-expect-error no number
void outbox.enqueue({}, { message_type: 'keywords', aggregate_type: 'a', aggregate_key: 'k', payload: { id: '1' } });
"""


def generated(*command):
    return json.loads(subprocess.run(command, stdout=subprocess.PIPE, check=True).stdout)


def version(tipo, schema, versao="1.0.0", **more):
    return {"tipo": tipo, "versao": versao, "schema": schema, **more}


def holding(kind):
    return {**KEEP, "type": "object", "required": ["n"], "properties": {"n": kind}}


def payloads(base, changes):
    return [{name: value for name, value in {**base, **change}.items() if value is not ...} for change in changes]


def compile_with_package(folder, program):
    folder.write("program.ts", program)
    (folder.path / "node_modules").mkdir()
    (folder.path / "node_modules" / "trilha").symlink_to(PACKAGE)
    subprocess.run([PACKAGE / "scripts" / "compile"], check=True)
    done = subprocess.run([PACKAGE / "node_modules" / ".bin" / "tsc", "--noEmit", "--strict", "--exactOptionalPropertyTypes", "--skipLibCheck",
                           "--noUncheckedIndexedAccess", "--module", "nodenext", "--lib", "es2023", "types.ts", "program.ts"],
                          cwd=folder.path, capture_output=True, text=True, check=False)
    lines = program.split("\n")
    quoted = ["\n".join(lines[int(n) - 1:int(n) + 1]) for n in re.findall(r"^program\.ts\((\d+)", done.stdout, re.M)]
    assert done.returncode == 0, "\n".join([done.stdout, done.stderr, *quoted])


def test_the_compiler_agrees_with_the_validator_and_with_what_is_stored():
    cases = dict(WRITTEN)
    for name, samples in ("generate", ORDERS), ("shapes", SHAPES):
        schemas = {**generated("node", HERE / f"{name}.mjs"), **generated(PYTHON, HERE / f"{name}.py")}
        cases |= {tipo: (schema, samples) for tipo, schema in schemas.items()}
    with Folder() as folder:
        def run(*words, **more):
            return folder.run(*words, TRILHA_KEYRING="file:keys", **more)
        folder.write("t.json", json.dumps([*(version(tipo, schema) for tipo, (schema, _) in cases.items()),
                                           version("versions", holding(NUMBER), status="deprecated"),
                                           version("versions", holding(STRING), "2.0.0"), version("versions", holding(NUMBER), "10.0.0")]))
        sources = ["t.json", str(ROOT / "examples" / "types")]
        made = folder.run("registry", "typescript", *sources)  # there is no store yet
        assert made.status == 0 and "\x1b" not in made.out and "\u2028" not in made.out, made
        folder.write("types.ts", made.out)
        assert folder.run("registry", "typescript", *reversed(sources), "t.json").out == made.out
        assert folder.run("init").status == 0 and folder.run("keyring", "add", "keys", "--kid", "k1").status == 0
        assert run("registry", "apply", *sources).status == 0

        program, stream, valid = USES, "", 0
        for tipo, (_, (base, right, wrong)) in cases.items():
            for prefix, changes in ("", [{}, *right]), ("// @ts-expect-error\n", wrong):
                for payload in payloads(base, changes):
                    dto = json.dumps({"tipo": tipo, "origem": "o", "payload": payload})
                    program += f"{prefix}void bus.publicar({dto});\n"
                    stream += dto + "\n"
            valid += 1 + len(right)
        assert run("publish", "--ndjson", stdin=stream).status == 1
        stored = [json.loads(line) for line in run("events", "replay").out.split("\n") if line]
        assert len(stored) == valid
        for event in stored:
            program += f"is<StoredEventTypes[{json.dumps(event['tipo'])}]>({json.dumps(event['payload'])});\n"
        compile_with_package(folder, program)


def test_the_store_supplies_what_the_files_lack():
    with Folder() as folder:
        folder.write("a.json", json.dumps([version("a.b", holding(NUMBER), descricao="The first"), version("a-b", holding(STRING))]))
        folder.write("c.json", json.dumps(version("c", holding({"$ref": "urn:trilha:a.b:1.0.0"}))))
        assert folder.run("init").status == 0 and folder.run("registry", "apply", "a.json").status == 0
        registered = folder.run("registry", "typescript")
        assert registered.out == folder.run("registry", "typescript", "a.json").out
        assert "/** The first */\nexport type ABV1_0_0_2 = {\n  n: number;\n};" in registered.out, registered
        assert "export type CV1_0_0_Part = {\n  n: number;\n};" in folder.run("registry", "typescript", "c.json").out


def test_a_refused_version_is_named_and_nothing_is_printed():
    good = version("a", holding(NUMBER))
    with Folder() as folder:
        for other, code in ((version("b", holding({"$ref": "#/nowhere"})), "SCHEMA_REF_UNRESOLVED"),
                            (version("b", {"type": "object"}), "REDACTION_NO_RULES"),
                            (version("a", holding(STRING)), "EVENT_TYPE_VERSION_CONFLICT")):
            folder.write("t.json", json.dumps([good, other]))
            done = folder.run("registry", "typescript", "t.json")
            assert done.status != 0 and done.out == "" and code in done.err and f"{other['tipo']}@1.0.0" in done.err, done


if __name__ == "__main__":
    tap.run(globals())
