# publication: publishes to Verdaccio on loopback and to folders, and installs the packages by name.
"""test_publish.py DIST                     the files of `make dist DIST_FLAGS=--release`, with the settings that they were packed with
test_publish.py PROGRAM LIBRARY ADDON    packs this machine's build instead, with empty files for the archives and the other targets"""
import contextlib
import functools
import json
import os
import re
import shutil
import sys
import tempfile
import zipfile
from collections.abc import Iterator
from pathlib import Path

from dist_steps.toolchain import TARGETS
from programs import running, shell
from release_steps import files, settings, version
from support import free_port, node_folder, tap
from trusted import trusting_registry

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent

SCRATCH = tempfile.TemporaryDirectory()
VERSION = version.current()
SAMPLES = {"RELEASE_LICENSE": "UNLICENSED", "RELEASE_REPOSITORY": "https://example.invalid/test/trilha", "RELEASE_AUTHOR": "Test"}
METADATA = {name: os.environ.get(name) or sample for name, sample in SAMPLES.items()}
WRITE_SUMS = "rm -f SHA256SUMS; sha256sum -- *.* >SHA256SUMS"


def new_folder() -> Path:
    return Path(tempfile.mkdtemp(dir=SCRATCH.name))


def pack(program: Path, library: Path, addon: Path) -> Path:
    stage, output = new_folder(), new_folder()
    real = {"trilha": program, "libtrilha.so": library, "trilha.node": addon}
    for package, folder in ((files.NPM, stage), ("Trilha.Relay", stage / "native/relay"), ("Trilha.Tool", stage / "native/tool")):
        for target in TARGETS.values():
            for path in (folder / name for name in files.native_files(package, target)):
                path.parent.mkdir(parents=True, exist_ok=True)
                if (target.cpu, target.libc) == (os.uname().machine, "gnu"):
                    shutil.copy(real[path.name], path)
                path.touch()
    shutil.copy(program, stage)
    shell(f"'{ROOT}/bindings/node/scripts/pack' prebuilds {output}/{files.NPM}; '{ROOT}/bindings/dotnet/scripts/pack' . {output} native",
          stage, TRILHA_RELEASE="1", **METADATA)
    shell(f"touch {' '.join(files.archive_names(VERSION))}; {WRITE_SUMS}", output)
    return output


@functools.cache
def dist() -> Path:
    if len(sys.argv) == 3 or not (HERE / "node_modules/.installed").exists():
        tap.skip("the addon or Verdaccio is missing: run tools/install-tools node registry")
    sdk = shell("tools/install-dotnet", ROOT).splitlines()[-1]
    os.environ.update(PATH=f"{node_folder()}:{sdk}:{os.environ['PATH']}", DOTNET_ROOT=sdk)
    paths = [Path(word).resolve() for word in sys.argv[1:]]
    return paths[0] if len(paths) == 1 else pack(*paths)


def changed(script: str) -> Path:
    copy = shutil.copytree(dist(), new_folder() / "dist")
    shell(script, copy)
    return copy


class Registries:
    def __init__(self, folder: Path, url: str) -> None:
        self.folder, self.url = folder, url
        account = shell(f"""curl -sSf -X PUT {url}/-/user/org.couchdb.user:test --json '{{"name": "test", "password": "rehearsal"}}'""", folder)
        (folder / "feed").mkdir()
        self.settings = METADATA | {"RELEASE_NPM_REGISTRY": url, "RELEASE_NPM_TOKEN": json.loads(account)["token"],
                                    "RELEASE_NUGET_SOURCE": f"{folder}/feed", "RELEASE_NUGET_KEY": "key-of-the-rehearsal"}

    def publish(self, source: Path, status: int = 0, **others: str) -> str:
        output = shell(f"'{ROOT}/tools/release' publish '{source}' --archives archives", self.folder, status, **self.settings | others)
        assert not any(text in output for text in ("Traceback", self.settings["RELEASE_NPM_TOKEN"], self.settings["RELEASE_NUGET_KEY"])), output
        return output

    def filled(self) -> list[str]:
        """Those that have something public."""
        return [name for name, below in {"archives": "v*", "npm": "**", "feed": "**"}.items() if any(self.folder.glob(f"{name}/{below}/?rilha*.*"))]


@contextlib.contextmanager
def registries() -> Iterator[Registries]:
    """Verdaccio has no uplink, so no request leaves it."""
    dist()
    folder, address = new_folder(), f"127.0.0.1:{free_port()}"
    configuration = {"storage": "npm", "auth": {"htpasswd": {"file": "accounts"}}, "max_body_size": "500mb", "web": {"enable": False},
                     "packages": {"**": {"access": "$all", "publish": "$authenticated"}}}
    (folder / "config.yaml").write_text(json.dumps(configuration))
    with running(f"exec '{HERE}/node_modules/.bin/verdaccio' --config config.yaml --listen {address}", folder) as server:
        server.prints(address)
        yield Registries(folder, f"http://{address}")


def test_nothing_is_published_while_a_setting_is_missing_or_the_packages_have_another() -> None:
    with registries() as site:
        for name in settings.SETTINGS | settings.NUGET_KEY:
            assert f"{name} is missing" in site.publish(dist(), 1, **{name: ""})
        assert "RELEASE_NUGET_SOURCE is invalid" in site.publish(dist(), 1, RELEASE_NUGET_SOURCE="feed")
        assert site.publish(dist(), 1, RELEASE_LICENSE="Another").count("instead of 'Another'") == 1 + len(files.NUGET)
        assert site.filled() == []


def test_nothing_is_published_from_changed_files_a_numbered_build_or_too_few_targets() -> None:
    relay, zip_tool = f"Trilha.Relay.{VERSION}.nupkg", f"{sys.executable} -m zipfile"
    with registries() as site:
        for fault, script in {
            f"{relay} differs from SHA256SUMS": f"echo >>{relay}",
            "sources.tar is missing": f"rm *sources.tar; {WRITE_SUMS}",
            "has a build number": f"mv {relay} Trilha.Relay.{VERSION}.7.nupkg; {WRITE_SUMS}",
            "Relay lacks the target darwin-x64": f"{zip_tool} -e {relay} x; rm -r x/runtimes/osx-x64; {zip_tool} -c {relay} x/*; {WRITE_SUMS}",
            "tgz lacks the target win-x64": f"tar -xf {files.NPM} --exclude win-x64; tar -I 'gzip -1' -cf {files.NPM} package; {WRITE_SUMS}",
        }.items():
            assert fault in (output := site.publish(copy := changed(script), 1)), output
            shutil.rmtree(copy)
        assert site.filled() == []


def test_a_publication_that_failed_halfway_is_completed_only_by_the_same_files() -> None:
    other = changed(f"gzip </dev/null >>{files.NPM}; {WRITE_SUMS}")
    with registries() as site:
        assert "npm failed" in site.publish(dist(), 1, RELEASE_NPM_TOKEN="expired")
        assert site.filled() == []
        assert "dotnet failed" in site.publish(dist(), 1, RELEASE_NUGET_SOURCE=f"{site.folder}/config.yaml/feed")
        assert site.filled() == ["archives", "npm"]
        assert f"v{VERSION} has this version from another build" in site.publish(changed(f"echo >>trilha-{VERSION}-sources.tar; {WRITE_SUMS}"), 1)
        for _ in range(2):
            site.publish(dist())
        shell(f"""cmp npm/trilha/*.tgz '{dist()}/{files.NPM}'; cd archives/v{VERSION}; sha256sum --check '{dist()}/SHA256SUMS'
                  for package in *.nupkg; do cmp $package ../../feed/$package; done""", site.folder)
        shutil.rmtree(site.folder / "archives")
        assert f"{site.url} has this version from another build" in site.publish(other, 1)
        assert not (site.folder / "archives").exists()


def test_the_workflow_needs_no_stored_secret() -> None:
    with registries() as site, trusting_registry(site.url, site.settings["RELEASE_NPM_TOKEN"]) as npm:
        def check(status: int, **others: str) -> str:
            return shell("tools/release check-settings", ROOT, status, **site.settings | npm.workflow | {"RELEASE_NUGET_KEY": ""} | others)

        assert "RELEASE_NUGET_USER is missing" in check(1, RELEASE_NUGET_USER="")
        assert "RELEASE_NUGET_USER is invalid" in check(1, RELEASE_NUGET_USER="owner@example.invalid")
        check(0, RELEASE_NUGET_USER="owner")
        check(0, RELEASE_NUGET_USER="", RELEASE_NUGET_KEY="stored")
        output = site.publish(dist(), 1, **npm.workflow)
        assert all(text in output for text in ("no trusted publisher", "two days", "first version by hand")) and site.filled() == [], output
        npm.has_publisher = True
        site.publish(dist(), **npm.workflow)
        assert site.filled() == ["archives", "npm", "feed"]


def test_the_first_version_goes_to_npm_by_hand_and_the_workflow_completes_the_release() -> None:
    with registries() as site, trusting_registry(site.url, site.settings["RELEASE_NPM_TOKEN"]) as npm:
        site.publish(dist(), 1, **npm.workflow)
        (site.folder / "login").write_text(f"registry={site.url}/\n{site.url.removeprefix('http:')}/:_authToken={npm.token}\n")
        shell(f"npm publish ./{files.NPM} --access public", site.folder / f"archives/.v{VERSION}.draft",
              npm_config_userconfig=f"{site.folder}/login", npm_config_registry=site.url, npm_config_cache=f"{site.folder}/cache")
        site.publish(dist(), **npm.workflow)
        assert site.filled() == ["archives", "npm", "feed"]


def check_links(text: str) -> None:
    prefix = f"{METADATA['RELEASE_REPOSITORY']}/blob/v{VERSION}/"
    links = re.findall(r"\]\(([^)#]+)", text)
    ours = [link.removeprefix(prefix) for link in links if link.startswith(prefix)]
    assert ours and all((ROOT / path).exists() for path in ours) and all(link.startswith("https://") for link in links), links


def test_the_published_packages_install_by_name_and_run() -> None:
    with registries() as site:
        site.publish(dist())
        app = new_folder()
        output = shell("""npm init --yes; npm install trilha; npx trilha doctor --self-test
                          node -e "require('trilha').openBus({store: 'sqlite:a.db', migrate: true}).then((bus) => bus.close())" """,
                       app, npm_config_registry=site.url, npm_config_cache=f"{app}/cache")
        assert "problems: 0" in output and (app / "a.db").exists(), output
        assert json.loads((app / "node_modules/trilha/package.json").read_bytes())["repository"]["url"] == f"git+{METADATA['RELEASE_REPOSITORY']}.git"
        check_links((app / "node_modules/trilha/README.md").read_text())
    # ASP.NET Core has the other dependencies of these packages. With this one in the cache, the feed can be the only source.
    app, home = new_folder(), new_folder()
    (cronos,) = re.findall(r'"Cronos" Version="(.+?)"', (ROOT / "bindings/dotnet/Directory.Packages.props").read_text())
    shell(f"dotnet new classlib --name Cache --output .; dotnet add package Cronos --version {cronos}", new_folder(), NUGET_PACKAGES=f"{home}/packages")
    (app / "nuget.config").write_text(f'<configuration><packageSources><clear/><add key="feed" value="{site.folder}/feed"/></packageSources></configuration>')
    output = shell("""dotnet new web --name Shop --output .; dotnet add package Trilha.Relay; dotnet add package Trilha.AspNetCore
                      dotnet new tool-manifest; dotnet tool install Trilha.Tool; dotnet trilha doctor --self-test""",
                   app, NUGET_PACKAGES=f"{home}/packages", DOTNET_CLI_HOME=str(home))
    assert "problems: 0" in output and f'"Trilha.Relay" Version="{VERSION}"' in (app / "Shop.csproj").read_text(), output
    for package in files.NUGET:
        check_links(zipfile.Path(site.folder / f"feed/{package}.{VERSION}.nupkg", "README.md").read_text())


tap.run(globals())
