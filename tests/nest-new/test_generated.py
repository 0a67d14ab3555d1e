# nest-new: the quick start for NestJS in the applications that `nest new` writes, and those applications' own tests.
"""Arguments: the program, and the addon. The generator and the applications' packages are the pinned ones of this folder."""
import contextlib
import functools
import http.server
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterator
from pathlib import Path

from release.deployment import ROOT, TIMEOUT_S, Deployment
from support import node_folder, tap, wait_until
from support.manual import MANUAL, nestjs_quick_start, section

HERE = Path(__file__).resolve().parent

MODULES, NODE = HERE / "node_modules", node_folder()
SCRATCH = tempfile.TemporaryDirectory()
STEPS = nestjs_quick_start()
BUS_STEPS = section("docs/event-log/nestjs-bus.md", "First event")


class Collector(http.server.BaseHTTPRequestHandler):
    """Takes the telemetry of @nestjs/observe, whose default endpoint is on the internet."""

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Length: 2\r\n\r\n{}")


COLLECTOR = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Collector)
ENV = {"PATH": f"{NODE}:{os.environ['PATH']}", "HOME": SCRATCH.name, "TMPDIR": SCRATCH.name, "NO_COLOR": "1", "npm_config_offline": "true",
       "npm_config_update_notifier": "false", "OBSERVE_ENDPOINT": f"http://127.0.0.1:{COLLECTOR.server_port}"}


def printed(beginning: str, steps: str = STEPS) -> str:
    return re.findall(f"`({re.escape(beginning)}[^`]*)`", steps)[0]


def shell(command: str, folder: Path) -> str:
    done = subprocess.run(command, shell=True, cwd=folder, env=ENV, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          timeout=TIMEOUT_S, check=False)
    assert done.returncode == 0, f"{command}\n{done.stdout}"
    return done.stdout


def edit(path: Path, old: str, new: str) -> None:
    text = path.read_text(encoding="utf-8")
    assert old in text, text
    path.write_text(text.replace(old, new, 1), encoding="utf-8")


def add_module(app: Path, name: str, import_line: str) -> None:
    edit(app / "src/app.module.ts", "import ", f"{import_line}\nimport ")
    edit(app / "src/app.module.ts", "imports: [", f"imports: [{name},")


@functools.cache
def workspace() -> Path:
    """The applications' parent folder, in which Node finds the pinned packages."""
    if len(sys.argv) < 3 or not (MODULES / ".installed").exists():
        tap.skip("the addon or Nest's generator is missing: run tools/install-tools nest-new")
    folder = Path(SCRATCH.name)
    (folder / "node_modules").symlink_to(MODULES)
    subprocess.run([ROOT / "bindings/node/scripts/pack", sys.argv[2], folder / "trilha-node.tgz", sys.argv[1]], env=ENV, check=True)
    return folder


def generate(name: str, flags: str = "", steps: str = STEPS) -> Path:
    """Steps 2 to 4, without a download."""
    shell(f"{MODULES}/.bin/{printed('nest new')} {name} {flags} --skip-install --skip-git --skip-skills --package-manager npm", workspace())
    app = workspace() / name
    assert "instrument: ObserveInstrument" in (app / "src/main.ts").read_text()
    needed = [*json.loads((app / "package.json").read_text())["dependencies"], *printed("npm install").split()[3:]]
    assert all((MODULES / each).exists() for each in needed), needed
    shell("npm install --no-audit --no-fund --prefix only-trilha ../trilha-node.tgz && mv only-trilha/node_modules . && rm -r only-trilha", app)
    (app / "node_modules/jest").symlink_to(MODULES / "jest")  # the scripts name its path
    add_module(app, "OrdersModule", re.findall(r"^  (import .*)", shell(printed("npx trilha init", steps), app), re.M)[0])
    edit(app / "src/main.ts", "await app.listen(process.env.PORT ?? 3000);",
         printed("app.enableShutdownHooks") + "; await app.listen(0, '127.0.0.1'); console.log('listening at', await app.getUrl(), process.pid);")
    return app


@contextlib.contextmanager
def after_an_order(app: Path, steps: str = STEPS, **variables: str) -> Iterator[str]:
    """Step 5. Yields the running application's URL."""
    log = app / "log"
    with log.open("w") as out, subprocess.Popen(["env", *printed("NODE_ENV=").split()], cwd=app, env=ENV | variables, stdin=subprocess.DEVNULL,
                                                stdout=out, stderr=out, start_new_session=True) as npm:
        def wait_for(pattern: str) -> re.Match[str]:
            found = wait_until(lambda: re.search(pattern + "\n", log.read_text()) or npm.poll() is not None, f"the application prints {pattern}")
            assert isinstance(found, re.Match), log.read_text()
            return found

        try:
            url, pid = wait_for(r"listening at (\S+) (\d+)").groups()
            assert "aggregate_sequence" in shell(printed("curl", steps).replace("localhost:3000", url), app), log.read_text()
            wait_for(printed("mailed", steps))
            wait_for(printed("billed", steps))
            yield url
            os.kill(int(pid), signal.SIGTERM)
            npm.wait(TIMEOUT_S)
        finally:
            if npm.poll() is None:
                os.killpg(npm.pid, signal.SIGKILL)
    assert not re.search(r"\[(outbox|inbox|transaction|relay|handler|call)\.|ERROR", log.read_text()), log.read_text()


def follow_the_steps(app: Path) -> None:
    with after_an_order(app) as url:
        refusal = shell(f"""curl {url}/orders --json '{{"total":1,"customer":"Ana"}}'""", app)
        assert "PAYLOAD_INVALID" in refusal and "orderId" in refusal, refusal
    for command in ("npm test", "npm run test:e2e"):
        assert "1 passed" in shell(command, app)


def use_the_other_providers(name: str, **variables: str) -> None:
    app = generate(name, steps=BUS_STEPS)
    shutil.copy(HERE / "features.module.ts.txt", app / "src/features.module.ts")
    add_module(app, "FeaturesModule", "import { FeaturesModule } from './features.module.js';")
    with after_an_order(app, BUS_STEPS, **variables) as url:
        answer = json.loads(shell(f"curl -sS -X POST {url}/features", app))
        assert answer == {"calls": ["accepted", "committed", *["consumed"] * 2, *["subscribed"] * 2], "health": "up"}, (answer, (app / "log").read_text())


def run_the_shop(app: Path, specs: list[str], url: str) -> None:
    """The guide's test leaves out a module, and must work before the whole shop has stored its routes."""
    for spec in specs:
        said = shell(f"DATABASE_URL='{url}' npm test -- {spec}", app)
        assert "1 passed" in said, said


def test_the_steps_and_the_generated_tests_pass_in_the_default_application() -> None:
    follow_the_steps(generate("default"))


def test_the_steps_and_the_generated_tests_pass_in_a_commonjs_application() -> None:
    follow_the_steps(generate("commonjs", "--type cjs"))


def test_proxied_providers_work_on_sqlite() -> None:
    use_the_other_providers("sqlite")


def test_proxied_providers_work_on_postgresql() -> None:
    with Deployment("postgresql", sys.argv[1]) as site:
        use_the_other_providers("postgresql", DATABASE_URL=site.url())


def follow_the_guide(kind: str) -> None:
    files = re.findall(r"(?s)```ts\n// (\S+)\n(.*?)```", (MANUAL / "docs/guide/nestjs.md").read_text(encoding="utf-8"))
    shop = [line for name, text in files if ".spec." not in name for line in text.splitlines() if line]
    assert len(shop) < 100, len(shop)
    files.append(("src/shop.spec.ts", (HERE / "shop.spec.ts.txt").read_text(encoding="utf-8")))
    specs = [name for name, _ in files if ".spec." in name]
    assert specs[0] == "src/orders.spec.ts", specs
    app = generate(f"guide-{kind}", f"--type {kind}")
    for name, text in files:
        (app / name).write_text(text if kind == "esm" else text.replace(".js'", "'"), encoding="utf-8")
    shell("npm run build", app)
    with Deployment("postgresql", sys.argv[1]) as site:
        run_the_shop(app, specs, site.url())
    edit(app / "src/shop.module.ts", "type: 'postgres', url", "type: 'better-sqlite3', database: 'shop.db'")
    run_the_shop(app, specs, "sqlite:shop.db")


def test_the_files_of_the_guide_compile_and_pass_its_test_as_esm() -> None:
    follow_the_guide("esm")


def test_the_files_of_the_guide_compile_and_pass_its_test_as_cjs() -> None:
    follow_the_guide("cjs")


threading.Thread(target=COLLECTOR.serve_forever, daemon=True).start()
tap.run(globals())
