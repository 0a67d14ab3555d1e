# support: validates a server's answers against docs/openapi.yaml.
import json

from support import program, tap

try:
    import yaml
except ImportError:
    yaml = None


def document():
    if yaml is None:
        tap.skip("PyYAML is not installed")

    class UniqueKeys(yaml.SafeLoader):
        def construct_mapping(self, node: yaml.MappingNode, deep: bool = False) -> dict:
            keys = [key.value for key, _ in node.value]
            assert len(set(keys)) == len(keys), f"a duplicate key {node.start_mark}"
            return super().construct_mapping(node, deep)

    return yaml.load((program.ROOT / "docs/openapi.yaml").read_text(encoding="utf-8"), UniqueKeys)


def resolved(api, node):
    while "$ref" in node:
        found = api
        for part in node["$ref"][2:].split("/"):
            found = found[part]
        node = found
    return node


def check(api, server, kept, where, operation, answer):
    assert str(answer.status) in operation["responses"], (where, answer)
    content = resolved(api, operation["responses"][str(answer.status)])["content"]
    kind = answer.headers["content-type"]
    assert kind in content, (where, answer)
    kept.setdefault(json.dumps(content[kind]["schema"]), []).append((where, answer.json()))


def validated(api, server, kept):
    """Every body against its schema, by our own validator."""
    for number, (schema, found) in enumerate(kept.items()):
        server.store.write("answer.schema.json", json.dumps({**json.loads(schema), "components": api["components"]}))
        server.store.write("answers.jsonl", "".join(json.dumps(body) + "\n" for _, body in found))
        outcome = server.store.run("schema", "validate", "--schema", "answer.schema.json", "answers.jsonl")
        assert outcome.status == 0, (number, schema, [where for where, _ in found][:5], outcome)
