"""The functions that the public headers export."""
import pathlib
import re

from .page import Page, first_sentence, merged, table

DECLARATION = re.compile(r"(?:/\*\*(?!<)((?:(?!\*/).)*)\*/\s*)?^TRILHA_API\s[^;(]*?(\w+)\(", re.S | re.M)


def fill(root: pathlib.Path, page: Page) -> None:
    listed: list[list[str]] = []
    unlisted = set(re.findall(r"^trilha_\w+", (root / "src/api/lib/exports.txt").read_text(encoding="utf-8"), re.M))
    for header in sorted((root / "include/trilha").glob("*.h"), key=lambda path: (path.name != "trilha.h", path.name)):
        rows = []
        for comment, name in DECLARATION.findall(header.read_text(encoding="utf-8")):
            unlisted.discard(name)
            rows.append([f"`{name}`", *page.described(name, [first_sentence(re.sub(r"\n \*", " ", comment))])])
        if rows:
            listed += [[f"**[trilha/{header.name}](../../include/trilha/{header.name})**", ""], *merged(rows)]
    for header in (root / "include/trilha/private").glob("*.h"):  # exported for the language packages alone
        unlisted -= {name for _, name in DECLARATION.findall(header.read_text(encoding="utf-8"))}
    page.undescribed += sorted(unlisted)
    page.replace("functions", table(["functions", "purpose"], listed))
