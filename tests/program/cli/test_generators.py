# cli: schemas from the real generators register without a warning and store what their author meant.
import json
import subprocess

from program import ROOT, Folder, tap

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


if __name__ == "__main__":
    tap.run(globals())
