# release: the released migrations, headers, symbols, subcommands, flags and settings are all still there, unchanged.
"""test_api.py PROGRAM SHARED_LIBRARY CC"""
import hashlib
import pathlib
import shutil
import sys
import tempfile

from release import headers, surface
from release.deployment import HERE, RELEASES, ROOT, Deployment
from support import tap

PROGRAM, LIBRARY, CC = sys.argv[1:4]
SCRATCH = tempfile.TemporaryDirectory()
HEADERS = {release: pathlib.Path(SCRATCH.name, release, "include") for release in RELEASES}
OLD_HEADERS = HEADERS["0.1.0"]


def changed_migrations(tree):
    released = {name: digest for path in HERE.glob("*/migrations.sha256") for digest, name in map(str.split, path.read_text().splitlines())}
    found = [f"{name} is released and must not change: add a migration instead" for name, digest in released.items()
             if not (tree / name).exists() or hashlib.sha256((tree / name).read_bytes()).hexdigest() != digest]
    for name in (str(path.relative_to(tree)) for path in tree.glob("sql/*/*/[0-9]*.sql")):
        if name not in released and any(name < other for other in released if other.startswith(name.rpartition("/")[0])):
            found.append(f"{name} sorts before a released migration: new and upgraded databases would apply them in different orders")
    return found


def with_edited_headers(check, header, old, new, source=OLD_HEADERS):
    with tempfile.TemporaryDirectory() as folder:
        copy = shutil.copytree(source, pathlib.Path(folder, "include"))
        text = (copy / "trilha" / header).read_text(encoding="utf-8")
        assert old in text, old
        (copy / "trilha" / header).write_text(text.replace(old, new, 1), encoding="utf-8")
        return check(copy)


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


def test_released_structs_enums_and_signatures_are_unchanged():
    for release in RELEASES:
        assert not (found := headers.breaks(CC, HEADERS[release], ROOT / "include")), (release, found)


def test_a_struct_with_a_size_may_grow_only_past_its_old_end():
    source = HEADERS["0.2.0"]

    def breaks(old, new, header):
        return with_edited_headers(lambda copy: headers.breaks(CC, source, copy), header, old, new, source)

    assert breaks("} trilha_duty_options;", "long more; } trilha_duty_options;", "setup.h") == ""
    assert "the offset of trilha_duty_options.role" in breaks("const char *role;", "long more; const char *role;", "setup.h")
    padded = "typedef struct trilha_a { size_t size; bool x; %s } trilha_a; typedef struct"
    found = with_edited_headers(lambda old: with_edited_headers(lambda new: headers.breaks(CC, old, new), "text.h", "typedef struct", padded % "bool y;"),
                                "text.h", "typedef struct", padded % "")
    assert "the padding of trilha_a" in found, found


def test_each_kind_of_change_to_a_header_is_found():
    for header, old, new, expected in (
            ("trilha.h", "} trilha_publication;", "long more; } trilha_publication;", "the size of trilha_publication"),
            ("trilha.h", "bool create;", "bool create; bool in_padding;", "the members of trilha_options"),
            ("trilha.h", "unsigned batch_max;", "int batch_max;", "the type of trilha_options.batch_max"),
            ("trilha.h", "bool create;", "bool before; bool create;", "the offset of trilha_options.create"),
            ("diagnostics.h", "TRILHA_ERROR = 3", "TRILHA_ERROR = 4", "the value of TRILHA_ERROR"),
            ("trilha.h", "trilha_close(trilha *", "trilha_close(int how, trilha *", "trilha_close"),
            ("trilha.h", "void trilha_close(", "void trilha_shut(", "trilha_close"),
            ("transport.h", "(*trilha_holding)(void *user)", "(*trilha_holding)(void *user, int more)", "trilha_holding")):
        found = with_edited_headers(lambda copy: headers.breaks(CC, OLD_HEADERS, copy), header, old, new)
        assert expected in found, (new, found)


def test_new_public_structs_begin_with_their_size():
    exceptions = {line.split()[0] for line in (HERE / "unsized-structs").read_text().splitlines() if line and line[0] != "#"}
    found = headers.cannot_grow(CC, OLD_HEADERS, ROOT / "include", exceptions)
    assert not found, found + "\nSee docs/adr/0033 and tests/release/unsized-structs."


def test_a_new_struct_that_cannot_grow_is_found():
    added = ("typedef struct trilha_a { size_t size; int x; } trilha_a; typedef struct trilha_b { int x; size_t size; } trilha_b;"
             "typedef struct trilha_c { size_t size; trilha_a inner; } trilha_c; typedef struct trilha_d { const trilha_a *x; } trilha_d;")
    found = with_edited_headers(lambda copy: headers.cannot_grow(CC, OLD_HEADERS, copy, {"trilha_d"}), "text.h", "typedef struct", added + "typedef struct")
    assert found.splitlines() == ["trilha_b does not begin with `size_t size`", "trilha_c holds trilha_a by value"], found


def test_released_symbols_subcommands_flags_and_settings_are_still_there():
    released = surface.released("program")
    with Deployment("sqlite", PROGRAM) as site:
        commands = [fact.partition(" ")[2] for fact in released if fact.startswith("subcommand ")]
        found = surface.program_facts(site, LIBRARY, ROOT, [*commands, "events forget"])
    assert not (gone := surface.missing(released, found)), "\n".join(gone)
    never = {"symbol trilha_never", "soname libtrilha.so.1", "subcommand events forget", "flag init --never", "flag init --dev VALUE",
             "flag publish -t is --tenant", "setting serve.never", "variable TRILHA_NEVER sets store"}
    assert surface.missing(never, found) == sorted(never)


def test_released_exports_of_the_npm_package_are_still_there():
    if not shutil.which("node") or not (ROOT / "bindings/node/node_modules/typescript").exists():
        tap.skip("Node and TypeScript are needed: run tools/install-tools node")
    released = surface.released("npm")
    assert "npm trilha value openBus takes 1 arguments" in released
    assert not (gone := surface.missing(released, surface.npm(ROOT))), "\n".join(gone)


def test_released_dotnet_members_are_still_there():
    released = surface.released("dotnet")
    gone = surface.missing(released, surface.dotnet(ROOT))
    assert released and not gone, "\n".join(gone)


with SCRATCH:
    for each, unpacked in HEADERS.items():
        shutil.unpack_archive(HERE / each / "include.tar.gz", unpacked.parent)
    tap.run(globals())
