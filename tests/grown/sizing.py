"""sizing.py BUILD dotnet|nestjs [WORD]: prints what idle replicas cost in each layout, for docs/operating/sizing.md. WORD selects layouts by name.

    tools/private-postgres run /tmp/sizing -- tools/test-python tests/grown/sizing.py build-test dotnet

It measures counts and CPU time, which other work on the machine changes little.
A .NET replica's own CPU time includes its JIT compiler, which is still at work in an application of many modules."""
import contextlib
import dataclasses
import functools
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import time
import urllib.parse

from grown import applications
from grown.applications import Application
from grown.database import Database, private_mb
from grown.system import System
from release.dotnet_application import pack, use_sdk
from support import free_port, postgres, wait_until

BUILD, LANGUAGE, WORD = pathlib.Path(sys.argv[1]).resolve(), sys.argv[2], "".join(sys.argv[3:])
SERVER = os.environ["TRILHA_TEST_POSTGRES_URL"]
SCRATCH = tempfile.TemporaryDirectory(prefix="trilha-sizing-")
SETTLE_S, MEASURE_S = 15, 20


@dataclasses.dataclass(frozen=True)
class Layout:
    name: str
    modules: int
    replicas: int = 1
    databases: int = 1
    shares_outbox: bool = False
    has_pooler: bool = False


LAYOUTS = [Layout("2 modules", 2), Layout("20 modules", 20), Layout("20 modules, 3 replicas", 20, replicas=3)]
if LANGUAGE == "dotnet":
    LAYOUTS += [Layout("20 modules on one outbox", 20, shares_outbox=True), Layout("2 modules, 10 tenant databases", 2, databases=10),
                Layout("20 modules, 3 replicas, PgBouncer", 20, replicas=3, has_pooler=True)]


@functools.cache
def application(modules: int) -> Application:
    folder = pathlib.Path(SCRATCH.name, str(modules))
    if LANGUAGE == "nestjs":
        return applications.nestjs(modules, folder, BUILD / "bindings/node/trilha.node")
    use_sdk()
    return applications.dotnet(modules, folder, pack(BUILD), BUILD / "operations-nuget-cache")


def cpu_s(pid: str | int) -> float:
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        return sum(map(int, pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:13])) / os.sysconf("SC_CLK_TCK")
    return 0


def status(pid: int, field: str) -> int:
    return int(re.search(rf"{field}:\s+(\d+)", pathlib.Path(f"/proc/{pid}/status").read_text())[1])


def add_tenant_databases(system: System, count: int) -> None:
    """Each is a copy of the installed database. Requests still go to the first."""
    first, modules = system.database, system.application.modules
    postgres.disconnect(first.direct_url)
    urls = [first.url]
    for number in range(1, count):
        postgres.query_patiently(SERVER, f"CREATE DATABASE {first.name}_{number} TEMPLATE {first.name} OWNER {first.name}")
        first.callback(postgres.query_patiently, SERVER, f"DROP DATABASE {first.name}_{number} WITH (FORCE)")
        urls.append(f"{first.url}_{number}")
        subprocess.run([BUILD / "trilha", "restore", "acknowledge", "--reason", "a new tenant", "--store", urls[-1]], capture_output=True, check=True)
    for index, (url, module) in enumerate((url, module) for url in urls for module in modules):
        system.variables[f"Trilha__Relay__Sources__{index}__Schema"] = f"outbox_{module}"
        system.variables[f"Trilha__Relay__Sources__{index}__ConnectionString"] = applications.npgsql(url)


def add_pooler(system: System) -> None:
    """In transaction mode, with a pool of five. Round trips are counted behind it."""
    url, port, file = urllib.parse.urlsplit(system.database.url), free_port(), system.enter_context(tempfile.NamedTemporaryFile("w"))
    print(f"[databases]\n{url.path[1:]} = host={url.hostname} port={url.port} user={url.username} password={url.password}\n[pgbouncer]\n"
          f"listen_addr = 127.0.0.1\nlisten_port = {port}\nunix_socket_dir =\nauth_type = any\npool_mode = transaction\ndefault_pool_size = 5",
          file=file, flush=True)
    os.chmod(file.name, 0o644)
    system.callback(system.enter_context(subprocess.Popen(["/usr/sbin/pgbouncer", "-q", file.name], user=None if os.getuid() else "nobody")).kill)
    pooled = system.database.url.replace(f":{url.port}/", f":{port}/")
    wait_until(lambda: subprocess.run(["psql", "-Xqc", "", pooled], capture_output=True, check=False).returncode == 0, "the pooler answers")
    system.variables["DATABASE"] = applications.npgsql(pooled) + ";No Reset On Close=true"


def measure(layout: Layout) -> list[float]:
    built = application(layout.modules)
    with Database(SERVER, BUILD / "bench/hosted_proxy", built.modules, 90) as database, System(built, database, layout.replicas) as system:
        if layout.shares_outbox:
            system.variables["SHARED_SCHEMA"] = "outbox"
        system.install()
        if layout.databases > 1:
            add_tenant_databases(system, layout.databases)
        if layout.has_pooler:
            add_pooler(system)
        system.start_replicas()
        with system.traffic(range(layout.modules), 2) as traffic:
            traffic.go_on(layout.modules)
        wait_until(lambda: len(database.rows_of("effects", "1")) >= applications.STEPS * len(traffic.acknowledged), "every effect is stored", 600, pause_s=1)
        assert not traffic.failures and not database.faults(traffic.acknowledged), traffic.failures[:3]
        time.sleep(SETTLE_S)

        # Behind a pooler, the application and the relay use the same connections.
        own = "" if layout.has_pooler else "AND application_name LIKE 'trilha%'"
        replicas = [pod.ready.application_pid() for pod in system.serving]

        def backends() -> list[str]:
            return [pid for pid, in database.query(f"SELECT pid FROM pg_stat_activity WHERE usename = '{database.name}' {own}")]

        before = {pid: cpu_s(pid) for pid in [*backends(), *replicas]}
        cost = system.cost_of(lambda: time.sleep(MEASURE_S))
        held = backends()
        server_cpu, replica_cpu = (100 * sum(cpu_s(pid) - before.get(pid, 0) for pid in pids) / cost.seconds for pids in (held, replicas))
        return [len(held), sum(map(private_mb, held)), server_cpu, cost.round_trips / cost.seconds, replica_cpu / len(replicas),
                status(replicas[0], "Threads"), status(replicas[0], "VmRSS") / 1024]


with SCRATCH:
    print("| layout | connections | their memory, MB | server's CPU, % | round trips a second | a replica's CPU, % | its threads | its memory, MB |")
    for each in LAYOUTS:
        if WORD in each.name:
            print("| {} | {} | {:.0f} | {:.1f} | {:.0f} | {:.1f} | {} | {:.0f} |".format(each.name, *measure(each)), flush=True)
