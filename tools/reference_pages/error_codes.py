"""The error codes that the C, SQL, TypeScript and C# sources can report."""
import json
import pathlib
import re

from .page import Page, merged, table

CODE = r"[A-Z][A-Z0-9]*(?:_[A-Z0-9]+)"
LITERAL = r'"(?:[^"\\]|\\.)*"'
# A status, a code, perhaps an errno, and perhaps the message.
RAISED = re.compile(rf'\bTRILHA_([A-Z_]+),\s*"({CODE}*)"(?:,\s*(?:\w*errno,\s*)?((?:{LITERAL}\s*)+))?')
# Codes also reach an error through variables and tables.
NAMED = re.compile(rf'(?<!getenv\()"((?!TRILHA_|OTEL_){CODE}+)"')
# In these, such literals are column headings or names of environment variables.
OTHER_NAMES = ("src/program/cli/", "src/net/otlp/settings.c")
IN_SQL = re.compile(rf"'({CODE}+)[:']")
IN_TYPESCRIPT = re.compile(rf"(?:code: |code = |\[)'((?!TRILHA_|REQUIRES_NEW){CODE}+)'")  # the second is a mode of @Transactional()
# The first advice for a new code, by its status.
ADVICE = {
    "INVALID": "Correct the input as the message says.",
    "USAGE": "Correct the argument or option that the message names.",
    "NOT_FOUND": "Check the name or id.",
    "CONFLICT": "Read the current state, then decide whether to repeat the call.",
    "LIMIT": "Stay within the [limit](limits.md).",
    "UNAVAILABLE": "Retry later.",
    "TIMEOUT": "Retry, or allow more time.",
    "DENIED": "Grant the permission that the message names.",
    "IO": "Check the path, its permissions and the free space.",
}


def codes(root: pathlib.Path) -> dict[str, list[str]]:
    """Each code with a first meaning and advice, which are empty where the source gives none."""
    found: dict[str, list[str]] = {}
    for path in sorted((root / "src").rglob("*.[ch]")):
        text = re.sub(r"(?m)^\s*(?:/\*|\* ).*", "", path.read_text(encoding="utf-8"))  # without comment lines
        for status, code, literals in RAISED.findall(text):
            if status.startswith("CLI_") or all(found.get(code, [""])):
                continue
            message = re.sub(r"%[-.*\d]*(?:ll|z|l)?[a-z]", "…", "".join(part[1:-1] for part in re.findall(LITERAL, literals))).replace('\\"', '"')
            found[code] = [f"{message[:1].upper()}{message[1:]}." if message else "", ADVICE.get(status, "")]
        if not path.relative_to(root).as_posix().startswith(OTHER_NAMES) or path == root / "src/program/cli/core/errors.c":
            for code in NAMED.findall(text):
                found.setdefault(code, ["", ""])
    for path in (root / "sql").rglob("*.sql"):
        for code in IN_SQL.findall(path.read_text(encoding="utf-8")):
            found.setdefault(code, ["", ""])
    for path in (root / "bindings/node/src").rglob("*.ts"):
        for code in IN_TYPESCRIPT.findall(path.read_text(encoding="utf-8")):
            found.setdefault(code, ["", ""])
    for path in (root / "bindings/dotnet/src").rglob("*.cs"):
        for code in NAMED.findall(path.read_text(encoding="utf-8")):
            found.setdefault(code, ["", ""])
    for rule in json.loads((root / "sql/errors.json").read_text(encoding="utf-8"))["rules"]:
        found.setdefault(rule["code"], ["", ""])
    return found


def fill(root: pathlib.Path, page: Page) -> None:
    rows = [[f"`{code}`", *page.described(code, first)] for code, first in sorted(codes(root).items())]
    page.replace("codes", table(["code", "meaning", "what to do"], merged(rows)))
