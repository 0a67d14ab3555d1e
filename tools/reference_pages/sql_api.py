"""The routines that the PostgreSQL migrations create, with the duties that may call them."""
import pathlib
import re
import textwrap

from .page import Page, first_sentence, table

ROUTINE = re.compile(r"((?:^--.*\n)*)^CREATE (?:OR REPLACE )?(?:FUNCTION|PROCEDURE) (?:\{\{p\}\}|core\.)(\w+)(\((?s:.*?))\s+(?:LANGUAGE|AS \$)", re.M)
# An outbox function with one of these duties is meant for applications. Any other routine is described by adding a row for it.
APPLICATION_DUTIES = {"producer", "consumer", "operator"}
# The duties that programs call functions with. Those of the others are mostly called through commands, so only the schema snapshots have their signatures.
SIGNATURE_DUTIES = {"producer", "consumer", "colony", "owner"}
DUTY_ORDER = ["producer", "consumer", "colony", "owner", "reader", "operator", "relay", "writer"]


def duties(folder: pathlib.Path) -> dict[str, list[str]]:
    found: dict[str, list[str]] = {}
    for path in sorted(folder.glob("*.rights")):
        for name, listed in re.findall(r"^function +(\w+) *([a-z,]*)", path.read_text(encoding="utf-8"), re.M):
            found.setdefault(name, []).extend(filter(None, listed.split(",")))
    return found


def definitions(folder: pathlib.Path) -> dict[str, tuple[str, str]]:
    """The signature and the comment of each routine's newest definition."""
    found = {}
    for path in sorted(folder.glob("[0-9]*.sql")):
        for comment, name, signature in ROUTINE.findall(path.read_text(encoding="utf-8")):
            found[name] = (" ".join(re.sub(r"--.*", "", signature).replace("{{p}}", "").split()), comment.replace("--", " "))
    return found


def fill(root: pathlib.Path, page: Page) -> None:
    signatures, internal = [], []
    for part, folder, prefix in (("outbox", "outbox", ""), ("core", "migrations", "core.")):
        defined = definitions(root / "sql/postgres" / folder)
        groups: dict[tuple[str, ...], list[list[str]]] = {}
        others = []
        for name, holders in sorted(duties(root / "sql/postgres/rights" / part).items()):
            if prefix + name not in page.rows and not (part == "outbox" and APPLICATION_DUTIES.intersection(holders)):
                others.append(f"`{prefix}{name}`")
                continue
            signature, comment = defined[name]
            allowed = tuple(sorted(holders or ["owner"], key=DUTY_ORDER.index))
            groups.setdefault(allowed, []).append([f"`{prefix}{name}`", *page.described(prefix + name, [first_sentence(comment)])])
            if SIGNATURE_DUTIES.intersection(allowed):
                signatures.append(textwrap.fill(prefix + name + signature, 120, subsequent_indent="    "))
        page.replace(part, "\n".join(table([f"function for {' or '.join(allowed)}", "purpose"], groups[allowed])
                                     for allowed in sorted(groups, key=lambda allowed: [DUTY_ORDER.index(duty) for duty in allowed])))
        internal.append(textwrap.fill(", ".join(others) + ".", 150) + "\n")
    page.replace("signatures", "```text\n" + "\n".join(signatures) + "\n```\n")
    page.replace("internal", "\n".join(internal))
