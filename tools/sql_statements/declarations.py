"""Reads the declarations of the shared statements. sql/README.md describes their syntax."""
import dataclasses
import re
from collections.abc import Iterable
from pathlib import Path

ACCESS = ("reads", "writes", "writes_unsynced", "alters", "writes_keys", "erases")
# For each type, how PostgreSQL's SQL may cast a parameter first.
CASTS = {"text": ("text",), "json": ("text",), "uuid": ("text", "uuid"), "int": ("int8",), "bool": ("int8",), "time": ("timestamptz",)}
# A struct that stands for several parameters: its C type, and its members in their order.
GROUPS = {"audit": ("trilha_audit_row", "entity text, entity_id text, change_type text, action text, user text, metadata json"),
          "lease": ("trilha_lease", "colonia text, grupo text, token int"),
          "partition": ("trilha_kafka_partition", "colonia text, grupo text, topic text, number int")}
# The adapters embed and run each family differently. Other files are of the family "operator".
FAMILIES = {"archive": "archive", "archive_boundary": "archive", "expiry": "archive", "partition": "archive", "subjects": "subjects"}
PARAMS_MAX = 19  # SQLite's adapter binds its clocks from ?20 on


class Refused(Exception):
    """A declaration is wrong; the text says where."""


@dataclasses.dataclass(frozen=True)
class Field:
    name: str
    type: str
    nullable: bool = False


@dataclasses.dataclass(frozen=True)
class Shape:
    """The parameters or the row of a statement."""
    owner: str  # the statement that declares them
    fields: tuple[Field, ...] = ()

    def flat(self) -> list[Field]:
        found = []
        for field in self.fields:
            members = GROUPS[field.type][1].split(", ") if field.type in GROUPS else []
            found += [Field(f"{field.name}.{name}", kind) for name, kind in map(str.split, members)] or [field]
        return found


@dataclasses.dataclass
class Statement:
    name: str
    path: Path
    sql: str
    access: str
    postgres_only: bool
    then: str | None  # the statement that the adapters run next, for its rows
    params: Shape
    row: Shape


def family_of(path: Path) -> str:
    return FAMILIES.get(path.stem, "operator")


def sections(path: Path) -> dict[str, str]:
    """The text below each name, by the name that it has as a statement."""
    parts = re.split(r"(?m)^--\s*name:\s*(\S+)\s*$", path.read_text(encoding="utf-8"))
    prefix = "archive_" if family_of(path) == "archive" else ""
    return {prefix + name.removeprefix(prefix): text for name, text in zip(parts[1::2], parts[2::2], strict=True)}


def without_comments(text: str) -> str:
    return re.sub(r"(?m)^\s*--.*$", "", text).strip()


def tag(text: str, key: str) -> str:
    return " ".join(re.findall(rf"(?m)^-- {key}: *(.*?) *$", text))


def shape_of(name: str, key: str, texts: dict[str, str]) -> Shape:
    declared = tag(texts[name], key)
    if declared.startswith("as "):
        name = declared.removeprefix("as ")
        declared = tag(texts.get(name, ""), key)
        if not declared or declared.startswith("as "):
            raise Refused(f"'{name}' declares no {key} of its own")
    types = [*CASTS, "int?", *(["time?", *GROUPS] if key == "params" else [])]
    fields: list[Field] = []
    for item in declared.split(",") if declared else []:
        match = re.fullmatch(r"\s*([a-z][a-z0-9_]*) +(\S+)\s*", item)
        if not match or match[2] not in types:
            raise Refused(f"'{item.strip()}' must be a name and one of the types {', '.join(types)}")
        if any(field.name == match[1] for field in fields):
            raise Refused(f"'{match[1]}' is declared twice")
        fields.append(Field(match[1], match[2].rstrip("?"), match[2].endswith("?")))
    return Shape(name, tuple(fields))


def check_params(statement: Statement) -> None:
    params = statement.params.flat()
    if len(params) > PARAMS_MAX:
        raise Refused(f"more than {PARAMS_MAX} parameters")
    for number, cast in re.findall(r"\$(\d+)(?:::(\w+))?", re.sub(r"'[^']*'", "", statement.sql)):
        if int(number) > len(params):
            raise Refused(f"${number} is not declared")
        field = params[int(number) - 1]
        if cast and cast not in CASTS[field.type]:
            raise Refused(f"${number} is cast to {cast}, but declared as '{field.name} {field.type}'")


def statement_of(name: str, path: Path, texts: dict[str, str]) -> Statement:
    match = re.fullmatch(rf"({'|'.join(ACCESS)})(, postgres only)?(?:, then (\w+))?", tag(texts[name], "statement"))
    if not match:
        raise Refused(f"it needs a line '-- statement: ACCESS', with one of {', '.join(ACCESS)}")
    statement = Statement(name, path, without_comments(texts[name]), match[1], bool(match[2]), match[3],
                          shape_of(name, "params", texts), shape_of(name, "row", texts))
    check_params(statement)
    return statement


def read(paths: Iterable[Path]) -> list[Statement]:
    declared = [(name, path, text) for path in paths for name, text in sections(path).items() if tag(text, "(?:statement|params|row)")]
    texts = {name: text for name, _, text in declared}
    found: dict[str, Statement] = {}
    for name, path, _ in declared:
        if name in found:
            raise Refused(f"{path}: {name}: {found[name].path} has it too")
        try:
            found[name] = statement_of(name, path, texts)
        except Refused as error:
            raise Refused(f"{path}: {name}: {error}") from None
    return list(found.values())
