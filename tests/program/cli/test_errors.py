# cli: error codes, their HTTP statuses and the reasons.
import os
import re

from support import tap
from support.program import ROOT, run
from support.stores import parsed

DOCUMENT = ROOT / "docs/reference/http-statuses.md"


def test_list_has_exact_mappings_with_reasons_then_ten_suffixes_then_400():
    rows = parsed(run("errors", "list", "--json").out)
    exact = [row for row in rows if row["rule"] == "exact"]
    assert len(exact) >= 10 and all(row["because"] for row in exact)
    assert [row["code"] for row in exact] == sorted(row["code"] for row in exact)
    assert [row["rule"] for row in rows[len(exact):]] == ["suffix"] * 10 + ["otherwise"] and rows[-1]["status"] == 400
    shown = run("errors", "list").out
    assert all(row["code"] in shown for row in rows), shown


def test_explain_names_status_rule_and_remedy():
    def explained(code):
        row = parsed(run("errors", "explain", "--json", code).out)[0]
        return row["status"], row["rule"]
    assert explained("EVENT_NOT_FOUND") == (404, "_NOT_FOUND")
    assert explained("FILTER_INVALID") == (400, "exact") and explained("AUDIT_ENTRY_INVALID") == (422, "_INVALID")
    assert explained("NOBODY_KNOWS") == (400, "otherwise")
    outcome = run("errors", "explain", "STORE_URL_INVALID")
    assert outcome.status == 0 and "--store" in outcome.err, outcome
    assert run("errors", "explain", "X" * 500).status == 0
    assert run("errors", "explain").status == 2


def test_explain_prints_the_reference_page_s_meaning_and_advice_as_plain_text():
    page = (ROOT / "docs/reference/error-codes.md").read_text(encoding="utf-8")
    rows = re.findall(r"^\| (`.*?`) \| (.*?) \| (.*) \|$", page, re.M)
    assert len(rows) == page.count("\n| `") and any("," in codes for codes, _, _ in rows)
    for codes, meaning, advice in rows:
        plain = not re.search(r"[][\\]", meaning + advice)
        for code in re.findall(r"\w+", codes):
            shown = " ".join(run("errors", "explain", code).out.split())
            assert shown.endswith(f"meaning: {meaning} what to do: {advice}") if plain else "what to do: " in shown, code
    linked = " ".join(run("errors", "explain", "AGGREGATE_SEQUENCE_REUSED").out.split())
    assert "restore procedure (docs/operating/backup-and-restore.md)" in linked and "[" not in linked, linked
    unknown = run("errors", "explain", "AGGREGATE_SEQUENCE")
    assert unknown.status == 0 and "meaning:" not in unknown.out and "no such code" in unknown.err, unknown


def test_the_documentation_is_the_table():
    codes = {}
    for row in parsed(run("errors", "list", "--json").out)[:-1]:
        codes.setdefault(row["status"], []).append(f"`{'…' if row['rule'] == 'suffix' else ''}{row['code']}`")
    table = "| status | codes |\n| --- | --- |\n" + "".join(f"| {status} | {', '.join(codes[status])} |\n" for status in sorted(codes))
    text, blocks = re.subn(r"(<!-- generated: statuses -->\n).*?(<!-- end -->)", rf"\1\n{table}\n\2", DOCUMENT.read_text(encoding="utf-8"), flags=re.S)
    if os.environ.get("TRILHA_UPDATE_DOCS"):
        DOCUMENT.write_text(text, encoding="utf-8")
    assert blocks == 1 and DOCUMENT.read_text(encoding="utf-8") == text, "TRILHA_UPDATE_DOCS=1 updates the table in docs/reference/http-statuses.md"


if __name__ == "__main__":
    tap.run(globals())
