"""The settings of trilha.yaml, from its JSON Schema."""
import json
import pathlib
import re
from collections.abc import Iterator
from typing import Any

from .page import Page, table

Schema = dict[str, Any]


def settings(schema: Schema, prefix: str = "") -> Iterator[tuple[str, Schema, bool]]:
    """The dotted name and the schema of each setting, and whether it is required."""
    for key, member in schema["properties"].items():
        if "properties" in member:
            yield from settings(member, f"{prefix}{key}.")
        elif "properties" in member.get("items", {}):
            yield from settings(member["items"], f"{prefix}{key}[].")
        else:
            yield prefix + key, member, key in schema.get("required", [])


def values(schema: Schema) -> str:
    if "enum" in schema:
        return ", ".join(f"`{value}`" for value in schema["enum"])
    if schema.get("type") == "array":
        return f"list of {values(schema['items'])}"
    if "minimum" in schema and "maximum" in schema:
        return f"{schema['minimum']:,} to {schema['maximum']:,}"
    return {"string": "text", "boolean": "`true`, `false`"}.get(schema.get("type", ""), "any")


def default(schema: Schema, required: bool) -> str:
    if "default" not in schema:
        return "required" if required else "unset"
    return f"`{schema['default'] if isinstance(schema['default'], str) else json.dumps(schema['default'])}`"


def fill(root: pathlib.Path, page: Page) -> None:
    sections: dict[str, list[list[str]]] = {}
    for name, schema, required in settings(json.loads((root / "docs/trilha.schema.json").read_text(encoding="utf-8"))):
        if name not in page.rows:
            page.added.append(name)
        if not schema.get("description"):
            page.undescribed.append(name)
        effect = schema.get("description", "").replace("|", "\\|").replace("*", "\\*").rstrip(".") + "."
        section = re.match(r"serve\.\w+(?=\.)|\w+(?=[.\[])", name)
        sections.setdefault(section[0] if section else "Top level", []).append([f"`{name}`", default(schema, required), values(schema), effect])
    page.replace("settings", "\n".join(f"## {title}\n\n{table(['setting', 'default', 'values', 'effect'], rows)}" for title, rows in sections.items()))
