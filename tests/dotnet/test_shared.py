"""test_shared.py BUILD: two modules share one outbox on PostgreSQL, from their first migrations on the last release's packages to this tree's."""
import functools
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

from release import previous
from release.deployment import ROOT, Deployment
from release.dotnet_application import RECORDED, Application, connection_string, pack, use_sdk
from support import tap

BUILD = pathlib.Path(sys.argv[1]).resolve()
SCRATCH = tempfile.TemporaryDirectory()
OLD, NEW = pathlib.Path(SCRATCH.name, "old"), pathlib.Path(SCRATCH.name, "new")
MODULES = ("Sales", "Purchasing")
WARNING = "each have a table orders, and share the outbox outbox"


def migrate_and_build(application: Application, name: str, output: pathlib.Path) -> None:
    for module in MODULES:
        application.command(application.ef, "migrations", "add", name, "--no-build", "--context", f"{module}Db", "--output-dir", f"Migrations/{module}",
                            Database=f"Host={application.folder}")
    application.command("dotnet", "build", "--no-restore")
    shutil.copytree(application.output, output)


@functools.cache
def updated() -> Application:
    """Builds OLD and NEW. With the variable Qualified, NEW calls UseSharedSchema."""
    use_sdk()
    application = Application(RECORDED[-1], previous.build_nuget(), SCRATCH.name, BUILD / "shared-nuget-cache", ROOT / "tests/dotnet/shared")
    migrate_and_build(application, "First", OLD)
    program, call = application.folder / "Program.cs", 't.UseSchema("outbox")'
    program.write_text(program.read_text().replace(call, f'builder.Configuration["Qualified"] is null ? {call} : t.UseSharedSchema("outbox")'))
    application.build_on(pack(BUILD))
    migrate_and_build(application, "Update", NEW)
    return application


def run(build: pathlib.Path, site: Deployment, *words: str, **variables: str) -> str:
    done = subprocess.run([build / "Depot", *words], cwd=build, capture_output=True, text=True, timeout=300, check=False,
                          env=os.environ | variables | {"Database": connection_string(site), "Logging__LogLevel__Default": "Warning"})
    assert done.returncode == 0, done.stdout[-4000:] + done.stderr[-4000:]
    return done.stdout


def assert_current(site: Deployment) -> None:
    """The program's own installation finds nothing to change."""
    def schema() -> list[str]:
        dump = subprocess.check_output(["pg_dump", "--schema-only", "--schema=outbox", site.url()], text=True)
        return [line for line in dump.splitlines() if not line.startswith("\\")]

    before = schema()
    subprocess.run([BUILD / "trilha", "outbox", "install", "--store", connection_string(site), "--schema", "outbox"], stdout=subprocess.DEVNULL, check=True)
    assert schema() == before


def test_each_module_installs_the_outbox_and_only_its_own_route() -> None:
    for module in MODULES:
        migration = next(updated().folder.glob(f"Migrations/{module}/*_First.cs")).read_text()
        assert re.findall(r'\.(\w+Trilha\w*)\(schema: "outbox"', migration) == ["InstallTrilha", "AddTrilhaRoute", "RemoveTrilhaRoute"], migration


def test_stored_lanes_keep_their_keys_through_an_upgrade_and_its_rollback_and_the_log_names_the_shared_order() -> None:
    updated()
    with Deployment("postgresql", BUILD / "trilha") as site:
        run(OLD, site)
        output = run(NEW, site, "deliver", Messages="4")
        assert re.findall("handled (.*)", output) == [f"orders/1: {name} {{ Step = {step} }}" for step in (1, 2) for name in ("Sold", "Bought")], output
        assert output.count(WARNING) == 1, output
        assert_current(site)
        assert len(re.findall("handled orders/1: .* 3", run(OLD, site, "deliver", Messages="2"))) == 2


def test_a_new_database_takes_one_modules_old_migration_after_anothers_upgrade_and_qualified_tables_have_their_own_order() -> None:
    updated()
    with Deployment("postgresql", BUILD / "trilha") as site:
        output = run(NEW, site, "deliver", Messages="2", Qualified="1")
        assert sorted(re.findall("handled (.*):", output)) == ["purchasing.orders/1", "sales.orders/1"] and WARNING not in output, output
        assert_current(site)


with SCRATCH:
    tap.run(globals())
