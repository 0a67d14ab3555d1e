# tidy: rules about lists and documents: what the code has and what the documents say of it agree.
import os
import re
from collections.abc import Iterator

from .source import Tree

FAULTS = "tests/fault/fault-points.md"
LIMITS = "docs/reference/limits.md"
DIAGNOSTICS = "docs/reference/diagnostics.md"

SQL_COLUMNS_MAX = 120
# The longer lines that these files may keep: those of release 0.1.0, and the installer's, whose text databases and users' migrations hold.
LONG_SQL_LINES = {
    "sql/dev/seed.sql": 3, "sql/postgres/install/indexes.sql": 11, "sql/postgres/install/locks.sql": 50, "sql/postgres/install/rights.sql": 71,
    "sql/postgres/install/script.sql": 12, "sql/postgres/install/unchanged.sql": 5, "sql/postgres/queries/delivery.sql": 29,
    "sql/postgres/queries/events.sql": 18, "sql/postgres/queries/migrate.sql": 9, "sql/postgres/queries/registry.sql": 6,
    "sql/postgres/queries/session.sql": 29, "sql/postgres/unit_of_work/queries.sql": 7, "sql/sqlite/outbox/import.sql": 11,
    "sql/sqlite/queries/colony.sql": 15, "sql/sqlite/queries/connection.sql": 8, "sql/sqlite/queries/delivery.sql": 49,
    "sql/sqlite/queries/events.sql": 12, "sql/sqlite/queries/registry.sql": 5, "sql/sqlite/unit_of_work/queries.sql": 3,
}

# Data of others, and the texts that must name what they forbid.
EXEMPT = ("tests/data/", "tests/tools/", "tools/tidy_rules/", "tests/fuzz/corpus/")
UNFINISHED = re.compile(r"\b(TODO|FIXME|XXX|HACK)\b")
MACHINE_PATH = re.compile(r"(?<![\w.~:/$}<)-])/(work|farm|root|Users|home/\w+)/")
POINT = re.compile(r"[a-z0-9]+(\.[a-z0-9_]+){2,}\Z")
# What users read, and citations of documents that they do not have.
MANUAL = ("docs/", "man/", "packaging/", "examples/", "console/", "Makefile")
CITATION = re.compile(r"\b([Rr]ulings?|field report|(requirement|[Ss]pecification|especificação|[Ss]ection|seção) [A-Z]?\d|the specification|da especificação)|\([RB]\d{1,2}\)|§"
                      r"|\b[BEGORT]\d{1,2}_")
READERS_OWN = re.compile(r"node_modules|^src/.*\.[jt]s$")  # files of the reader's own Node project
REPOSITORY_PATH = re.compile(r"(?<![\w/.$}-])(?:\.\./)*(?:bench|bindings|docs|examples|include|packaging|shared|sql|src|tests|tools)/[a-z0-9_./-]*[a-z0-9](?![\w*<{$-])")


def nothing_is_marked_unfinished(tree):
    for path, text in tree.texts():
        if path.startswith(EXEMPT):
            continue
        for number, line in enumerate(text.split("\n"), 1):
            if UNFINISHED.search(line):
                yield path, number, f"unfinished: {line.strip()[:80]}"


def no_path_of_one_machine(tree):
    for path, text in tree.texts():
        if path.startswith(EXEMPT):
            continue
        for number, line in enumerate(text.split("\n"), 1):
            if MACHINE_PATH.search(line):
                yield path, number, f"a path of one machine: {line.strip()[:80]}"


def what_users_read(tree):
    """(path, line number, text) of every line of the manual and every string of the program."""
    for path, text in tree.texts():
        if path.startswith(MANUAL) or (path.endswith(".md") and not path.startswith(EXEMPT)):
            yield from ((path, number, line) for number, line in enumerate(text.split("\n"), 1))
    yield from ((source.path, number, text) for source in tree.c_files("src/") for number, text in source.strings)


def users_read_no_name_of_an_absent_file(tree):
    for path, number, line in what_users_read(tree):
        if not path.endswith((".md", ".1", ".c", ".h")):
            continue
        for name in REPOSITORY_PATH.findall(line):
            beside = os.path.normpath(os.path.join(os.path.dirname(path), name))
            if not any(tree.has(each) for each in (name, beside) if not each.startswith("..")) and not READERS_OWN.search(name):
                yield path, number, f"names {name}, which the repository does not have"


def users_read_no_citation_of_absent_documents(tree):
    for path, number, line in what_users_read(tree):
        cited = CITATION.search(line)
        if cited:
            yield path, number, f"cites a document that readers do not have ('{cited.group(0)}'): give the reason in place"


def literal_after(source, line_index, column):
    """The string literal that begins at or after a place, read from the original text."""
    rest = "\n".join([source.text.split("\n")[line_index][column:]] + source.text.split("\n")[line_index + 1:line_index + 4])
    match = re.match(r'[^";]*?"((?:[^"\\]|\\.)*)"', rest)
    return match.group(1) if match else None


def calls_with_literal(tree, word, *prefixes):
    for source in tree.c_files(*prefixes):
        for index, line in enumerate(source.without_preprocessor()):
            for match in re.finditer(rf"\b{word}\s*\(", line):
                yield source.path, index + 1, literal_after(source, index, match.end())


def listed_in(tree, document):
    """Names in backquotes at the beginning of a table row or list item of the document: {name: line}."""
    found = {}
    for number, line in enumerate((tree.text(document) or "").split("\n"), 1):
        match = re.match(r"\s*[|*-]\s*`([^`]+(?:`, `[^`]+)*)`", line)
        for name in match.group(1).split("`, `") if match else []:
            found.setdefault(name, number)
    return found


def compare(tree, document, used, what):
    """Both ways: what is used must be listed, what is listed must be used. `used` is {name: (path, line)}."""
    if not tree.has(document):
        return
    listed = listed_in(tree, document)
    for name in sorted(set(used) - set(listed)):
        yield used[name][0], used[name][1], f"{what} '{name}' is not listed in {document}"
    for name in sorted(set(listed) - set(used)):
        yield document, listed[name], f"{what} '{name}' is listed but nowhere in the code"


def fault_points_are_unique_and_listed(tree):
    used = {}
    for path, line, name in calls_with_literal(tree, "TRILHA_FAULT", "src/"):
        if name is None or not POINT.match(name):
            yield path, line, f"a fault point is named room.verb.moment, not '{name}'"
        elif name in used:
            yield path, line, f"fault point '{name}' stands also at {used[name][0]}:{used[name][1]}"
        else:
            used[name] = (path, line)
    if used and not tree.has(FAULTS):
        path, line = next(iter(used.values()))
        yield path, line, f"there are fault points but no {FAULTS}"
    yield from compare(tree, FAULTS, used, "fault point")


def limits_are_listed(tree):
    used = {}
    for source in tree.c_files("src/", "include/"):
        for number, line in enumerate(source.lines, 1):
            defined = re.match(r"\s*#\s*define\s+(TRILHA_\w+)\b(?!\()", line)
            names = [defined.group(1)] if defined else re.findall(r"\b(TRILHA_\w+)\s*=(?!=)", line)
            for name in names:
                if re.search(r"_MAX(_|$)|\w_LIMIT(_|$)", name[len("TRILHA_"):]):
                    used.setdefault(name, (source.path, number))
    if tree.has(LIMITS):
        text = tree.text(LIMITS)
        for name in sorted(used):
            if f"`{name}`" not in text:
                yield used[name][0], used[name][1], f"limit '{name}' is not listed in {LIMITS}"
        for number, line in enumerate(text.split("\n"), 1):
            for name in re.findall(r"`(TRILHA_\w+_MAX\w*|TRILHA_\w+_LIMIT\w*)`", line):
                if name not in used:
                    yield LIMITS, number, f"limit '{name}' is listed but nowhere in the code"


def emitted_names(tree):
    """(path, line, name) of each diagnostic. A name that a variable holds stands in its file as a constant."""
    dotted = r"[a-z0-9_]+(\.[a-z0-9_]+)+\Z"
    for source in tree.c_files("src/"):
        if source.path == "src/foundation/base/diagnostics.c" or source.path.endswith(".h"):
            continue
        for index, line in enumerate(source.without_preprocessor()):
            for match in re.finditer(r"\btrilha_emit\s*\(", line):
                rest = "\n".join([source.text.split("\n")[index][match.end():]] + source.text.split("\n")[index + 1:index + 4])
                third = re.match(r"[^,]*,[^,]*,\s*(?:\"([^\"]*)\"|(\w+)\s*,)", rest)
                if third and third.group(1) is not None:
                    yield source.path, index + 1, third.group(1) if re.match(dotted, third.group(1)) else None
                    continue
                constants = [name for _, name in source.strings if re.match(dotted, name)] if third else []
                yield from ((source.path, index + 1, name) for name in constants or [None])


def diagnostics_are_listed(tree):
    used = {}
    for path, line, name in emitted_names(tree):
        if name is None:
            yield path, line, "a diagnostic is emitted under a literal name like event.published"
        else:
            used.setdefault(name, (path, line))
    yield from compare(tree, DIAGNOSTICS, used, "diagnostic")


def anchors_of(text):
    """What headings can be linked as, the way the common renderers do."""
    anchors = set(re.findall(r'<a (?:id|name)="([^"]+)"', text))
    for heading in re.findall(r"^#+\s+(.*?)\s*#*\s*$", re.sub(r"^```.*?^```", "", text, flags=re.M | re.S), re.M):
        plain = re.sub(r"\[([^\]]*)\]\([^)]*\)", r"\1", heading).replace("`", "")
        anchors.add(re.sub(r"[^\w\- ]", "", plain.lower()).replace(" ", "-"))
    return anchors


def links_of_documents_resolve(tree):
    for path, text in tree.texts():
        if not path.endswith(".md") or path.startswith(EXEMPT):
            continue
        prose = re.sub(r"^```.*?^```", lambda m: "\n" * m.group(0).count("\n"), text, flags=re.M | re.S)
        for number, line in enumerate(prose.split("\n"), 1):
            for target in re.findall(r"\]\(([^)\s]+)(?:\s+\"[^\"]*\")?\)", re.sub(r"`[^`]*`", "", line)):
                if re.match(r"[a-z][a-z0-9+.-]*:", target):
                    continue
                file, _, anchor = target.partition("#")
                found = os.path.normpath(os.path.join(os.path.dirname(path), file)) if file else path
                if found.startswith("..") or not tree.has(found):
                    yield path, number, f"the link to {target} leads nowhere"
                elif anchor and found.endswith(".md") and anchor not in anchors_of(tree.text(found) or ""):
                    yield path, number, f"the link to {target} names no heading there"


def sql_queries_say_their_locks_and_index(tree):
    for path, text in tree.texts():
        if not re.match(r"sql/.*/queries/.*\.sql$", path):
            continue
        lines = text.split("\n")
        for number, line in enumerate(lines, 1):
            below = lines[number] if number < len(lines) else ""
            # Statements that only open, close or set up a transaction touch no table.
            if re.match(r"--\s*name:", line) and re.match(r"\s*(SELECT|INSERT|UPDATE|DELETE|WITH|MERGE|LOCK)\b", below, re.I):
                yield path, number, "a query begins with a comment on its locks and its index"


def sql_lines_are_short(tree: Tree) -> Iterator[tuple[str, int, str]]:
    pinned = "".join(text for path, text in tree.texts() if path.endswith("/migrations.sha256"))
    for path, text in tree.texts():
        if not re.fullmatch(r"sql/.*\.sql", path) or re.search(r"(schema|\d_\w*routines)\.sql$", path) or path in pinned:
            continue
        long = [number for number, line in enumerate(text.split("\n"), 1) if len(line) > SQL_COLUMNS_MAX]
        allowed = LONG_SQL_LINES.get(path, 0)
        if len(long) > allowed:
            for number in long[allowed:]:
                yield path, number, f"the file has {len(long)} lines over {SQL_COLUMNS_MAX} columns, and may have {allowed}: write one clause a line"


def programs_can_be_run(tree):
    for path, text in tree.texts():
        if text.startswith("#!") and not os.access(os.path.join(tree.root, path), os.X_OK):
            yield path, 1, "begins with #! but has no run bit"


RULES = [nothing_is_marked_unfinished, no_path_of_one_machine, users_read_no_citation_of_absent_documents,
         users_read_no_name_of_an_absent_file, fault_points_are_unique_and_listed,
         limits_are_listed, diagnostics_are_listed, links_of_documents_resolve,
         sql_queries_say_their_locks_and_index, sql_lines_are_short, programs_can_be_run]
