"""test_production.py BUILD [DIST]: the quick starts' applications are committed, cloned, built by the Dockerfiles of packaging/, and run on both stores.

Without the folder DIST, they use the packages of `make dotnet-package node-package`. It needs Debian on x86-64 and TRILHA_TEST_POSTGRES_URL."""
import contextlib
import functools
import json
import os
import pathlib
import re
import secrets
import shutil
import subprocess
import sys
import tempfile

from dotnet.packed import REQUESTS, ROOT, SCRATCH, TIMEOUT_S, shell, shop_on
from images import Image
from support import node_folder, postgres, tap, wait_until
from support.manual import nestjs_quick_start, section

STEPS = nestjs_quick_start()
BUS_STEPS = section("docs/event-log/nestjs-bus.md", "First event")
TARBALL = pathlib.Path(sys.argv[-1], "trilha-node.tgz").resolve()


def printed(beginning, steps=STEPS):
    return re.findall(f"`({re.escape(beginning)}[^`]*)`", steps)[0]


def edit(path, old, new):
    assert old in path.read_text(), path.read_text()
    path.write_text(path.read_text().replace(old, new, 1))


def image_of_a_clone(application, dockerfile):
    """The clone has only what was committed, and the first folder is gone."""
    folder = pathlib.Path(tempfile.mkdtemp(dir=SCRATCH.name))
    shell(f"git init -q; git add .; git -c user.name=test -c user.email=test@example.com commit -qm first; git clone -q . '{folder}/clone'", application)
    assert str(ROOT) not in shell("git grep -I ''", application)
    shutil.rmtree(application)
    return Image(ROOT / "packaging" / dockerfile, folder / "clone", folder)


@contextlib.contextmanager
def container(image, *words, **variables):
    """Yields a function that runs a printed request, and one that reads the log."""
    log = image.stage / "log"
    with log.open("w") as output, image.start([*image.command, *words], output, **variables) as process:
        try:
            wait_until(lambda: "listening on: " in log.read_text() or process.poll() is not None, "the application listens")
            address = re.findall(r"listening on: http://(\S+)", log.read_text())[0]
            yield (lambda request: shell(re.sub(r"localhost:\d+", address, request) + " -sf --noproxy '*'", image.stage)), log.read_text
            process.terminate()
            process.wait(TIMEOUT_S)
        except Exception as error:
            raise AssertionError(log.read_text()[-4000:]) from error
        finally:
            process.kill()
    assert not re.search("fail:|ERROR", log.read_text()), log.read_text()[-4000:]


def dotnet_delivers(store):
    shop = shop_on(store)
    shop.empty()
    shop.run("dotnet new gitignore; dotnet restore --use-lock-file")
    for unpacked in pathlib.Path(os.environ["NUGET_PACKAGES"]).glob("trilha*"):
        shutil.rmtree(unpacked)
    image = image_of_a_clone(shop.folder, "Dockerfile.dotnet")
    with image.start(["/app/efbundle"], subprocess.PIPE) as migration:
        output = migration.communicate(timeout=TIMEOUT_S)[0]
    assert migration.returncode == 0 and "Sensitive data logging" not in output, output  # the application has that only in Development
    assert not image.inside("/app/nuget.config").exists()
    order, invoices = REQUESTS.splitlines()
    with container(image, "--urls", "http://127.0.0.1:0") as (request, log):
        request(order)
        wait_until(lambda: [invoice["total"] for invoice in json.loads(request(invoices))] == [12], "the order gets its invoice")
    assert "Content root path: /app" in log() and image.inside("/data/shop.db").exists() == (store == "sqlite")


def test_dotnet_delivers_on_sqlite():
    dotnet_delivers("sqlite")


def test_dotnet_delivers_on_postgresql():
    dotnet_delivers("postgresql")


@functools.cache
def nestjs_image(steps):
    """Returns the event bus's keyring too, which is in neither the clone nor the image."""
    os.environ.update(PATH=f"{node_folder()}:{os.environ['PATH']}", npm_config_audit="false", npm_config_prefer_offline="true")
    name = "shop" if steps == STEPS else "bus"
    shell(f"'{ROOT}/tests/nest-new/node_modules/.bin/nest' new {name} --skip-install --skip-skills --no-observe --package-manager npm </dev/null", SCRATCH.name)
    app = pathlib.Path(SCRATCH.name, name)
    assert "observe" not in (app / "package.json").read_text()  # it would send telemetry
    shell(printed("mkdir").replace("/path/to/trilha/build/trilha-node.tgz", f"'{TARBALL}'"), app)
    shell(printed("npm install"), app)
    line = re.findall(r"(?m)^  (import .*)", shell(printed("npx trilha init", steps), app))[0]
    shell(printed("printf", steps), app)
    edit(app / "src/app.module.ts", "import ", f"{line}\nimport ")
    edit(app / "src/app.module.ts", "imports: [", "imports: [OrdersModule,")
    edit(app / "src/main.ts", "await app.listen(process.env.PORT ?? 3000);",
         printed("app.enableShutdownHooks") + "; await app.listen(0, '127.0.0.1'); console.log('listening on:', await app.getUrl());")
    keyring = (app / "trilha.keyring").read_text().strip() if steps == BUS_STEPS else ""
    image = image_of_a_clone(app, "Dockerfile.nestjs")
    assert not (image.context / "trilha.keyring").exists()
    return image, keyring


def nestjs_delivers(steps, **variables):
    image, keyring = nestjs_image(steps)
    with container(image, KEYRING=keyring, **variables) as (request, log):
        request(printed("curl", steps))
        wait_until(lambda: printed("mailed", steps) in log() and printed("billed", steps) in log(), "both handlers get the order")


@tap.only_if(len(sys.argv) == 2)  # test_dist.py has the limit for the package of `make dist`
def test_the_npm_package_is_small():
    """Applications commit it. When you raise the limit, correct the size in docs/operating/install.md."""
    assert (size := TARBALL.stat().st_size) < 15e6, f"{size / 1e6:.1f} MB"


def test_nestjs_delivers_on_sqlite():
    for steps in (STEPS, BUS_STEPS):
        nestjs_delivers(steps)
        assert nestjs_image(steps)[0].inside("/data/trilha.db").exists()


def test_nestjs_delivers_on_postgresql():
    server, name = os.environ["TRILHA_TEST_POSTGRES_URL"], f"shop_{secrets.token_hex(6)}"
    postgres.query(server, f"CREATE DATABASE {name}")
    nestjs_delivers(BUS_STEPS, DATABASE_URL=(url := f"{server.rsplit('/', 1)[0]}/{name}"))
    assert postgres.query(url, "SELECT count(*) FROM core.event_log") == [("1",)]
    nestjs_delivers(STEPS, DATABASE_URL=url)
    assert postgres.query(url, "SELECT count(*) FROM outbox.outbox_message") == [("1",)]


os.umask(0o022)  # the image's user must read its files
with SCRATCH:
    tap.run(globals())
