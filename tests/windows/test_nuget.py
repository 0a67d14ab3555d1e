"""test_nuget.py DIST: follows the README of the .NET packages with the SDK for Windows, from the packed files. `make test-windows` runs it."""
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
MORE_PACKAGES = f"dotnet add package Npgsql.EntityFrameworkCore.PostgreSQL --version '11.*'; dotnet add package Trilha.AspNetCore --version {VERSION}"
OUTPUT = "bin/Debug/net11.0"


@functools.cache
def template() -> pathlib.Path:
    """The commands that download run on Linux, and fill the Windows user's package cache. Windows unpacks Trilha's own packages."""
    folder, cache = new_folder("modelo"), DIST.parent / "nuget-cache"
    sdk = on_linux(ROOT / "tools/install-dotnet").strip()
    on_linux("bash", "-ec", CREATE + MORE_PACKAGES, cwd=folder, TRILHA_VERSION=VERSION,
             PATH=f"{sdk}:{os.environ['PATH']}", DOTNET_ROOT=sdk, TRILHA_PACKAGES=str(DIST), NUGET_PACKAGES=str(cache), DOTNET_CLI_HOME=str(folder),
             DOTNET_CLI_TELEMETRY_OPTOUT="1", DOTNET_GENERATE_ASPNET_CERTIFICATE="false", MSBUILDDISABLENODEREUSE="1")
    for path in [*cache.glob("trilha*"), folder / "Shop/obj"]:
        shutil.rmtree(path)
    shutil.rmtree(HOME / ".nuget", ignore_errors=True)
    (HOME / ".nuget").mkdir()
    link_tree(cache, HOME / ".nuget/packages")
    for package in [*DIST.glob("*.nupkg"), *cache.glob("*/*/*.nupkg")]:
        shutil.copy(package, folder)
    (folder / "Shop/nuget.config").write_text(
        f'<configuration><packageSources><clear/><add key="local" value="{windows_path(folder)}"/></packageSources></configuration>')
    run("dotnet", "tool", "restore", cwd=folder / "Shop")
    run("dotnet", "tool", "install", "Trilha.Tool", cwd=folder / "Shop")
    return folder / "Shop"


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
        self.dotnet("restore")
        for command in MIGRATE.splitlines():
            self.dotnet(*command.split()[1:])
            check_out_with_crlf(*self.folder.glob("Migrations/*.cs"))

    def dotnet(self, *words: Word, status: int = 0) -> str:
        return run("dotnet", *words, cwd=self.folder, status=status)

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
    assert "outbox outbox_shop, lanes: ok" in shop.dotnet("trilha", "doctor", "--verbose", "--store", shop.login)


def test_the_first_use_works_on_sqlite() -> None:
    order_and_stop(shop_on("sqlite"))


def test_the_first_use_works_on_postgresql_with_verified_tls() -> None:
    order_and_stop(shop_on("postgresql"))


def test_a_migration_script_with_crlf_installs_the_outbox() -> None:
    for store in ("sqlite", "postgresql"):
        shop = shop_on(store)
        shop.dotnet("ef", "migrations", "script", "--no-build", "--output", "all.sql")
        check_out_with_crlf(shop.folder / "all.sql")
        shop.dotnet("ef", "database", "drop", "--no-build", "--force")
        if store == "sqlite":
            on_linux("sqlite3", "-bail", "shop.db", ".read all.sql", cwd=shop.folder)
        else:
            on_linux("psql", servers.SERVER.geturl(), "-c", f"CREATE DATABASE {shop.url.path}")
            on_linux("psql", shop.url.geturl(), "-v", "ON_ERROR_STOP=1", "-f", shop.folder / "all.sql")
        order_and_stop(shop)


def test_a_published_application_runs_and_explains_a_removed_file() -> None:
    shop = shop_on("sqlite")
    shop.dotnet("publish", "--runtime", "win-x64", "--no-self-contained", "--output", r"..\published")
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
    for command in MIGRATE.replace("Initial", "Webhooks").splitlines():
        shop.dotnet(*command.split()[1:])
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
    shop.dotnet("build")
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
        assert word in run("dotnet", "trilha", word, cwd=template(), status=2).replace("\\\\", "\\")
    (template() / "number.json").write_text('{"type": "number"}')
    for document, status in (("1", 0), ("[]", 3)):
        run("dotnet", "trilha", "schema", "validate", "--schema", "number.json", "-", cwd=template(), given=document, status=status)


tap.run(globals())
