"""test_package.py BUILD [PACKAGES]: follows the README of the .NET packages as it is printed, outside the checkout and from the packed files.

Without the folder PACKAGES, it packs the library of BUILD. TRILHA_TEST_STORE selects the cases of one store."""
import contextlib
import os
import re
import sqlite3
import sys
import zipfile

from dotnet.packed import SCRATCH, START, packages, shop_on
from release import previous
from support import postgres, tap

STORES = os.environ.get("TRILHA_TEST_STORE", "sqlite postgresql").split()


def on_both_stores(test):
    for store in STORES:
        globals()[f"{test.__name__}_on_{store}"] = lambda store=store: test(shop_on(store))


@tap.only_if("sqlite" in STORES)
def test_each_package_has_documentation_symbols_and_a_readme():
    folder, version = packages(), os.environ["TRILHA_VERSION"]
    for name in ("Trilha", "Trilha.AspNetCore", "Trilha.EntityFrameworkCore", "Trilha.Relay"):
        with zipfile.ZipFile(folder / f"{name}.{version}.nupkg") as package:
            assert {"README.md", f"lib/net11.0/{name}.xml"} <= set(package.namelist())
            assert b"MPDB" in package.read(f"lib/net11.0/{name}.dll")  # the signature of embedded symbols
            assert any(path.endswith("/native/libtrilha.so") for path in package.namelist()) == (name == "Trilha.Relay")
            assert name == "Trilha" or f'id="Trilha" version="[{version}]"' in package.read(f"{name}.nuspec").decode()
            bound = 'id="Microsoft.EntityFrameworkCore.Relational" version="[11.0.0, 12.0.0)"'
            assert (bound in package.read(f"{name}.nuspec").decode()) == (name == "Trilha.EntityFrameworkCore")


@on_both_stores
def test_the_first_use_handles_a_message(shop):
    assert shop.calls("Initial") == ["InstallTrilha", "AddTrilhaRoute", "CreateTable", "CreateTable", "RemoveTrilhaRoute", "DropTable", "DropTable"]
    assert shop.invoices_after_an_order() == [12]


@tap.only_if("postgresql" in STORES)
def test_orders_that_come_at_once_get_one_invoice_each():
    shop = shop_on("postgresql")
    shop.empty()
    shop.run("dotnet ef database update --no-build")
    assert shop.invoices_after_an_order(200, orders=200) == [12] * 200


@tap.only_if("sqlite" in STORES)
def test_a_publish_warns_of_a_runtime_without_a_library():
    """Alpine would get the library for glibc."""
    publish = "dotnet msbuild -t:PrepareForPublish"
    shop = shop_on("sqlite")
    assert "TRILHA001" not in shop.run(publish)
    for runtime in ("linux-arm", *([] if sys.argv[2:] else ["osx-arm64", "linux-musl-x64"])):
        assert re.search(f"warning TRILHA001: .* for {runtime},.*linux-x64.*`make dist`", shop.run(f"{publish} -p:RuntimeIdentifier={runtime}"))


@on_both_stores
def test_a_script_installs_the_outbox(shop):
    shop.empty()
    shop.run(f"dotnet ef migrations script --no-build --output all.sql {'--idempotent' * (shop.store == 'postgresql')}")
    if shop.store == "postgresql":
        shop.run(f"psql -q -v ON_ERROR_STOP=1 {shop.url} -f all.sql -f all.sql")
    else:
        with contextlib.closing(sqlite3.connect(shop.folder / "shop.db")) as database:
            database.executescript((shop.folder / "all.sql").read_text(encoding="utf-8-sig"))
    assert shop.invoices_after_an_order() == [12]


@on_both_stores
def test_a_bundle_adopts_an_outbox_that_the_last_releases_program_installed_with_its_message(shop):
    shop.empty()
    old, where = previous.build() / "trilha", f"--store '{shop.url}' --schema outbox_shop"
    shop.run(f"'{old}' outbox install {where}; '{old}' outbox route 'shop.*' shop {where}")
    key = "a8767a61-82e6-4978-b826-563ee88b6727"
    values = f"""('default', 'Orders', '1', 'shop.order.placed', '1.0.0', '{{"orderId": "{key}", "total": 5}}', 'shop', '{key}')"""
    if shop.store == "postgresql":
        postgres.query(shop.url, f"SELECT outbox_shop.outbox_enqueue{values}")
    else:
        with contextlib.closing(sqlite3.connect(shop.folder / "shop.db", isolation_level=None)) as database:
            columns = "tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, correlation_id"
            database.execute(f"INSERT INTO outbox_shop_outbox_enqueue ({columns}) VALUES {values}")
    shop.run("dotnet ef migrations bundle --no-build; ./efbundle; dotnet restore")
    assert shop.invoices_after_an_order(2) == [5, 12]


@tap.only_if("postgresql" in STORES)
def test_a_new_route_and_the_audit_trail_need_a_migration_which_needs_no_native_library():
    shop = shop_on("postgresql")
    shop.edit(".Handle<", '.Message<OrderPlaced>("shop.order.placed", to: "mail").WithAudit().Handle<')
    shop.edit("public DbSet<Order>", 'protected override void OnModelCreating(ModelBuilder model) => model.HasDefaultSchema("own"); public DbSet<Order>')
    shop.edit("o.UseNpgsql", 'o.UseSnakeCaseNamingConvention().UseNpgsql')
    shop.empty()
    shop.edit("var app =", "builder.Services.AddOpenApi();\nvar app =")  # with the last package, each build starts the application
    for name in ("EFCore.NamingConventions", "Microsoft.AspNetCore.OpenApi", "Microsoft.Extensions.ApiDescription.Server"):
        shop.run(f"dotnet add package {name} --version '11.*' --no-restore")
    shop.run("dotnet build")
    assert 'lack the route of shop.order.placed to "mail". Run `dotnet ef migrations add' in shop.run(f"ulimit -c 0; timeout 100 {START}", status=1)
    shop.run("dotnet ef migrations add Mail --no-build; dotnet build; find bin -name 'libtrilha*' -delete")
    shop.run("dotnet ef database update --no-build; dotnet ef migrations add Next --no-build")
    assert [call for call in shop.calls("Mail") if "Trilha" in call] == ["InstallTrilhaAudit", "AddTrilhaRoute", "RemoveTrilhaRoute"]
    assert shop.calls("Next") == []
    assert "mail" in shop.run(f"psql {shop.url} -c 'SELECT * FROM outbox_shop.outbox_routes()'")
    assert postgres.query(shop.url, "SELECT count(*) FROM core.audit_tenant") == [("0",)]


if __name__ == "__main__":
    with SCRATCH:
        tap.run(globals())
