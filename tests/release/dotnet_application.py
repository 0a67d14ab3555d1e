# release: builds and runs the .NET application of a release's folder, on any version of the packages.
"""The application's source is in 0.5.0/dotnet. Each later release adds the migrations that its packages generated, and its databases."""
import contextlib
import fcntl
import hashlib
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import urllib.parse
import zipfile

from release.deployment import HERE, RELEASES, ROOT, TIMEOUT_S, Deployment
from support import tap

CONTEXTS = {"sqlite": "SqliteDb", "postgresql": "PostgresDb"}
RECORDED = list(RELEASES)[4:]  # since 0.5.0


def use_sdk():
    sdk = subprocess.run([ROOT / "tools/install-dotnet", "--find"], stdout=subprocess.PIPE, text=True, check=False).stdout.strip()
    if not sdk:
        tap.skip("the .NET 11 SDK is not installed")
    os.environ.update(PATH=f"{sdk}:{os.environ['PATH']}", DOTNET_ROOT=sdk, DOTNET_CLI_TELEMETRY_OPTOUT="1", DOTNET_NOLOGO="1",
                      DOTNET_GENERATE_ASPNET_CERTIFICATE="false", MSBUILDDISABLENODEREUSE="1", UseSharedCompilation="false",
                      DOTNET_ROLL_FORWARD="Major")  # the last release's applications may target an older .NET


def pack(build):
    """Returns the folder with this tree's packages."""
    subprocess.run([ROOT / "bindings/dotnet/scripts/pack", build, build / "nuget"], stdout=sys.stderr, check=True)
    return build / "nuget"


@contextlib.contextmanager
def locked(path):
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.with_name(path.name + ".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


@contextlib.contextmanager
def kept_folder(build, name, *sources):
    """Yields a folder of the build, this tree's packages, and whether the caller must first build in that folder.

    Several programs then share one build, until the packages or a file below `sources` change."""
    use_sdk()
    packages, folder = pack(build), build / "release-dotnet" / name
    files = sorted(path for source in sources for path in source.rglob("*") if path.is_file())
    stamp = hashlib.sha256(repr([sorted(os.listdir(packages)), *map(pathlib.Path.read_bytes, files)]).encode()).hexdigest()
    with locked(folder):
        if is_stale := not (folder / stamp).exists():
            shutil.rmtree(folder, ignore_errors=True)
            folder.mkdir(parents=True)
        yield folder, packages, is_stale
        (folder / stamp).touch()


def forget_other_packs(cache, version):
    """Only a pack with a build number has a version of its own."""
    for unpacked in cache.glob("trilha*/*"):
        if unpacked.name != version or version.count(".") < 3:
            shutil.rmtree(unpacked, ignore_errors=True)  # another program may be removing it too


def version_of(packages):
    return next(packages.glob("Trilha.Relay.*.nupkg")).stem.removeprefix("Trilha.Relay.")


def connection_string(site):
    if not site.postgres:
        return f"Data Source={site.path}/trilha.db"
    url = urllib.parse.urlsplit(site.url())
    return f"Host={url.hostname};Port={url.port};Username={url.username};Password={url.password};Database={site.name}"


class Application:
    """A copy in `scratch`, built on `packages`. NuGet never unpacks a version twice, so `cache` must be the application's own."""

    def __init__(self, release, packages, scratch, cache, source=None, is_built=False):
        """`source` is a folder with other code for the same project file."""
        self.folder, self.cache = pathlib.Path(scratch, "Depot"), cache
        if is_built:
            self.use(packages)
            return
        for each in [source] if source else [HERE / each / "dotnet" for each in RECORDED[:RECORDED.index(release) + 1]]:
            shutil.copytree(each, self.folder, dirs_exist_ok=True)
        forget_other_packs(cache, version_of(packages))
        self.build_on(packages)

    def use(self, packages):
        self.framework = next(zipfile.Path(next(packages.glob("Trilha.Relay.*.nupkg")), "lib/").iterdir()).name
        self.output, self.ef = self.folder / "bin/Debug" / self.framework, self.cache / f".ef-{self.framework}/dotnet-ef"
        self.variables = {"TRILHA_PACKAGES": str(packages), "TrilhaVersion": version_of(packages), "NUGET_PACKAGES": str(self.cache)}

    def build_on(self, packages):
        """Also moves the project to the major version of .NET and EF Core that these packages have."""
        self.use(packages)
        versions = self.framework.removeprefix("net").replace(".0", ".*")
        project = (HERE / RECORDED[0] / "dotnet/Depot.csproj").read_text()
        (self.folder / "Depot.csproj").write_text(project.replace("net10.0", self.framework).replace("10.*", versions))
        with locked(self.ef.parent):
            if not self.ef.exists():
                self.command("dotnet", "tool", "install", "dotnet-ef", "--version", versions, "--tool-path", self.ef.parent)
        self.command("dotnet", "build")

    def command(self, *words, timeout=None, **variables):
        done = subprocess.run(words, cwd=self.folder, env=os.environ | self.variables | variables, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True, timeout=timeout, check=False)
        assert done.returncode == 0, done.stdout[-4000:]
        return done.stdout

    def add_migrations(self, name):
        for store, unused in (("sqlite", "Data Source=unused.db"), ("postgresql", f"Host={self.folder}")):
            self.command(self.ef, "migrations", "add", name, "--no-build", "--context", CONTEXTS[store], "--output-dir", f"Migrations/{store}", Database=unused)
        self.command("dotnet", "build", "--no-restore")

    def migrate(self, site: Deployment) -> None:
        self.command(self.ef, "database", "update", "--no-build", "--context", CONTEXTS[site.store], timeout=TIMEOUT_S, Database=connection_string(site))

    def run(self, site, action):
        return self.command(self.output / "Depot", action, timeout=TIMEOUT_S, Database=connection_string(site), Logging__LogLevel__Default="Warning")


def record(release, build):
    """Updates the application of the last release to the packages of `build`, and keeps the migrations that this adds, and its databases."""
    use_sdk()
    folder = HERE / release / "dotnet"
    with tempfile.TemporaryDirectory() as scratch:
        application = Application(RECORDED[-1], pack(build), scratch, build / "release-nuget-cache")
        earlier = {path: path.read_bytes() for path in application.folder.glob("Migrations/*/*")}
        application.add_migrations("Release_" + release.replace(".", "_"))
        for path in application.folder.glob("Migrations/*/*"):
            if path.read_bytes() != earlier.get(path):
                copy = folder / path.relative_to(application.folder)
                copy.parent.mkdir(parents=True, exist_ok=True)
                shutil.copy(path, copy)
        for store in CONTEXTS:
            with Deployment(store, build / "trilha") as site:
                application.run(site, "create")
                site.save_fixture(folder)
