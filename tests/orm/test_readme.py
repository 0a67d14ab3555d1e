# orm: the quick start for NestJS and the package's settings for bundlers, as printed, in a new application.
"""Arguments: the program, and the addon. The application's other packages are the pinned ones of this folder."""
import contextlib
import functools
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import urllib.parse
import uuid
from collections.abc import Iterator
from pathlib import Path

from support import postgres, tap, wait_until
from support.manual import IS_RELEASED, nestjs_quick_start, section

ROOT = Path(__file__).resolve().parents[2]

MODULES = ROOT / "tests/orm/node_modules"
PACKAGE = ROOT / "bindings/node"
SCRATCH = tempfile.TemporaryDirectory()
ENV = {name: value for name, value in os.environ.items() if not name.startswith(("TRILHA_", "DATABASE_URL"))}
STEPS = nestjs_quick_start()
BUS_STEPS = section("docs/event-log/nestjs-bus.md", "First event")
DEPLOY = (PACKAGE / "README.md").read_text(encoding="utf-8")
COMPILER = {"module": "nodenext", "target": "es2023", "strict": True, "isolatedModules": True, "skipLibCheck": True, "rootDir": "src", "outDir": "dist",
            "emitDecoratorMetadata": True, "experimentalDecorators": True, "typeRoots": [str(MODULES / "@types")], "types": ["node"]}
MAIN = """
import { Injectable, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Outbox } from 'trilha/outbox/nestjs';
%s
@Injectable() class Feature { constructor(readonly outbox: Outbox) {} }
@Module({ providers: [Feature] }) class FeatureModule {}
@Module({ %s }) class AppModule {}
@Module({ imports: [AppModule, FeatureModule] }) class RootModule {}
void NestFactory.create(RootModule).then(async (app) => {
  await app.enableShutdownHooks().listen(0, '127.0.0.1');
  console.log('listening at', await app.getUrl());
});
"""


def printed(beginning: str, page: str = STEPS) -> str:
    return re.findall(f"`({re.escape(beginning)}[^`]*)`", page)[0]


def shell(command: str, folder: Path, status: int = 0) -> str:
    done = subprocess.run(command, shell=True, cwd=folder, env=ENV, capture_output=True, text=True, check=False)
    assert done.returncode == status, (command, done.stdout, done.stderr)
    return done.stdout + done.stderr


@functools.cache
def application(steps: str) -> Path:
    if len(sys.argv) < 3 or not (MODULES / "@nestjs/typeorm").exists():
        tap.skip("the addon or the ORMs are missing: run tools/install-tools orm")
    ENV.update(PATH=shell("tools/install-node --find", ROOT).strip() + ":" + ENV["PATH"], npm_config_offline="true", no_proxy="*")
    app = Path(tempfile.mkdtemp(dir=SCRATCH.name))
    if not (packed := app.with_name("trilha-node.tgz")).exists():
        subprocess.run([PACKAGE / "scripts/pack", sys.argv[2], packed, sys.argv[1]], env=ENV, check=True)
    shutil.copy(packed, app)
    (app / "package.json").write_text('{"type": "module"}')
    (app / "tsconfig.json").write_text(json.dumps({"compilerOptions": COMPILER, "include": ["src"]}))
    shell("npm install --no-audit --no-fund --cache=npm-cache ./trilha-node.tgz", app)
    for name in {each.split("/")[0] for each in printed("npm install").split()[3:]}:
        (app / "node_modules" / name).symlink_to(MODULES / name)
    shell(printed("npx trilha init", steps) + " --dry-run", app)
    assert not (app / "trilha.keyring").exists() and not (app / "src").exists()
    to_paste = re.findall(r"^  (import.*)", shell(printed("npx trilha init", steps), app), re.M)
    if IS_RELEASED:  # the starter that its users got
        (app / "src/orders.module.ts").write_text(re.findall(r"(?s)```ts\n(.*?)```", steps)[0])
    (app / "src/main.ts").write_text(MAIN % tuple(to_paste))
    shell(str(PACKAGE / "node_modules/.bin/tsc"), app)
    return app


def place_an_order(script: str, steps: str = STEPS, **variables: str) -> None:
    app = application(steps)
    log = app / "log"
    with log.open("w") as out, subprocess.Popen(["node", script], cwd=app, env=ENV | variables, stdout=out, stderr=out) as node:
        def wait_for(pattern: str) -> str:
            return wait_until(lambda: re.findall(pattern + "\n", log.read_text()), log.read_text, process=node)[0]

        try:
            request = printed("curl", steps).replace("localhost:3000", wait_for("listening at (.*)"))
            assert "PAYLOAD_INVALID" in shell(request.replace("000001", "7" if steps == BUS_STEPS else ""), app)
            assert "aggregate_sequence" in shell(request, app)
            wait_for(printed("mailed", steps))
            wait_for(printed("billed", steps))
        finally:
            node.terminate()
    assert not re.search(r"\[(outbox|inbox|transaction|relay|handler|call)\.|ERROR", log.read_text()), log.read_text()


@contextlib.contextmanager
def database() -> Iterator[str]:
    server, name = os.environ.get("TRILHA_TEST_POSTGRES_URL"), f"readme_{uuid.uuid4().hex}"
    if not server:
        tap.skip("there is no PostgreSQL server")
    postgres.query(server, f"CREATE DATABASE {name} TEMPLATE template0")
    try:
        yield urllib.parse.urlsplit(server)._replace(path=name).geturl()
    finally:
        postgres.query(server, f"DROP DATABASE {name} WITH (FORCE)")


def test_the_starter_of_the_outbox_writes_only_the_printed_module() -> None:
    app = application(STEPS)
    assert f"```ts\n{(app / 'src/orders.module.ts').read_text()}```" in STEPS
    assert not (app / "trilha.keyring").exists() and not (app / "types").exists()
    said = shell(printed("npx trilha init"), app)
    assert said.count("already there") == 1 and "keyring" not in said, said
    assert "combined with --nestjs-outbox" in shell(printed("npx trilha init") + " --nestjs", app, 2)


def test_init_writes_the_printed_module_and_overwrites_nothing() -> None:
    app = application(BUS_STEPS)
    assert f"```ts\n{(app / 'src/orders.module.ts').read_text()}```" in BUS_STEPS
    key = (app / "trilha.keyring").read_bytes()
    assert shell(printed("npx trilha init", BUS_STEPS), app).count("already there") == 3
    assert (app / "trilha.keyring").read_bytes() == key
    assert "combined with --store" in shell(printed("npx trilha init", BUS_STEPS) + " --store sqlite:a.db", app, 2)
    assert "no package.json" in shell("../node_modules/.bin/trilha init --nestjs", app / "src", 2)
    (app / "damaged").mkdir()
    (app / "damaged/package.json").write_text('{"type": "module",')
    assert "add .js to the path" in shell("../node_modules/.bin/trilha init --nestjs", app / "damaged")
    shutil.rmtree(app / "damaged")


def test_the_steps_work_on_sqlite() -> None:
    for steps in (STEPS, BUS_STEPS):
        place_an_order("dist/main.js", steps)


def test_the_steps_work_on_postgresql() -> None:
    for steps in (STEPS, BUS_STEPS):
        with database() as url:
            place_an_order("dist/main.js", steps, DATABASE_URL=url)


@tap.only_if(not IS_RELEASED)
def test_the_starter_changes_no_table_of_the_application() -> None:
    with database() as url:
        postgres.query(url, "CREATE TABLE invoice (id serial PRIMARY KEY, total numeric, customer text); INSERT INTO invoice VALUES (1, 5, 'Bia')")
        for _ in range(2):
            place_an_order("dist/main.js", DATABASE_URL=url)
        assert postgres.query(url, "SELECT string_agg(invoice::text, ' ') FROM invoice") == postgres.query(url, "SELECT '(1,5,Bia)'")


def test_the_bundle_of_esbuild_works() -> None:
    shell(f"{MODULES}/.bin/esbuild dist/main.js {printed('--bundle', DEPLOY)} {printed('--format', DEPLOY)} --outfile=esbuild.js", application(STEPS))
    place_an_order("esbuild.js")


def test_the_bundle_of_webpack_works() -> None:
    (application(STEPS) / "build.cjs").write_text(f"""
        require('{MODULES}/webpack')({{ entry: './dist/main.js', mode: 'none', output: {{ filename: 'webpack.cjs' }}, {printed('target:', DEPLOY)} }},
          (error, stats) => {{ if (error || stats.hasErrors()) throw error ?? stats.toString(); }});""")
    shell("node build.cjs", application(STEPS))
    place_an_order("dist/webpack.cjs")


QUERY_FUNCTION = """
const { Pool } = require('pg'), { Outbox } = require('trilha/outbox');
process.on('warning', (warning) => console.log(warning.message));
const pool = new Pool({ connectionString: process.argv[2], query_timeout: 180000 });
const message = { tenant_id: 't', aggregate_type: 'order', aggregate_key: '1', message_type: 'order.placed', payload: {} };
async function transaction(work) {
  const client = await pool.connect();
  try {
    await client.query('BEGIN');
    await new Outbox({ schema: 'shop', origin: 'shop' }).enqueue((sql, values) => client.query(sql, values), message);
    await work(client);
    await client.query('COMMIT');
  } catch {
    await client.query({ text: 'ROLLBACK', query_timeout: 50 }).catch(() => undefined);
  } finally {
    client.release();
  }
}
(async () => {
  const blocker = await pool.connect();
  await blocker.query('SELECT pg_advisory_lock(1)');
  await transaction((client) => client.query({ text: 'SELECT pg_advisory_xact_lock(1)', query_timeout: 50 }));
  await blocker.query('SELECT pg_advisory_unlock(1)');
  await transaction(() => undefined);
  blocker.release();
  await pool.end();
})();
"""


def stored_after_a_timeout(build: str) -> tuple[int, str]:
    """Runs a transaction that times out and one that commits, in the bundle that `build` writes. Returns the messages' number, and the output."""
    app = application(STEPS)
    if not (app / "node_modules/pg").exists():
        (app / "node_modules/pg").symlink_to(MODULES / "pg")
    (app / "timeout.cjs").write_text(QUERY_FUNCTION)
    shell(build, app)
    with database() as url:
        shell(f"npx trilha outbox install --schema shop --store '{url}' && npx trilha outbox route '*' erp --schema shop --store '{url}'", app)
        said = shell(f"node dist/timeout.cjs '{url}'", app)
        return int(postgres.query(url, "SELECT count(*) FROM shop.outbox_message")[0][0]), said


def webpack_command(settings: str) -> str:
    (application(STEPS) / "build-timeout.cjs").write_text(f"""
        require('{MODULES}/webpack')({{ entry: './timeout.cjs', mode: 'none', output: {{ filename: 'timeout.cjs' }}, {settings} }},
          (error, stats) => {{ if (error || stats.hasErrors()) throw error ?? stats.toString(); }});""")
    return "node build-timeout.cjs"


def test_with_the_printed_settings_a_bundle_commits_no_transaction_that_timed_out() -> None:
    for build in (webpack_command(printed("target:", DEPLOY)), f"{MODULES}/.bin/esbuild timeout.cjs {printed('--bundle', DEPLOY)} --outfile=dist/timeout.cjs"):
        outcome = stored_after_a_timeout(build)
        assert outcome == (1, ""), outcome


def test_webpack_needs_no_optional_package_to_reach_the_advice_about_bundling() -> None:
    app = application(STEPS)
    assert not (app / "node_modules/jose").exists()
    (app / "timeout.cjs").write_text("require('trilha/nestjs').EventBusService.open({}).catch((error) => console.log(error.message));")
    said = shell(webpack_command(printed("target:", DEPLOY).replace("trilha|", "")) + " && node dist/timeout.cjs", app)
    assert "was bundled" in said, said


def test_a_bundle_with_the_package_inside_advises_the_printed_settings() -> None:
    (application(STEPS) / "open.cjs").write_text("require('trilha').openBus().catch((error) => console.log(error.message));")
    said = shell(f"{MODULES}/.bin/esbuild open.cjs --bundle --platform=node --outfile=whole.cjs && node whole.cjs", application(STEPS))
    assert printed("--bundle", DEPLOY).split()[-1] in said and printed("target:", DEPLOY).split(", ", 1)[1] in said, said


tap.run(globals())
