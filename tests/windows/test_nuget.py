"""test_nuget.py DIST: follows the README of the .NET packages on Windows, from the packed files. `make test-windows` runs it.

The SDK for Linux restores, builds and publishes. The application, the commands of `dotnet ef` and the tool run on Windows."""
import functools
import json
import os
import pathlib
import re
import shutil
import sys

import servers
from machine import HOME, ROOT, Program, Word, check_out_with_crlf, edit, link_tree, new_folder, on_linux, run, windows_path
from support import tap

DIST = pathlib.Path(sys.argv[1]).resolve()
README = (ROOT / "bindings/dotnet/README.md").read_text()
CREATE, MIGRATE, REQUESTS = re.findall(r"(?s)```sh\n(.*?)```", README)[:3]
PROGRAM = re.findall(r"(?s)```csharp\n(.*?)```", README)[0]
VERSION = next(DIST.glob("Trilha.Relay.*.nupkg")).stem.removeprefix("Trilha.Relay.")
MORE_PACKAGES = f"""dotnet add package Npgsql.EntityFrameworkCore.PostgreSQL --version '11.*'
dotnet add package Trilha.AspNetCore --version {VERSION}
dotnet tool install Trilha.Tool --version {VERSION}"""
OUTPUT = "bin/Debug/net11.0"
CACHE, WINDOWS_CACHE = DIST.parent / "nuget-cache", HOME / ".nuget/packages"
SDK = on_linux(ROOT / "tools/install-dotnet").strip()
# DefaultAppHostRuntimeIdentifier gives a portable build its Shop.exe, as the SDK for Windows does.
FOR_SDK = {"PATH": f"{SDK}:{os.environ['PATH']}", "DOTNET_ROOT": SDK, "NUGET_PACKAGES": str(CACHE), "DOTNET_CLI_HOME": str(new_folder("sdk")),
           "DefaultAppHostRuntimeIdentifier": "win-x64", "DOTNET_CLI_TELEMETRY_OPTOUT": "1", "DOTNET_GENERATE_ASPNET_CERTIFICATE": "false",
           "MSBUILDDISABLENODEREUSE": "1", "UseSharedCompilation": "false"}


@functools.cache
def template() -> pathlib.Path:
    """The new project. Its tools go into the Windows user's package cache."""
    folder = new_folder("modelo")
    for path in CACHE.glob("trilha*"):
        shutil.rmtree(path)
    on_linux("bash", "-ec", CREATE + MORE_PACKAGES, cwd=folder, TRILHA_VERSION=VERSION, TRILHA_PACKAGES=str(DIST), **FOR_SDK)
    shutil.rmtree(folder / "Shop/obj")
    WINDOWS_CACHE.mkdir(parents=True, exist_ok=True)
    for package in ("dotnet-ef", "trilha.tool"):
        link_tree(CACHE / package, WINDOWS_CACHE / package)
    return folder / "Shop"


def tool_file(package: str, name: str) -> pathlib.Path:
    manifest = json.loads(next(template().rglob("dotnet-tools.json")).read_text())
    [path] = (WINDOWS_CACHE / package / manifest["tools"][package]["version"]).glob(f"tools/*/any/{name}")
    return path


def trilha(*words: Word, cwd: pathlib.Path, status: int = 0, given: str = "") -> str:
    """What `dotnet trilha` starts."""
    return run("dotnet", tool_file("trilha.tool", "Trilha.Tool.dll"), *words, cwd=cwd, status=status, given=given)


class Shop:
    """The README's application on one store, which on PostgreSQL verifies the server."""

    def __init__(self, store: str) -> None:
        self.folder, self.login = shutil.copytree(template(), new_folder(store) / "Shop"), "Data Source=shop.db"
        source = self.folder / "Program.cs"
        source.write_text(PROGRAM)
        if store == "postgresql":
            self.url = url = servers.new_database()
            servers.turn_scram_off()
            # By name, since Wine does not match the IP address in a certificate for Npgsql.
            self.login = (f"Host=localhost;Port={url.port};Username={url.username};Password={url.password};Database={url.path};"
                          f"SSL Mode=VerifyFull;Root Certificate={windows_path(servers.postgres_certificate())}")
            edit(source, 'UseSqlite("Data Source=shop.db")', f'UseNpgsql(@"{self.login}")')
        self.migrate("Initial")

    def sdk(self, *words: Word) -> None:
        on_linux(f"{SDK}/dotnet", *words, cwd=self.folder, **FOR_SDK)

    def ef(self, *words: Word) -> None:
        """What `dotnet ef --no-build` starts."""
        built = self.folder / OUTPUT
        run("dotnet", "exec", "--depsfile", built / "Shop.deps.json", "--runtimeconfig", built / "Shop.runtimeconfig.json",
            tool_file("dotnet-ef", "tools/net/ef.dll"), *words, "--assembly", built / "Shop.dll", "--project", self.folder / "Shop.csproj",
            "--project-dir", self.folder, "--root-namespace", "Shop", "--nullable", cwd=self.folder)

    def migrate(self, name: str) -> None:
        for command in MIGRATE.replace("Initial", name).splitlines():
            self.sdk("build")
            self.ef(*command.removeprefix("dotnet ef ").split())
            check_out_with_crlf(*self.folder.glob("Migrations/*.cs"))

    def start(self, folder: str = OUTPUT, **variables: Word) -> Program:
        return Program(self.folder / folder / "Shop.exe", "--urls", "http://127.0.0.1:0", cwd=self.folder, **variables)


shop_on = functools.cache(Shop)


def order(app: Program) -> None:
    """Places an order, and waits for its invoice."""
    address = app.prints(r"listening on: (\S+)\n")[1]
    place, read = REQUESTS.replace("http://localhost:5000", address).replace("curl", "curl -sf --noproxy '*'").splitlines()
    before = json.loads(on_linux("sh", "-c", read))
    on_linux("sh", "-c", place)
    assert app.until(lambda: [each["total"] for each in json.loads(on_linux("sh", "-c", read)) if each not in before]) == [12]


def order_and_stop(shop: Shop, folder: str = OUTPUT) -> None:
    with shop.start(folder) as app:
        order(app)
        app.press_ctrl_c()
        assert "Application is shutting down" in app.ends() and "fail:" not in app.output, app.output[-4000:]
    assert "outbox outbox_shop, lanes: ok" in trilha("doctor", "--verbose", "--store", shop.login, cwd=shop.folder)


def test_the_first_use_works_on_sqlite() -> None:
    order_and_stop(shop_on("sqlite"))


def test_the_first_use_works_on_postgresql_with_verified_tls() -> None:
    order_and_stop(shop_on("postgresql"))


def test_a_migration_script_with_crlf_installs_the_outbox() -> None:
    for store in ("sqlite", "postgresql"):
        shop = shop_on(store)
        shop.ef("migrations", "script", "--output", "all.sql")
        check_out_with_crlf(shop.folder / "all.sql")
        shop.ef("database", "drop", "--force")
        if store == "sqlite":
            on_linux("sqlite3", "-bail", "shop.db", ".read all.sql", cwd=shop.folder)
        else:
            on_linux("psql", servers.SERVER.geturl(), "-c", f"CREATE DATABASE {shop.url.path}")
            on_linux("psql", shop.url.geturl(), "-v", "ON_ERROR_STOP=1", "-f", shop.folder / "all.sql")
        order_and_stop(shop)


def test_a_published_application_runs_and_explains_a_removed_file() -> None:
    shop = shop_on("sqlite")
    shop.sdk("publish", "--runtime", "win-x64", "--no-self-contained", "--output", "../published")
    order_and_stop(shop, "../published")
    (shop.folder / "../published/libtrilha-openssl.dll").unlink()
    with shop.start("../published") as app:
        assert "Smart App Control" in app.ends(None), app.output[-4000:]


def test_webhooks_are_verified_against_a_file_or_the_root_store() -> None:
    shop, own, public = shop_on("sqlite"), servers.new_certificate(), servers.new_certificate()
    servers.add_to_root_store(public)
    receivers = {"file": servers.receiver(own), "store": servers.receiver(public), "unknown": servers.receiver(own), "pinned": servers.receiver(public)}
    settings: dict[str, Word] = {"file__CaFile": own, "pinned__CaFile": own}
    for name, (url, _) in receivers.items():
        edit(shop.folder / "Program.cs", ".Handle<", f'.Message<OrderPlaced>("shop.order.placed", to: "{name}").Handle<')
        settings |= {f"{name}__Url": url, f"{name}__Secret": f"whsec_{'A' * 43}=", f"{name}__AllowedNetworks__0": "127.0.0.1/32"}
    shop.migrate("Webhooks")
    with shop.start(**{f"Trilha__Relay__Webhooks__{name}": value for name, value in settings.items()}) as app:
        order(app)
        for name in ("file", "store"):
            assert json.loads(app.until(receivers[name][1].copy)[0])["data"]["total"] == 12
        for name in ("unknown", "pinned"):
            app.prints(f'"destination":"{name}","code":"WEBHOOK_TLS"')
            assert not receivers[name][1]


def test_the_mounted_console_shows_a_dead_letter_and_retries_it() -> None:
    shop = Shop("sqlite")
    source = shop.folder / "Program.cs"
    edit(source, "var app =", 'builder.Services.AddAuthorizationBuilder().AddPolicy("anyone", p => p.RequireAssertion(_ => true)); var app =')
    edit(source, "app.Run();", 'app.MapTrilhaConsole("/trilha", "anyone", _ => ConsoleAccess.ForAllTenants(ConsoleRole.Operator, "ana")); app.Run();')
    edit(source, "message.Total)", 'File.Exists("fixed") ? message.Total : throw new MessageRejectedException("no tax id"))')
    shop.sdk("build")
    with shop.start() as app:
        address = app.prints(r"listening on: (\S+)\n")[1]

        def fetch(path: str, *options: str) -> str:
            return on_linux("curl", "-sfL", "--noproxy", "*", "-H", f"Origin: {address}", *options, address + path)

        assert "<title>Trilha</title>" in fetch("/trilha")
        fetch("/orders?total=12", "-X", "POST")
        app.until(lambda: "lanes_dead" in fetch("/trilha/api/v1/overview"))
        [lane] = json.loads(fetch("/trilha/api/v1/outbox/shop/lanes"))["linhas"]
        (shop.folder / "fixed").touch()
        fetch(f"/trilha/api/v1/outbox/shop/messages/{lane['message_id']}/retry", "--json", '{"destination": "shop", "reason": "fixed"}')
        assert app.until(lambda: json.loads(fetch("/invoices")))[0]["total"] == 12


def test_the_tool_passes_on_arguments_input_and_status() -> None:
    for word in ('a "b" %c% \\', "ação *"):
        assert word in trilha(word, cwd=template(), status=2).replace("\\\\", "\\")
    (template() / "number.json").write_text('{"type": "number"}')
    for document, status in (("1", 0), ("[]", 3)):
        trilha("schema", "validate", "--schema", "number.json", "-", cwd=template(), given=document, status=status)


tap.run(globals())
