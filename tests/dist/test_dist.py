# dist: the self-contained package, program and library, on each Linux target, in a root that has nothing else.
"""test_dist.py FOLDER [TARGET...], after `make dist`. It needs an x86-64 host, user namespaces and TRILHA_TEST_POSTGRES_URL."""
import contextlib
import functools
import http.server
import json
import os
import pathlib
import queue
import re
import secrets
import shutil
import sqlite3
import ssl
import sys
import tempfile
import threading
import time
import urllib.parse
import urllib.request
import zipfile

import macos
from dist_steps import nuget
from dist_steps.toolchain import ROOT, TARGETS, programs
from roots import PACKAGE, PROGRAM, TIMEOUT_S, Root, run
from support import free_port, postgres, tap

DIST = pathlib.Path(sys.argv[1]).resolve()
SERVER = os.environ["TRILHA_TEST_POSTGRES_URL"]
STACK = contextlib.ExitStack()
TYPE = "tipo: order.placed\nversao: 1.0.0\nschema: {type: object, x-redacao: manter}\n"


@functools.cache
def root_of(name):
    target, _, system = name.partition(" on ")
    return Root(pathlib.Path(STACK.enter_context(tempfile.TemporaryDirectory())), TARGETS[target], DIST, system == "Debian 13")


def stores():
    name = "dist_" + secrets.token_hex(6)
    postgres.query(SERVER, f"CREATE DATABASE {name}")
    STACK.callback(postgres.query, SERVER, f"DROP DATABASE {name} WITH (FORCE)")
    return f"sqlite:/tmp/{name}.db", f"{SERVER.rsplit('/', 1)[0]}/{name}"


def no_file_needs_more_than_the_oldest_c_library(root):
    files = [path for path in (root.path / PACKAGE[1:] / "prebuilds" / root.target.name).iterdir() if path.suffix != ".txt"]
    for path in (*files, *root.path.glob("opt/libtrilha/lib/*")):
        described = run("readelf", "--dynamic", "--version-info", "--wide", path)
        assert max(map(int, re.findall(r"GLIBC_2\.(\d+)", described)), default=0) <= 28 and "GLIBC_ABI" not in described, path
        assert set(re.findall(r"R(?:UN)?PATH\).*\[(.*)\]", described)) <= {"$ORIGIN"}, path
    [addon] = (path for path in files if path.name == "trilha.node")
    assert "openssl" not in run("readelf", "--dynamic", addon, addon.with_name("libtrilha-core.so"))
    exported = {line.split()[-1] for line in run("nm", "--dynamic", "--defined-only", addon).splitlines()}
    assert exported - {"_init", "_fini"} == {"napi_register_module_v1", "node_api_module_get_api_version_v1"}, sorted(exported)[:20]


def this_machines_node_has_all_of_openssl_that_is_used(root):
    """Its OpenSSL may be older than that of the roots' Node."""
    def symbols(path, which):
        return {line.split()[-1].partition("@")[0] for line in run("nm", "--dynamic", which, path).splitlines()}
    folder, node = root.path / PACKAGE[1:] / "prebuilds" / root.target.name, shutil.which("node")
    provided = symbols(node, "--defined-only").union(*(symbols(path, "--defined-only") for path in re.findall(r"=> (/\S+)", run("ldd", node))))
    for name in ("trilha.node", "libtrilha-core.so", "libtrilha-pq.so", "libtrilha-curl.so"):
        used = symbols(folder / name, "--undefined-only") & symbols(folder / "libtrilha-openssl.so", "--defined-only")
        assert bool(used) == (name != "trilha.node") and used <= provided, (name, used - provided)  # the addon calls only the core


def the_packages_tests_pass(root):
    """Under qemu a program cannot start another."""
    suites = {"sqlite": ["bus", "subjects", "search"], "postgresql": ["bus"]}
    if not root.emulated:
        suites = {"sqlite": [*suites["sqlite"], "threads", "concurrency", "nestjs"], "postgresql": ["bus", "signals"]}
    flags = ["--test-reporter=tap", *["--test-skip-pattern=^after a restore, a relay"] * root.emulated]
    for store, names in suites.items():
        for name in names:
            output = root.node(*flags, f"{PACKAGE}/dist/test/{name}.test.js", TRILHA_TEST_STORE=store, TRILHA_TEST_POSTGRES_URL=SERVER)
            assert re.search(r"^# pass [1-9]", output, re.MULTILINE), output


def yaml_patterns_host_names_and_sealed_fields_work(root):
    shutil.copy(pathlib.Path(__file__).with_name("bundled.cjs"), root.path / "tmp")
    for store in stores():
        assert json.loads(root.node("bundled.cjs", store)) == [["stored", *["PAYLOAD_INVALID"] * 2], [{"host": "ação.example", "twice": "é-é"}]]


def the_program_publishes_archives_and_replays(root):
    for store in stores():
        trilha = functools.partial(root.run, PROGRAM, TRILHA_STORE=store)
        trilha("init")
        trilha("registry", "apply", root.write("order.yaml", TYPE))
        trilha("publish", "--ndjson", stdin="".join(json.dumps({"tipo": "order.placed", "origem": "shop", "payload": {"n": n}}) + "\n" for n in range(3)))
        trilha("archive", "run", "--to", (cold := secrets.token_hex(4)), "--before", "now", "--yes")
        assert list((root.path / "tmp" / cold).glob("*/*.parquet"))
        assert [json.loads(line)["payload"]["n"] for line in trilha("events", "replay", "--json").splitlines()] == [0, 1, 2]
    kafka = root.write("kafka.yaml", "kafka: {brokers: ['127.0.0.1:1'], topics: [{name: all, types: [order.placed]}], forward: {types: [order.placed]}}")
    assert "librdkafka.so.1" in trilha("kafka", "forward", "--once", "--config", kafka, status=1)


def the_package_finds_its_program(root):
    program = root.node(f"{PACKAGE}/dist/src/program.js").strip()
    assert f"/{root.target.name}/" in program and root.run(program, "--version") == root.run(PROGRAM, "--version")


def the_self_tests_pass(root):
    assert "problems: 0, warnings: 0, skipped: 0, passed: 5" in root.run(PROGRAM, "doctor", "--self-test")
    if not root.emulated:
        script = f"require('{PACKAGE}/dist/src/testing.js').selfTest().then((all) => console.log(JSON.stringify(all)))"
        findings = json.loads(root.node("-e", script))
        assert [finding["level"] for finding in findings] == ["ok"] * 4, findings


def receiver(root):
    """An HTTPS server whose certificate the root trusts, where Debian's and Alpine's ca-certificates put theirs. Returns its port and its requests."""
    key, certificate, bodies = root.path / "tmp/receiver.key", root.path / "etc/ssl/cert.pem", queue.Queue()
    certificate.parent.mkdir(exist_ok=True)
    run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=receiver",
        "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", certificate)

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            bodies.put(self.rfile.read(int(self.headers["Content-Length"])))
            self.send_response(204)
            self.end_headers()

        def log_message(self, *_):
            pass
    server, context = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    STACK.callback(server.shutdown)
    return server.server_port, bodies


def the_service_shows_its_console_and_sends_a_webhook_over_tls(root):
    (port, bodies), store = receiver(root), stores()[1]
    status_port, api_port = free_port(), free_port()
    trust = ssl.create_default_context(cafile=root.path / "etc/ssl/cert.pem")
    get = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=trust)).open
    root.run(PROGRAM, "init", TRILHA_STORE=store)
    root.run(PROGRAM, "outbox", "install", "--schema", "billing", TRILHA_STORE=store)
    root.run(PROGRAM, "outbox", "route", "--schema", "billing", "*", "erp", TRILHA_STORE=store)
    postgres.query(store, """SELECT billing.outbox_enqueue('acme', 'order', '1', 'order.placed', '1.0.0', '{"n":7}', 'shop', gen_random_uuid())""")
    postgres.disconnect(store)
    webhook = {"url": f"https://127.0.0.1:{port}/", "allow_networks": ["127.0.0.1/32"], "secret_file": root.write("secret", "whsec_" + "A" * 43 + "=")}
    api = {"port": api_port, "allow": ["127.0.0.1"], "certificate": "/etc/ssl/cert.pem", "certificate_key": "receiver.key"}
    oidc = {"issuer": f"https://127.0.0.1:{port}", "client_id": "trilha", "client_secret_file": root.write("oidc.secret", "secret")}
    configuration = {"store": store, "serve": {"status": {"port": status_port}, "api": api}, "console": {"url": f"https://127.0.0.1:{api_port}", "oidc": oidc},
                     "sources": [{"name": "billing", "store": store, "schema": "billing"}], "destinations": [{"name": "erp", "webhook": webhook}]}
    with root.start(PROGRAM, "serve", "--config", root.write("serve.yaml", json.dumps(configuration))) as service:
        try:
            end, body, page = time.monotonic() + TIMEOUT_S / 5, None, None
            while body is None or page is None:
                assert service.poll() is None, service.stdout.read()
                assert time.monotonic() < end
                with contextlib.suppress(queue.Empty):
                    body = bodies.get(timeout=0.1)
                with contextlib.suppress(OSError):
                    page = get(f"https://127.0.0.1:{api_port}/").read()
            parts = json.load(get(f"http://127.0.0.1:{status_port}/statusz"))["parts"]
        finally:
            service.terminate()
    assert service.returncode == 0 and b'"n":7' in body.replace(b" ", b"") and "worker/billing/erp" in [part["name"] for part in parts]
    assert b"<title>Trilha" in page, page


def libtrilha_exports_only_its_api_and_imports_no_openssl(root: Root) -> None:
    def symbols(name: str, which: str) -> set[str]:
        return {line.split()[-1].partition("@")[0] for line in run("nm", "--dynamic", which, root.path / "opt" / name).splitlines()} - {"_init", "_fini"}
    api = (ROOT / "src/api/lib/exports.txt").read_text().split()
    wanted = {name for name in api if not name.endswith(("_postgres", "_sqlite", "_advance_in"))}
    exported = symbols("libtrilha/lib/libtrilha.so", "--defined-only")
    assert exported == wanted, sorted(exported ^ wanted)[:20]
    for name in ("openssl", "pq", "curl"):
        assert not symbols("libtrilha/lib/libtrilha.so", "--undefined-only") & symbols(f"trilha/libtrilha-{name}.so", "--defined-only"), name


def compiled(root: Root, source: str) -> str:
    """Against the archive's headers and library. Threads get the stack that musl gives by default."""
    folder, program = root.path / "opt/libtrilha", "/tmp/" + pathlib.Path(source).stem
    run(programs(root.target)["CC"], ROOT / source, f"-I{folder}/include", f"-L{folder}/lib", "-ltrilha", "-Wl,-rpath,/opt/libtrilha/lib", "-rdynamic",
        "-Wl,-z,stack-size=131072", "-o", root.path / program[1:])
    return program


def libtrilha_runs_an_example(root: Root) -> None:
    for store in stores():
        assert root.run(compiled(root, "examples/event_loop.c"), store) == (ROOT / "examples/expected/event_loop.txt").read_text()


def libtrilha_relays_over_tls_in_a_host_with_its_own_libraries(root: Root) -> None:
    (port, bodies), host, password = receiver(root), compiled(root, "tests/dist/host.c"), urllib.parse.urlsplit(SERVER).password
    values = """('acme', 'order', '1', 'order.placed', '1.0.0', '{"n":7}', 'shop', 'a8767a61-82e6-4978-b826-563ee88b6727')"""
    for store in stores():
        for words in (("install",), ("route", "*", "erp"), ("route", "*", "deep")):
            root.run(PROGRAM, "outbox", *words, "--schema", "billing", TRILHA_STORE=store)
        if store.startswith("sqlite:"):
            with contextlib.closing(sqlite3.connect(root.path / store.removeprefix("sqlite:/"), isolation_level=None)) as db:
                db.execute("INSERT INTO billing_outbox_enqueue (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, "
                           f"correlation_id) VALUES {values}")
        else:
            postgres.query(store, f"SELECT billing.outbox_enqueue{values}")
        output = root.run(host, store.replace(f":{password}@", "@"), password, f"https://127.0.0.1:{port}/")
        assert output.strip() == "sent 2" and bodies.get_nowait() == b'{"n":7}', output


def test_the_checksums_match():
    run("sha256sum", "--check", "SHA256SUMS", cwd=DIST)


def test_the_npm_package_is_small():
    """Every install downloads all seven targets. When you raise the limit, correct the size in docs/operating/install.md."""
    assert (size := (DIST / "trilha-node.tgz").stat().st_size) < 50e6, f"{size / 1e6:.1f} MB"


def test_the_nuget_packages_have_each_targets_library_and_program():
    if not nuget.has_sdk():
        tap.skip("the .NET 11 SDK is not installed")
    runtimes = dict(zip(TARGETS, ("linux-x64", "linux-musl-x64", "linux-arm64", "linux-musl-arm64", "osx-arm64", "osx-x64", "win-x64"), strict=True))
    for package, pattern in (("Relay", r"runtimes/(.+)/native/libtrilha\.(?:so|dylib|dll)"), ("Tool", r"tools/net11.0/any/(.+)/trilha(?:\.exe)?")):
        with zipfile.ZipFile(next(DIST.glob(f"Trilha.{package}.*.nupkg"))) as packed:
            assert {found[1] for name in packed.namelist() if (found := re.fullmatch(pattern, name))} >= {runtimes[name] for name in chosen}


chosen = sys.argv[2:] or list(TARGETS)
for target in (name for name in chosen if TARGETS[name].mac):
    for check in macos.CHECKS:
        globals()[f"test_{target}: {check.__name__}"] = lambda check=check, target=target: check(macos.unpack(DIST, target, STACK))
for target in [name for name in chosen if TARGETS[name].system == "linux"] + ["linux-x64 on Debian 13"] * ("linux-x64" in chosen):
    for check in (no_file_needs_more_than_the_oldest_c_library, yaml_patterns_host_names_and_sealed_fields_work, the_program_publishes_archives_and_replays,
                  the_service_shows_its_console_and_sends_a_webhook_over_tls, this_machines_node_has_all_of_openssl_that_is_used, the_packages_tests_pass,
                  the_package_finds_its_program, the_self_tests_pass, libtrilha_exports_only_its_api_and_imports_no_openssl,
                  libtrilha_runs_an_example, libtrilha_relays_over_tls_in_a_host_with_its_own_libraries):
        globals()[f"test_{target}: {check.__name__}"] = lambda check=check, target=target: check(root_of(target))
with STACK:
    tap.run(globals())
