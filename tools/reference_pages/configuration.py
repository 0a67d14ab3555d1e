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
    """What the setting accepts; empty for text, and where the default shows it."""
    if "enum" in schema:
        return ", ".join(f"`{value}`" for value in schema["enum"])
    if schema.get("type") == "array":
        items = values(schema["items"])
        return f"list of {items}" if items else "" if "default" in schema else "list"
    if "minimum" in schema and "maximum" in schema:
        return f"{schema['minimum']:,}–{schema['maximum']:,}"
    return ""


def default(schema: Schema, required: bool) -> str:
    if "default" not in schema:
        return "required" if required else ""
    return f"`{schema['default'] if isinstance(schema['default'], str) else json.dumps(schema['default'])}`"


def default_and_values(schema: Schema, required: bool) -> str:
    accepted = values(schema)
    return f"{default(schema, required)} ({accepted})".lstrip() if accepted else default(schema, required)


def introduction(document: Schema, section: str) -> str:
    """A paragraph with the description of a top-level section, if it has one."""
    description = document["properties"].get(section, {}).get("description")
    return f"{description}.\n\n" if description else ""


def fill(root: pathlib.Path, page: Page) -> None:
    sections: dict[str, list[list[str]]] = {}
    document = json.loads((root / "docs/trilha.schema.json").read_text(encoding="utf-8"))
    for name, schema, required in settings(document):
        if name not in page.rows:
            page.added.append(name)
        if not schema.get("description"):
            page.undescribed.append(name)
        effect = schema.get("description", "").replace("|", "\\|").replace("*", "\\*").rstrip(".") + "."
        section = re.match(r"serve\.\w+(?=\.)|\w+(?=[.\[])", name)
        sections.setdefault(section[0] if section else "Top level", []).append([f"`{name}`", default_and_values(schema, required), effect])
    headings = ["setting", "default (values)", "effect"]
    page.replace("settings", "\n".join(f"## {title}\n\n{introduction(document, title)}{table(headings, rows)}" for title, rows in sections.items()))
