# cli: schemas from the real generators register without a warning and store what their author meant.
import json
import subprocess

from support import tap
from support.program import ROOT, Folder

HERE = ROOT / "tests/program/cli/generators"
ORDER = {"id": "7f1c1d0e-8a55-4c59-9d56-3a1f6f0b9e21", "phone": None, "total": "10.56", "count": 1, "tags": [],
         "scores": [1, None, 3], "size": [20, 30], "attrs": {"color": "red"}, "shipping": None}


def holds_for(*command):
    schemas = json.loads(subprocess.run(command, stdout=subprocess.PIPE, check=True).stdout)
    with Folder() as folder:
        def run(*words, **more):
            return folder.run(*words, TRILHA_KEYRING="file:keys", **more)
        assert folder.run("init").status == 0 and folder.run("keyring", "add", "keys", "--kid", "k1").status == 0
        folder.write("t.json", json.dumps([{"tipo": name, "versao": "1.0.0", "schema": s} for name, s in schemas.items()]))
        applied = run("registry", "apply", "--strict", "t.json")
        assert applied.status == 0 and applied.err == "", applied
        second = {**ORDER, "phone": "555", "tags": ["a"], "shipping": {"city": "Recife"}}
        for name in schemas:
            for payload, status in (ORDER, 0), (second, 0), ({**ORDER, "count": 0}, 3), ({**ORDER, "size": [1, "x"]}, 3):
                done = run("publish", "--type", name, "--origin", "shop", "-", stdin=json.dumps(payload))
                assert done.status == status, (name, payload, done)
        stored = [json.loads(line)["payload"] for line in run("events", "replay").out.splitlines()]
        assert stored[::2] == [{**ORDER, "total": "10.6"}] * len(schemas), stored
        for payload in stored[1::2]:
            assert payload["phone"].startswith("h1:k1:") and {**payload, "phone": "555"} == {**second, "total": "10.6"}


def test_zod_typebox_and_their_openapi_forms():
    holds_for("node", HERE / "generate.mjs")


def test_pydantic():
    holds_for(ROOT / "build-tools" / "test" / "bin" / "python", HERE / "generate.py")


def changes_are_compatible(histories):
    """With compatibility required, every step registers, and the last version is breaking when taken back."""
    def versions(order):
        return json.dumps([{"tipo": name, "versao": f"1.{i}.0", "schema": {**s, "x-redacao": "manter", "x-trilha": {"compatibilidade": "exigir"}}}
                           for name, steps in histories.items() for i, s in enumerate(order(steps))])
    with Folder() as folder:
        assert folder.run("init").status == 0
        checked = folder.run("registry", "check", "-", stdin=versions(list))
        assert checked.status == 0 and checked.out.count("compatible with") == 6 * len(histories), checked
        undone = folder.run("registry", "check", "-", stdin=versions(lambda steps: [steps[2], steps[1]]))
        assert undone.out.count("breaking against") == undone.out.count(": the first of") == len(histories), undone
        assert (applied := folder.run("registry", "apply", "-", stdin=versions(list))).status == 0, applied


def test_an_optional_field_and_a_branch_are_compatible_in_zod_and_typebox():
    changes_are_compatible(json.loads(subprocess.run(["node", HERE / "changes.mjs"], stdout=subprocess.PIPE, check=True).stdout))


def test_an_optional_field_and_a_branch_are_compatible_in_pydantic():
    command = [ROOT / "build-tools" / "test" / "bin" / "python", HERE / "changes.py"]
    changes_are_compatible(json.loads(subprocess.run(command, stdout=subprocess.PIPE, check=True).stdout))


def test_an_optional_field_and_a_branch_are_compatible_with_nullable_references_and_inheritance():
    """The forms that NJsonSchema uses for a nullable reference and a derived class, written by hand."""
    def ref(name):
        return {"$ref": f"#/definitions/{name}"}

    def derived(name, **fields):
        return {"allOf": [ref("Rule"), {"type": "object", "properties": {"Kind": {"enum": [name]}, **fields}}]}

    def step(n):
        any_rule = {"oneOf": [{"type": "null"}, ref("Price"), *([ref("Not")] if n >= 2 else []), ref("All")]}
        money = {"Cents": {"type": "integer", "format": "int32"}, **({"Currency": {"type": ["null", "string"]}} if n >= 3 else {})}
        return {"type": "object", "additionalProperties": False, "properties": {"Rule": any_rule}, "definitions": {
            "Rule": {"type": "object", "x-abstract": True, "required": ["Kind"], "properties": {"Kind": {"type": "string"}}},
            "Money": {"type": "object", "additionalProperties": False, "properties": money},
            "Price": derived("Price", Least={"oneOf": [{"type": "null"}, ref("Money")]}), "Not": derived("Not", Rule=any_rule),
            "All": derived("All", Rules={"type": ["array", "null"], "items": any_rule}, **({"Note": {"type": ["null", "string"]}} if n >= 1 else {}))}}
    changes_are_compatible({"inherited": [step(n) for n in range(4)]})


if __name__ == "__main__":
    tap.run(globals())
