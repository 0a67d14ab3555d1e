# release: released migrations never change, and a schema carries only what its own release and the one before it call.
import hashlib
import pathlib
import re
import runpy
import shutil
import tempfile

from release.deployment import HERE, LAST, ROOT
from support import tap

VERSION = re.search(r'TRILHA_VERSION "(.*)"', (ROOT / "include/trilha/version.h").read_text())[1]
REPLACED = re.compile(r"^-- replaced in: (\S+)$", re.M)
DEFINITION = re.compile(r"^(CREATE|ALTER|GRANT|REVOKE|COMMENT)\b.*? (FUNCTION|PROCEDURE) (?<!EXECUTE FUNCTION ).*", re.M)
# Where a routine is called from, apart from other routines. The snapshots have the triggers, views and defaults.
CALLERS = ("sql/postgres/queries/*", "sql/postgres/outbox/[a-z]*", "sql/postgres/install/*", "sql/postgres/unit_of_work/*", "src/**/*.c",
           "bindings/node/src/**/*.ts", "bindings/dotnet/src/**/*.cs", "docs/[egor]*/*.md", "tools/routines")
SNAPSHOTS = ("sql/postgres/schema.sql", "sql/postgres/outbox_schema.sql")


def changed_migrations(tree):
    released = {name: digest for path in HERE.glob("*/migrations.sha256") for digest, name in map(str.split, path.read_text().splitlines())}
    found = [f"{name} is released and must not change: add a migration instead" for name, digest in released.items()
             if not (tree / name).exists() or hashlib.sha256((tree / name).read_bytes()).hexdigest() != digest]
    for name in (str(path.relative_to(tree)) for path in tree.glob("sql/*/*/[0-9]*.sql")):
        if name not in released and any(name < other for other in released if other.startswith(name.rpartition("/")[0])):
            found.append(f"{name} sorts before a released migration: new and upgraded databases would apply them in different orders")
    return found


def test_released_migrations_are_unchanged():
    assert not (found := changed_migrations(ROOT)), "\n".join(found)


def test_the_frozen_sql_of_the_dotnet_migrations_is_unchanged():
    found = {f"{hashlib.sha256(path.read_bytes()).hexdigest()}  {path.relative_to(ROOT)}" for path in ROOT.glob("bindings/dotnet/src/Trilha/Sql/Releases/*")}
    assert not (changed := found ^ set((HERE / "dotnet-sql.sha256").read_text().splitlines())), changed


def test_an_edited_a_deleted_and_a_backdated_migration_are_found():
    with tempfile.TemporaryDirectory() as folder:
        sql = shutil.copytree(ROOT / "sql", pathlib.Path(folder, "sql"))
        with open(sql / "postgres/outbox/20261130030100_inbox.sql", "a", encoding="utf-8") as file:
            file.write("-- only a comment\n")
        (sql / "sqlite/migrations/20261130010200_registry.sql").unlink()
        (sql / "sqlite/outbox/20261130030001_early.sql").write_text("SELECT 1;\n")
        assert len(changed_migrations(sql.parent)) == len(changed_migrations(ROOT)) + 3


def test_every_list_with_new_migrations_ends_with_a_mark_that_names_the_last_release():
    released = "".join(path.read_text() for path in HERE.glob("*/migrations.sha256"))
    for last in (max(ROOT.glob(f"sql/{store}/{part}/[0-9]*.sql")).relative_to(ROOT) for store in ("postgres", "sqlite") for part in ("migrations", "outbox")):
        mark = f"_needs_{LAST.replace('.', '_')}"
        assert str(last) in released or last.stem.endswith(mark), f"add a migration TIME{mark} after {last}"


def words(text):
    return set(re.findall(r"\w+", re.sub(r"(?m)--\s.*", "", text)))


def read_routines():
    """By name, the text of each overload and variant."""
    read = runpy.run_path(str(ROOT / "tools/routines"))["read_routines"]
    return {(part, name): [each.comment + each.sql for each in definitions] for part in ("core", "outbox") for name, definitions in read(ROOT, part).items()}


def called_from_outside():
    texts = [path.read_text(encoding="utf-8") for pattern in CALLERS for path in ROOT.glob(pattern) if path.name != "sql-api.md"]
    texts.append((ROOT / "docs/reference/sql-api.md").read_text(encoding="utf-8").partition("\n## Internal")[0])
    texts += [DEFINITION.sub("", (ROOT / path).read_text(encoding="utf-8")) for path in SNAPSHOTS]
    return set().union(*map(words, texts))


def outdated(routines, called, version):
    """Finds routines by name, so only its mark shows that an overload is replaced."""
    current = {key: [text for text in texts if not REPLACED.search(text)] for key, texts in routines.items()}
    used = set()
    while reached := {key for key in routines if key[1] in called} - used:
        used |= reached
        called = called.union(*(words(text) for key in reached for text in current[key]))
    found = []
    for (part, name), texts in sorted(routines.items()):
        if any(mark.split(".")[:2] != version.split(".")[:2] for text in texts for mark in REPLACED.findall(text)):
            found.append(f"{part}/{name}: an earlier release replaced it, so drop it")
        elif current[part, name] and (part, name) not in used:
            found.append(f"{part}/{name}: nothing calls it; drop it, or if {LAST} calls it, add the line `-- replaced in: {version}`")
    return found


def test_no_replaced_routine_outlives_one_release():
    assert not (found := outdated(read_routines(), called_from_outside(), VERSION)), "\n".join(found)


def test_an_overdue_routine_is_found_and_so_is_one_that_only_a_replaced_routine_calls():
    routines = {("core", "new"): ["shared()"], ("core", "shared"): [""], ("core", "old"): ["-- replaced in: 1.1.0\nshared(); own()"], ("core", "own"): [""]}
    for version, expected in (("1.1.0", ["core/own"]), ("1.1.1", ["core/own"]), ("1.2.0", ["core/old", "core/own"])):
        assert [line.partition(":")[0] for line in outdated(routines, {"new"}, version)] == expected, version


tap.run(globals())
