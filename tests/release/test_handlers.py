# release: an application that 0.8.0 left in the middle of its deployments goes on with this tree, and is paid its debts.
"""test_handlers.py BUILD_FOLDER HOST"""
import functools
import pathlib
import shutil
import sys
import tempfile

from release import handlers
from release.deployment import Deployment
from support import tap

BUILD, HOST = pathlib.Path(sys.argv[1]).resolve(), sys.argv[2]
ADDON = BUILD / "bindings/node/trilha.node"
SCRATCH = tempfile.TemporaryDirectory()


@functools.cache
def host():
    if HOST == "dotnet":
        return handlers.Dotnet(BUILD)
    if not ADDON.exists() or not shutil.which("node"):
        tap.skip("the addon was not built: run tools/install-tools node")
    return handlers.Nest(ADDON, SCRATCH.name)


def go_on(store):
    with Deployment(store, BUILD / "trilha") as site:
        site.load_fixture(f"0.8.0/{HOST}-handlers")
        site.run("outbox", "install", *handlers.SHOP)
        handlers.use(site, host())


def test_each_handler_gets_its_messages_once_and_in_order_on_sqlite():
    go_on("sqlite")


def test_each_handler_gets_its_messages_once_and_in_order_on_postgresql():
    go_on("postgresql")


with SCRATCH:
    tap.run(globals())
