"""A Markdown page with generated blocks, whose table rows keep their written descriptions."""
import re
from collections.abc import Iterable, Sequence


class Page:
    def __init__(self, text: str) -> None:
        self.text = text
        self.added: list[str] = []
        self.undescribed: list[str] = []
        generated = "".join(re.findall(r"<!-- generated: .*?<!-- end -->", text, re.S))
        rows = ([cell.strip() for cell in re.split(r"(?<!\\)\|", line)[1:-1]] for line in generated.splitlines() if line.startswith("| `"))
        self.rows = {name: row[1:] for row in rows for name in re.findall(r"`([^`]+)`", row[0])}

    def described(self, name: str, from_source: Sequence[str]) -> list[str]:
        """The last cells of the entry's row on the page, or `from_source` for a new entry."""
        if name in self.rows:
            cells = self.rows[name][-len(from_source):]
        else:
            cells = [cell.replace("|", "\\|") for cell in from_source]
            self.added.append(name)
        if not all(cells):
            self.undescribed.append(name)
        return cells

    def replace(self, block: str, content: str) -> None:
        self.text, count = re.subn(rf"(<!-- generated: {block} -->\n).*?(<!-- end -->)", lambda m: f"{m[1]}\n{content}\n{m[2]}", self.text, flags=re.S)
        if count != 1:
            raise SystemExit(f"the page needs exactly one block `<!-- generated: {block} -->`")


def table(headings: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    return "".join(f"| {' | '.join(row)} |\n" for row in [headings, ["---"] * len(headings), *rows])


def merged(rows: Iterable[Sequence[str]]) -> list[list[str]]:
    """Joins the names of rows that have the same description. The joined row stands where the first one did."""
    names: dict[tuple[str, ...], list[str]] = {}
    for name, *description in rows:
        names.setdefault(tuple(description), []).append(name)
    return [[", ".join(group), *description] for description, group in names.items()]


def first_sentence(comment: str) -> str:
    return re.split(r"(?<=\.) ", " ".join(comment.split()))[0]
