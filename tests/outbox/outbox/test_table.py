# outbox: every test that tests/outbox/outbox/README.md names exists, and every clause names one.
import pathlib
import re

from support import tap

ROOT = pathlib.Path(__file__).resolve().parents[3]

ROWS = re.findall(r"^\| (?!clause|report|---)(.+?) \| (.+?) \|$", (ROOT / "tests/outbox/outbox/README.md").read_text(encoding="utf-8"), re.M)


def existing():
    names = set()
    for folder in ("outbox", "relay", "unit_of_work", "transport/reaction", "transport/webhook", "transport", "../fault"):
        assert (ROOT / "tests/outbox" / folder).is_dir(), folder
        for source in (ROOT / "tests/outbox" / folder).glob("*.c"):
            names |= set(re.findall(r"\b(?:TEST|ON_A_FRESH_DATABASE|cmocka_unit_test)\((\w+)\)|^    {\"(\w+)\", \w+(?:, [\w |]+)?},$",
                                    source.read_text(encoding="utf-8"), re.M))
    names = {re.sub(r"^[A-Z]\d+_", "", name) for pair in names for name in pair if name}  # the page omits a numbered prefix
    webhook = (ROOT / "tests/program/cli/test_webhook.py").read_text(encoding="utf-8")
    examples = (ROOT / "tests/examples/test_examples.py").read_text(encoding="utf-8")
    return names | set(re.findall(r"^def (test_\w+)\(", webhook, re.M)) | set(re.findall(r"^def test_(\w+)\(", examples, re.M))


def test_every_clause_names_tests_that_exist():
    assert len(ROWS) >= 34, ROWS
    known = existing()
    for clause, cell in ROWS:
        tests = re.findall(r"`(\w+)`", cell)
        assert tests and set(tests) <= known, (clause, set(tests) - known)


if __name__ == "__main__":
    tap.run(globals())
