"""The TypeScript types of the console and of the npm package, from the schemas of docs/openapi.yaml."""
import pathlib
import textwrap
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any

import yaml

Schema = Mapping[str, Any]

NOTICE = "// Generated from docs/openapi.yaml by `make reference`. Do not edit.\n"
COLUMNS = 120
SCALARS = {"string": "string", "integer": "number", "number": "number", "boolean": "boolean", "null": "null"}

# The schemas that the npm package exports, and its names for them. A schema that they refer to is written in place.
NODE_NAMES = {
    "MessageStatus": "MessageStatus",
    "ReceiptFact": "ReceiptFact",
    "PayloadDiff": "PayloadDiff",
    "OutboxMetric": "OutboxMetric",
    "OutboxLane": "OutboxLane",
    "OutboxMessage": "MessageRecord",
    "OutboxDelivery": "MessageDelivery",
    "OutboxAttempt": "MessageAttempt",
    "OutboxRevision": "MessageRevision",
    "OutboxKnown": "MessageReceipt",
    "OutboxAttemptsRevealed": "RevealedErrors",
    "OutboxCorrected": "CorrectedMessage",
    "OutboxResent": "ResentMessages",
    "OutboxPurged": "PurgedRows",
}
# Only a lane whose messages were deleted by hand lacks a head. As in .NET, callers need not check for that.
NODE_TYPES = {"OutboxLane.message_id": "string", "OutboxLane.message_type": "string", "OutboxLane.head_at": "string"}
# console/src/core/json.js keeps users' documents as JSON text.
CONSOLE_TYPES = {
    "Event.payload": "string",
    "CloudEvent.data": "string",
    "AuditRow.metadata": "string",
    "EventType.schema": "string | boolean | null",
}


def referred(schema: Schema) -> str:
    return str(schema["$ref"]).rpartition("/")[2]


def comment(schema: Schema, indent: str) -> str:
    text = " ".join(schema.get("description", "").replace("*/", "*\\/").split())
    if not text:
        return ""
    if len(line := f"{indent}/** {text} */") <= COLUMNS:
        return line + "\n"
    lines = textwrap.fill(text, COLUMNS, initial_indent=f"{indent} * ", subsequent_indent=f"{indent} * ")
    return f"{indent}/**\n{lines}\n{indent} */\n"


def literal(value: object) -> str:
    return f"'{value}'" if isinstance(value, str) else "null" if value is None else str(value).lower()


@dataclass
class Writer:
    schemas: Mapping[str, Schema]
    names: Mapping[str, str]
    overrides: Mapping[str, str] = field(default_factory=dict)  # by "Schema.member"

    def module(self) -> str:
        return "\n".join([NOTICE, *(self.declaration(schema, name) for schema, name in self.names.items())])

    def declaration(self, key: str, name: str) -> str:
        schema = self.schemas[key]
        if schema.get("type") == "object" and "properties" in schema:
            return f"{comment(schema, '')}export interface {name} {self.record(schema, '', key)}\n"
        return f"{comment(schema, '')}export type {name} = {self.type(schema, '')};\n"

    def type(self, schema: Schema, indent: str) -> str:
        return " | ".join(dict.fromkeys(self.alternatives(schema, indent)))

    def alternatives(self, schema: Schema, indent: str) -> Iterator[str]:
        if "$ref" in schema:
            key = referred(schema)
            yield from [self.names[key]] if key in self.names else self.alternatives(self.schemas[key], indent)
        elif "enum" in schema or "const" in schema:
            yield from map(literal, schema.get("enum") or [schema["const"]])
        elif "type" in schema:
            for kind in schema["type"] if isinstance(schema["type"], list) else [schema["type"]]:
                yield SCALARS.get(kind) or (self.array if kind == "array" else self.record)(schema, indent)
        elif "allOf" in schema:
            yield " & ".join(self.operand(part, indent) for part in schema["allOf"])
        elif parts := schema.get("oneOf") or schema.get("anyOf"):
            for part in parts:
                yield from self.alternatives(part, indent)
        else:
            yield "unknown"

    def operand(self, schema: Schema, indent: str) -> str:
        parts = list(dict.fromkeys(self.alternatives(schema, indent)))
        return parts[0] if len(parts) == 1 and "allOf" not in schema else f"({' | '.join(parts)})"

    def array(self, schema: Schema, indent: str) -> str:
        return self.operand(schema.get("items", {}), indent) + "[]"

    def record(self, schema: Schema, indent: str, key: str = "") -> str:
        if "properties" not in schema:
            values = schema.get("additionalProperties")
            return f"Record<string, {self.type(values, indent) if isinstance(values, dict) else 'unknown'}>"
        inner, lines = indent + "  ", []
        for name, member in schema["properties"].items():
            written = self.overrides.get(f"{key}.{name}") or self.type(member, inner)
            optional = "" if name in schema.get("required", ()) else "?"
            lines.append(f"{comment(member, inner)}{inner}{name if name.isidentifier() else literal(name)}{optional}: {written};\n")
        return f"{{\n{''.join(lines)}{indent}}}"


def references(node: object) -> Iterator[str]:
    if isinstance(node, dict) and "$ref" in node:
        yield referred(node)
    for child in node.values() if isinstance(node, dict) else node if isinstance(node, list) else ():
        yield from references(child)


def records_of_responses(api: Schema) -> list[str]:
    """The object schemas that a route's response can contain, in the order of the description."""
    schemas = api["components"]["schemas"]
    pending = [name for path in api["paths"].values() for operation in path.values() for name in references(operation["responses"])]
    reached = set()
    while pending:
        if (name := pending.pop()) in schemas and name not in reached:
            reached.add(name)
            pending += references(schemas[name])
    return [name for name in schemas if name in reached and "properties" in schemas[name]]


def modules(root: pathlib.Path) -> dict[str, str]:
    """The text of each generated file, by its path."""
    api = yaml.load((root / "docs/openapi.yaml").read_text(encoding="utf-8"), getattr(yaml, "CSafeLoader", yaml.SafeLoader))
    schemas = api["components"]["schemas"]
    console = Writer(schemas, {name: name for name in records_of_responses(api)}, CONSOLE_TYPES)
    node = Writer(schemas, NODE_NAMES, NODE_TYPES)
    return {"console/src/records.d.ts": console.module(), "bindings/node/src/relay/outbox-records.ts": node.module()}
