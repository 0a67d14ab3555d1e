"""first_use.py DIST [--images]: runs the self-test and the quick starts for .NET and NestJS on this machine, from the files of `make dist`.

It needs bash, curl, Node 26 and the .NET 11 SDK, and downloads what a user would. With --images, Docker also builds and starts the images of packaging/."""
import functools
import http.server
import json
import os
import platform
import re
import shutil
import sys
import tempfile
import threading
from pathlib import Path

from programs import Program, running, shell
from support import free_port, manual, tap

ROOT = Path(__file__).resolve().parents[2]

DIST = Path(sys.argv[1]).resolve()
SCRATCH = tempfile.TemporaryDirectory(ignore_cleanup_errors=True)
HOME = Path(SCRATCH.name).resolve()
TARGET = "-".join([sys.platform.removesuffix("32"), "arm64" if platform.machine() in ("arm64", "aarch64") else "x64",
                   *(["musl"] if Path("/etc/alpine-release").exists() else [])])
DOTNET, NESTJS = (manual.section(f"docs/guide/{name}.md", "Quick start") for name in ("dotnet", "nestjs"))
DOCKER_RUN = "exec docker run --rm --init --network host"  # on this machine's loopback
with_images = tap.only_if("--images" in sys.argv)


class Collector(http.server.BaseHTTPRequestHandler):
    """Takes the telemetry of Nest's generated application, whose default endpoint is on the internet."""

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Length: 2\r\n\r\n{}")


def printed(section: str, part: str) -> str:
    """The first code block or span that contains `part`."""
    found = [block or span for block, span in re.findall(r"(?s)```[^\n]*\n(.*?)```|`([^`]+)`", section) if part in block + span]
    assert found, f"the guide no longer has a step with '{part}'"
    return found[0]


def edit(path: Path, old: str, new: str) -> None:
    text = path.read_text(encoding="utf-8")
    assert old in text, text
    path.write_text(text.replace(old, new, 1), encoding="utf-8")


def self_test(command: str, folder: Path) -> None:
    assert "problems: 0" in (output := shell(f"{command} doctor --self-test", folder)), output


def wait_for_port(app: Program, port: int) -> None:
    app.until(lambda: "answers" in shell(f"! curl -s http://127.0.0.1:{port}/ || echo answers", HOME))


@functools.cache
def dotnet_application() -> Path:
    shell("dotnet new globaljson --sdk-version 11.0.100 --roll-forward latestFeature", HOME)  # the machine may also have a newer SDK
    shell(printed(DOTNET, "dotnet new webapi"), HOME)
    (HOME / "Shop/Program.cs").write_text(printed(DOTNET, "CreateBuilder"), encoding="utf-8")
    shell(printed(DOTNET, "migrations add"), HOME / "Shop")
    return HOME / "Shop"


def order_from_dotnet(app: Program, port: int) -> None:
    order, invoices = printed(DOTNET, "curl").replace("localhost:5000", f"127.0.0.1:{port}").splitlines()
    wait_for_port(app, port)
    assert "[]" in shell(invoices, HOME), app.output
    shell(order, HOME)
    app.until(lambda: '"total":12' in shell(invoices, HOME))


@functools.cache
def nest_application() -> Path:
    generator = json.loads((ROOT / "tests/nest-new/package.json").read_bytes())["devDependencies"]["@nestjs/cli"]
    shell(f"npx --yes @nestjs/cli@{generator} new orders --skip-install --skip-git --skip-skills --package-manager npm", HOME)
    app = HOME / "orders"
    shell(printed(NESTJS, "/path/to").replace("/path/to/trilha/build", '"$TRILHA_PACKAGES"'), app)
    shell(printed(NESTJS, "npm install"), app)
    import_line = re.findall(r"(?m)^  (import .*)", shell(printed(NESTJS, "npx trilha init"), app))[0]
    edit(app / "src/app.module.ts", "import ", f"{import_line}\nimport ")
    edit(app / "src/app.module.ts", "imports: [", "imports: [OrdersModule,")
    edit(app / "src/main.ts", "await app.listen(", printed(NESTJS, "enableShutdownHooks") + "; await app.listen(")
    edit(app / "src/main.ts", "3000)", "3000, '127.0.0.1')")
    return app


def order_from_nest(app: Program, port: int) -> None:
    wait_for_port(app, port)
    assert "message_id" in shell(printed(NESTJS, "curl").replace("localhost:3000", f"127.0.0.1:{port}"), HOME), app.output
    app.prints(printed(NESTJS, "mailed"))
    app.prints(printed(NESTJS, "billed"))


def image(kind: str, context: Path, options: str = "") -> str:
    shell(f"docker build --tag trilha-first-use-{kind} --file '{ROOT}/packaging/Dockerfile.{kind}' {options} .", context)
    return f"trilha-first-use-{kind}"


def test_the_program_of_the_archive_passes_its_self_test() -> None:
    (archive,) = DIST.glob(f"trilha-*-{TARGET}.*")
    shutil.unpack_archive(archive, HOME)
    self_test("trilha/trilha", HOME)


def test_the_steps_for_dotnet_end_in_an_invoice() -> None:
    folder, port = dotnet_application(), free_port()
    with running(printed(DOTNET, "dotnet run").replace("localhost:5000", f"127.0.0.1:{port}"), folder) as app:
        order_from_dotnet(app, port)
    shell(printed(manual.section("docs/guide/dotnet.md", "When a message fails"), "tool install Trilha.Tool"), folder)
    self_test("dotnet trilha", folder)


def test_the_steps_for_nestjs_reach_both_handlers() -> None:
    folder, port = nest_application(), free_port()
    with running(printed(NESTJS, "npm start"), folder, PORT=str(port)) as app:
        order_from_nest(app, port)
    self_test("npx trilha", folder)
    findings = shell("""node -e "require('trilha/testing').selfTest().then((all) => console.log(JSON.stringify(all)))" """, folder)
    assert set(re.findall(r'"level":"(\w+)"', findings)) == {"ok"}, findings


@with_images
def test_the_image_of_the_service_becomes_ready() -> None:
    name, port = image("service", DIST, f"--build-arg TARGET={TARGET}"), free_port()
    with running(f"{DOCKER_RUN} -e TRILHA_SERVE_STATUS_PORT={port} -v '{ROOT}/packaging/trilha.yaml:/etc/trilha/trilha.yaml:ro' {name}", HOME) as app:
        app.until(lambda: shell(f"curl -s -o /dev/null -w '%{{http_code}}' http://127.0.0.1:{port}/readyz || true", HOME) == "200")


@with_images
def test_the_image_of_the_dotnet_application_migrates_and_issues_an_invoice() -> None:
    (dotnet_application() / ".dockerignore").write_text("bin\nobj\n*.db*\n")
    name, port = image("dotnet", dotnet_application()), free_port()
    with running(f"{DOCKER_RUN} -e ASPNETCORE_URLS=http://127.0.0.1:{port} --entrypoint sh {name} -c '/app/efbundle && exec /app/start'", HOME) as app:
        order_from_dotnet(app, port)


@with_images
def test_the_image_of_the_nestjs_application_reaches_both_handlers() -> None:
    (nest_application() / ".dockerignore").write_text("node_modules\n*.keyring\n*.db*\n")
    name, port = image("nestjs", nest_application()), free_port()
    with running(f"{DOCKER_RUN} -e PORT={port} -e OBSERVE_ENDPOINT {name}", nest_application()) as app:
        order_from_nest(app, port)


collector = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Collector)
threading.Thread(target=collector.serve_forever, daemon=True).start()
(relay,) = DIST.glob("Trilha.Relay.*.nupkg")
# NuGet's caches would keep these packages in place of another build's with the same version.
os.environ.update(TRILHA_PACKAGES=DIST.as_posix(), TRILHA_VERSION=relay.stem.removeprefix("Trilha.Relay."), NUGET_PACKAGES=str(HOME / "nuget"),
                  DOTNET_CLI_HOME=str(HOME), OBSERVE_ENDPOINT=f"http://127.0.0.1:{collector.server_port}")
sys.stdout.reconfigure(encoding="utf-8")
tap.run(globals())
