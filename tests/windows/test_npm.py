"""test_npm.py DIST: the packed npm package on Windows, and the quick start for NestJS. `make test-windows` runs it."""
import functools
import json
import os
import pathlib
import re
import shutil
import sys
import urllib.parse

import servers
from machine import DRIVE, HOME, NPM, NPX, ROOT, Program, check_out_with_crlf, edit, link_tree, new_folder, on_linux, run, windows_path
from support import node_folder, tap

TARBALL = pathlib.Path(shutil.copy(pathlib.Path(sys.argv[1], "trilha-node.tgz"), HOME))
STEPS = (ROOT / "docs/event-log/nestjs-bus.md").read_text(encoding="utf-8").split("## First event")[1].split("\n## ")[0]
PREBUILT = "node_modules/trilha/prebuilds/win-x64"
OPEN = "require('trilha').openBus({store: process.argv[1], migrate: true}).then((bus) => bus.close().then(() => 'opened'), String).then(console.log)"
TYPES = "const types = [{tipo: 'a', versao: '1.0.0', schema: {type: 'object', 'x-redacao': 'manter'}}];"
PART_OF_WINDOWS = r"api-ms-win-(crt|core)-[\w-]+|kernel32|ntdll|advapi32|user32|shell32|ws2_32|crypt32|bcrypt|secur32|iphlpapi"


def printed(beginning: str) -> str:
    return re.findall(f"`({re.escape(beginning)}[^`]*)`", STEPS)[0]


def install() -> pathlib.Path:
    folder = new_folder("loja")
    (folder / "package.json").write_text("{}")
    run(*NPM, "install", "--ignore-scripts", TARBALL, cwd=folder)
    # npm's way to avoid a prompt after Ctrl-C, at which Wine's cmd.exe ends the script.
    edit(folder / "node_modules/.bin/trilha.cmd", "endLocal & goto #_undefined_# 2>NUL || title %COMSPEC% & ", "")
    return folder


project = functools.cache(install)


def verifying(root: str | pathlib.Path) -> str:
    return servers.new_database()._replace(query=f"sslmode=verify-full&sslrootcert={urllib.parse.quote(windows_path(root))}").geturl()


def test_the_files_need_only_windows_and_each_other_and_have_their_licences() -> None:
    files = [path for path in (project() / PREBUILT).iterdir() if path.suffix != ".txt"]
    assert {path.suffix for path in files} == {".dll", ".exe", ".node"}
    for path in files:
        headers = on_linux("llvm-readobj", "--coff-imports", "--file-headers", path)
        imported = set(re.findall(r"(?m)^  name: (\S+)", headers.lower())) - {each.name for each in files}
        assert imported and all(re.fullmatch(rf"({PART_OF_WINDOWS})\.dll", name) for name in imported), (path.name, imported)
        assert "DYNAMIC_BASE" in headers and "NX_COMPAT" in headers, path.name
    notices = (project() / PREBUILT / "THIRD-PARTY-NOTICES.txt").read_text()
    assert all(name in notices for name in ("mingw-w64", "Lockless", "Lucent", "OpenSSL", "libidn2", "libcurl", "libpq", "PCRE2", "libfyaml"))


def test_the_first_program_runs_also_if_node_has_another_name() -> None:
    fences = dict(re.findall(r"(?s)```(\w+)\n(.*?)```", (ROOT / "bindings/node/README.md").read_text()))
    (project() / "first.mjs").write_text(fences["js"])
    for node in ("node", pathlib.Path(shutil.copy(DRIVE / "hosts/node.exe", project() / "node64.exe"))):
        assert fences["text"] in run(node, project() / "first.mjs", cwd=new_folder("dados"))


def test_yaml_patterns_host_names_and_sealed_fields_work() -> None:
    edit(pathlib.Path(shutil.copy(ROOT / "tests/dist/bundled.cjs", project())), "/app/bindings/node", "trilha")
    for store in (f"sqlite:{windows_path(project() / 'ação.db')}", servers.new_database().geturl()):
        outcomes, (stored,) = json.loads(run("node", "bundled.cjs", store, cwd=project()))
        assert outcomes == ["stored", "PAYLOAD_INVALID", "PAYLOAD_INVALID"] and stored["host"] == "ação.example"


def test_the_command_passes_on_input_and_status_and_both_self_tests_pass() -> None:
    (project() / "número 1.json").write_text('{"type": "number"}')
    for document, status in (("1", 0), ("[]", 3)):
        run(*NPX, "trilha", "schema", "validate", "--schema", r".\número 1.json", "-", given=document, status=status, cwd=project())
    run(*NPX, "trilha", "doctor", "--self-test", cwd=project())
    findings = run("node", "-e", "require('trilha/testing').selfTest().then((all) => console.log(JSON.stringify(all)))", cwd=project())
    assert [each["level"] for each in json.loads(findings)] == ["ok"] * 4, findings


def test_a_temporary_store_that_is_still_open_fails_neither_a_close_nor_the_exit() -> None:
    script = """const options = require('trilha/testing').testBusOptions(), { openBus } = require('trilha');
      openBus(options).then(async (bus) => {
        const db = new (require('node:sqlite').DatabaseSync)(options.store.slice('sqlite:'.length));
        db.exec('CREATE TABLE own (n)');
        await bus.close();
        await openBus(options);
        db.exec('INSERT INTO own VALUES (1)');
        process.exit(5);
      })"""
    assert "EBUSY" not in run("node", "-e", script, cwd=project(), status=5)


def test_an_exit_reports_the_publishes_that_it_may_lose() -> None:
    script = TYPES + """
      require('trilha').openBus({store: 'sqlite:exit.db', migrate: true, types}).then(async (bus) => {
        const publish = () => bus.publish({tipo: 'a', origem: 'shop', payload: {}});
        await publish();
        (globalThis.db = new (require('node:sqlite').DatabaseSync)('exit.db')).exec('PRAGMA busy_timeout = 60000; BEGIN IMMEDIATE');
        for (let i = 0; i < process.argv[1]; i++) publish();
        setImmediate(() => process.exit(5));
      })"""
    assert "trilha:" not in run("node", "-e", script, "0", cwd=project(), status=5)
    assert run("node", "-e", script, "3", cwd=project(), status=5).count("publishes that may not be stored: 3") == 1


def test_kafka_is_refused_when_the_bus_opens() -> None:
    settings = {"brokers": ["127.0.0.1:1"], "topics": [{"name": "orders", "types": ["a"]}]}
    for part in ({"forward": {"types": ["a"]}}, {"consume": {"colonies": ["billing"]}}):
        script = OPEN.replace("String", "(error) => `${error.code} ${error.message}`")
        output = run("node", "-e", script, "sqlite:kafka.db", cwd=project(), TRILHA_KAFKA=json.dumps(settings | part))
        assert "PLATFORM_UNSUPPORTED" in output and "WSL 2" in output and "opened" not in output, output


def test_doctor_advises_a_command_that_runs_for_a_stopped_consumer() -> None:
    script = TYPES + """require('trilha').openBus({store: 'sqlite:stopped.db', migrate: true, types}).then(async (bus) => {
      const consumer = await bus.consume({colonia: 'billing', tipos: ['a'], handler() {}});
      await consumer.stop();
      await bus.publish({tipo: 'a', origem: 'shop', payload: {}});
      await bus.close();
    })"""
    run("node", "-e", script, cwd=project())
    # The finding becomes a problem, with status 1, once the event has waited 25 s.
    findings = map(json.loads, run(*NPX, "trilha", "doctor", "--json", cwd=project(), status=None, TRILHA_STORE="sqlite:stopped.db").splitlines())
    (fix,) = (each["fix"] for each in findings if "no process consumes" in each["text"])
    assert fix.startswith("npx trilha ")
    assert "billing" in run(*NPX, *fix.split()[1:], cwd=project(), TRILHA_STORE="sqlite:stopped.db")


def test_on_linux_the_command_of_this_package_becomes_the_program() -> None:
    package = shutil.copytree(project() / "node_modules/trilha", new_folder("linux") / "trilha", ignore=shutil.ignore_patterns("*.dll", "linux-*"))
    (package / "prebuilds/linux-x64").mkdir()
    (package / "prebuilds/linux-x64/trilha").symlink_to("/bin/sh")
    output = on_linux(node_folder() / "node", package / "bin/trilha", "-c", "echo $PPID $WORD", WORD="kept")
    assert output == f"{os.getpid()} kept\n", output


def test_spans_reach_a_collector() -> None:
    collector, bodies = servers.receiver()
    script = TYPES + """require('trilha').openBus({store: 'sqlite:spans.db', migrate: true, types})
      .then((bus) => bus.publish({tipo: 'a', origem: 'shop', payload: {}}).then(() => bus.close()))"""
    run("node", "-e", script, cwd=project(), OTEL_EXPORTER_OTLP_ENDPOINT=collector, OTEL_METRICS_EXPORTER="none", OTEL_SERVICE_NAME="ação")
    assert any("ação".encode() in body for body in bodies), bodies


def test_a_removed_file_is_explained() -> None:
    folder = install()
    (folder / PREBUILT / "libtrilha-openssl.dll").unlink()
    assert "Smart App Control" in run("node", "-e", OPEN, "sqlite:a.db", cwd=folder)
    assert "Smart App Control" in run(*NPX, "trilha", "version", cwd=folder, status=1)


@functools.cache
def nest_application() -> pathlib.Path:
    """The steps of the event bus's guide. Nest's generator runs on Linux. The pinned packages are in the parent folder."""
    modules, app = ROOT / "tests/nest-new/node_modules", new_folder("projetos") / "shop"
    link_tree(modules, app.parent / "node_modules")
    on_linux(modules / ".bin/nest", "new", app.name, "--skip-install", "--skip-git", "--skip-skills", "--package-manager", "npm", cwd=app.parent,
             PATH=f"{node_folder()}:{os.environ['PATH']}", HOME=str(app.parent), npm_config_offline="true")
    (install() / "node_modules").rename(app / "node_modules")
    import_line = re.findall(r"(?m)^  (import .*)", run(*NPX, *printed("npx trilha init").split()[1:], cwd=app))[0]
    edit(app / "src/app.module.ts", "import ", f"{import_line}\nimport ")
    edit(app / "src/app.module.ts", "imports: [", "imports: [OrdersModule,")
    edit(app / "src/main.ts", "await app.listen(process.env.PORT ?? 3000);",
         printed("app.enableShutdownHooks") + "; await app.listen(0, '127.0.0.1'); console.log('listening at', await app.getUrl());")
    edit(app / "src/app.module.ts", "class AppModule {", "class AppModule { onApplicationShutdown(signal: string) { console.log('stopped by', signal); }")
    check_out_with_crlf(*app.glob("types/*.yaml"), app / "trilha.keyring")
    run("node", app.parent / "node_modules/typescript/bin/tsc", "--project", "tsconfig.build.json", cwd=app)
    return app


def order_twice(store: str, **variables: str) -> None:
    """The last step, and the same again after Ctrl-C."""
    collector, _ = servers.receiver()  # the default endpoint of @nestjs/observe is on the internet
    for _ in range(2):
        with Program("node", r"dist\main.js", cwd=nest_application(), OBSERVE_ENDPOINT=collector, **variables) as app:
            url = app.prints(r"listening at (\S+)\n")[1]
            assert "event_id" in on_linux("sh", "-c", printed("curl").replace("localhost:3000", f"--noproxy '*' {url}")), app.output
            app.prints(printed("mailed"))
            app.prints(printed("billed"))
            app.press_ctrl_c()
            output = app.ends(1)  # Nest signals itself again, which Windows reports so
        assert "stopped by SIGINT" in output and output.count("billed") == 1 and not re.search(r"\[(outbox|relay|handler|call)\.|ERROR", output), output
    events = run("node", r"node_modules\trilha\bin\trilha", "events", "replay", "--after", "0", cwd=nest_application(), TRILHA_STORE=store)
    assert events.count('"h1:') == 2 and '"Ana"' not in events, events


def test_the_steps_for_nestjs_work_on_sqlite() -> None:
    order_twice("sqlite:trilha.db")


def test_the_steps_for_nestjs_work_on_postgresql_with_verified_tls() -> None:
    url = verifying(servers.postgres_certificate())
    order_twice(url, DATABASE_URL=url)


def test_postgresql_is_verified_against_a_file_or_the_root_store() -> None:
    certificate = servers.postgres_certificate()
    for root in (servers.new_certificate(), "system"):
        assert "certificate verify failed" in run("node", "-e", OPEN, verifying(root), cwd=project())
    for name in ("SSL_CERT_FILE", "PGSSLROOTCERT"):  # set after the start, as dotenv does
        url = servers.new_database()._replace(query="sslmode=verify-full").geturl()
        output = run("node", "-e", f"process.env.{name} = process.argv[2]; {OPEN}", url, certificate, cwd=project())
        assert output.endswith("opened\n"), output
    servers.add_to_root_store(certificate)
    output = run("node", "-e", OPEN, verifying("system"), cwd=project())
    assert output.endswith("opened\n"), output


tap.run(globals())
