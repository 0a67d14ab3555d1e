"""The PostgreSQL functions for applications, with the duties that may call them, and the names of all other routines."""
import pathlib
import re
import textwrap

from .page import Page, first_sentence, table

ROUTINE = re.compile(r"((?:^--.*\n)*)^CREATE (?:OR REPLACE )?(?:FUNCTION|PROCEDURE) (?:\{\{p\}\}|core\.)(\w+)(\((?s:.*?))\s+(?:LANGUAGE|AS \$)", re.M)
# What applications may call, in the page's order. Each keeps its arguments and results from release to release. Every other routine is internal.
PUBLIC = {
    "outbox": ["outbox_enqueue", "outbox_enqueue_delayed", "outbox_cancel_delayed", "inbox_accept", "inbox_accept_ordered", "inbox_finish",
               "outbox_audit_write", "outbox_tenant_audit_write", "outbox_require_standby", "outbox_route_add", "outbox_route_remove",
               "outbox_grant", "outbox_revoke", "outbox_reset"],
    "core": ["audit_write", "tenant_audit_write", "require_standby", "delivery_confirm", "cursors_advance", "events_with_ids",
             "trilha_grant", "trilha_revoke"],
}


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
        holders = duties(root / "sql/postgres/rights" / part)
        if missing := [name for name in PUBLIC[part] if name not in holders or name not in defined]:
            raise SystemExit(f"applications call {', '.join(missing)}, which the migrations or the rights manifests lack")
        rows = []
        for name in PUBLIC[part]:
            signature, comment = defined[name]
            rows.append([f"`{prefix}{name}`", ", ".join(holders[name]) or "the owner", *page.described(prefix + name, [first_sentence(comment)])])
            signatures.append(textwrap.fill(prefix + name + signature, 120, subsequent_indent="    "))
        page.replace(part, table(["function", "duties", "purpose"], rows))
        others = [f"`{prefix}{name}`" for name in sorted(holders) if name not in PUBLIC[part]]
        internal.append(textwrap.fill(", ".join(others) + ".", 150) + "\n")
    page.replace("signatures", "```text\n" + "\n".join(signatures) + "\n```\n")
    page.replace("internal", "\n".join(internal))
