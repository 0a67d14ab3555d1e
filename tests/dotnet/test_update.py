"""test_update.py BUILD: an application on the last release's packages is updated to this tree's under traffic, and rolled back."""
import contextlib
import functools
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable

from release import previous
from release.deployment import HERE, LAST, ROOT, Deployment
from release.dotnet_application import CONTEXTS, RECORDED, Application, connection_string, kept_folder
from support import tap, wait_until

BUILD = pathlib.Path(sys.argv[1]).resolve()
SCRATCH = tempfile.TemporaryDirectory()
LAST_MIGRATION = max(line.rpartition("/")[2] for path in HERE.glob("*/migrations.sha256") for line in path.read_text().splitlines())
TIMEOUT_S = 180
# A save's lease ends whole seconds after its message's creation, and a claim's does not.
LEASED_BY_A_SAVE = """SELECT l.aggregate_id FROM outbox_depot.outbox_lane l JOIN outbox_depot.outbox_message m USING (aggregate_id)
    WHERE l.state = 'L' AND m.aggregate_sequence = l.head_sequence AND extract(epoch FROM l.due_at - m.created_at) % 1 = 0"""


@functools.cache
def updated() -> Application:
    """Builds the folder old, follows the steps of an update, and builds the folder new. Both lie beside the application's."""
    source = ROOT / "tests/dotnet/update"
    with kept_folder(BUILD, "rolled-back", source, *(HERE / each / "dotnet" for each in RECORDED)) as (folder, packages, is_stale):
        application = Application(LAST, previous.build_nuget() if is_stale else packages, folder, BUILD / "update-nuget-cache", is_built=not is_stale)
        if is_stale:
            shutil.copy(source / "Program.cs", application.folder)
            application.command("dotnet", "build", "--no-restore")
            shutil.move(application.output, folder / "old")

            application.build_on(packages)
            application.add_migrations("Update")
            shutil.move(application.output, folder / "new")
    return application


class Replica(contextlib.ExitStack):
    def __init__(self, build: pathlib.Path, site: Deployment) -> None:
        super().__init__()
        self.site, self.output = site, self.enter_context(tempfile.NamedTemporaryFile())
        self.process = self.enter_context(subprocess.Popen([build / "Depot"], cwd=build, stdin=subprocess.PIPE, stdout=self.output, stderr=self.output,
                                                           env=os.environ | {"Database": connection_string(site)}, bufsize=0))
        self.callback(self.process.kill)

    def log(self) -> str:
        return pathlib.Path(self.output.name).read_text()

    def until(self, condition: Callable[[], bool]) -> None:
        wait_until(condition, lambda: self.log()[-4000:], TIMEOUT_S, pause_s=0.2, process=self.process)

    def await_line(self, text: str) -> None:
        self.until(lambda: text in self.log())

    def effects(self) -> list[dict[str, object]]:
        return self.site.query(f"""SELECT "Step", "Content" FROM effects WHERE "Name" = '{self.process.pid}' ORDER BY "Id" """)

    def await_more_effects(self) -> None:
        goal = len(self.effects()) + 3
        self.until(lambda: len(self.effects()) >= goal)

    def stop(self) -> None:
        self.await_more_effects()
        self.process.stdin.close()
        assert self.process.wait(TIMEOUT_S) == 0 and "fail:" not in self.log().partition("started")[2], self.log()[-4000:]

    def check_effects(self) -> int:
        saved = self.site.query(f"""SELECT "Step" FROM "Numbers" WHERE "Name" = '{self.process.pid}'""")[0]["Step"]
        assert self.effects() == [{"Step": step, "Content": "attempt 1"} for step in range(1, saved + 1)], self.effects()
        return saved


def migrate_at_once(replicas: list[Replica]) -> None:
    for replica in replicas:
        replica.await_line("pending model changes: False")
    for replica in replicas:
        replica.process.stdin.write(b"\n")
    for replica in replicas:
        replica.await_line("started")
        replica.await_more_effects()


def update_and_roll_back(store: str) -> None:
    builds = updated().folder.parent
    with Deployment(store, BUILD / "trilha") as site, contextlib.ExitStack() as running:
        old, new, rolled_back = ([running.enter_context(Replica(builds / name, site)) for _ in range(count)]
                                 for name, count in (("old", 1), ("new", 3), ("old", 1)))
        for starting, stopping in ((old, []), (new, old), (rolled_back, new), ([], rolled_back)):
            migrate_at_once(starting)
            if store == "postgresql" and new in (starting, stopping):
                wait_until(lambda: site.query(LEASED_BY_A_SAVE), "no save has leased its lane beside the older replica", TIMEOUT_S)
            for replica in stopping:
                replica.stop()
        print(f"# {sum(replica.check_effects() for replica in old + new + rolled_back)} messages")
        pending = [BUILD / "trilha", "outbox", "install", "--store", connection_string(site), "--schema", "outbox_depot", "--print-sql", "--pending"]
        assert subprocess.check_output(pending) == b""


def test_the_migration_upgrades_only_the_schemas_that_have_changed() -> None:
    folders = {"InstallTrilha": "outbox", "InstallTrilhaAudit": "migrations"}
    expected = [call for call, folder in folders.items() if any(path.name > LAST_MIGRATION for path in ROOT.glob(f"sql/*/{folder}/2*.sql"))]
    for store in CONTEXTS:
        migration = next(updated().folder.glob(f"Migrations/{store}/*_Update.cs")).read_text()
        assert re.findall(r"migrationBuilder\.(\w+)", migration) == expected, migration


def test_an_update_and_its_rollback_fail_no_save_and_use_no_attempt_on_postgresql() -> None:
    update_and_roll_back("postgresql")


def test_an_update_and_its_rollback_fail_no_save_and_use_no_attempt_on_sqlite() -> None:
    update_and_roll_back("sqlite")


def test_the_build_refuses_packages_of_two_versions() -> None:
    variables, project = updated().variables, pathlib.Path(SCRATCH.name, "mixed/Mixed.csproj")
    project.parent.mkdir()
    project.write_text(f"""<Project Sdk="Microsoft.NET.Sdk">
      <PropertyGroup><TargetFramework>net11.0</TargetFramework></PropertyGroup>
      <ItemGroup>
        <PackageReference Include="Trilha" Version="$(TrilhaVersion)" />
        <PackageReference Include="Trilha.Relay" Version="{LAST}" />
      </ItemGroup>
    </Project>""")
    built = subprocess.run(["dotnet", "build", project], env=os.environ | variables, capture_output=True, text=True, check=False)
    assert built.returncode != 0 and re.search(f"Update all Trilha packages together.* Trilha.Relay {LAST}", built.stdout), built.stdout


with SCRATCH:
    tap.run(globals())
