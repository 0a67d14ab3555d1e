"""test_operations.py BUILD dotnet|nestjs PROXY [ADDON]: two modules on several replicas are monitored by a real Prometheus, and one moves to another server."""
import contextlib
import functools
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile

from grown import applications, container
from grown.applications import STEPS, Application
from grown.database import Database
from grown.system import System
from release.dotnet_application import pack, use_sdk
from support import tap, wait_until
from support.prometheus import Prometheus, queries_by_row
from support.traffic import request

BUILD, LANGUAGE, PROXY = pathlib.Path(sys.argv[1]).resolve(), sys.argv[2], pathlib.Path(sys.argv[3]).resolve()
SCRATCH = tempfile.TemporaryDirectory(prefix="trilha-operations-")
FOLDER = pathlib.Path(SCRATCH.name)
REPLICAS, TIMEOUT_S = 2, 180
SOURCES = ["m00", "m01"] if LANGUAGE == "dotnet" else ["outbox_m00", "outbox_m01"]


@functools.cache
def application() -> Application:
    if not container.is_possible():
        tap.skip("this machine allows no user namespaces")
    if LANGUAGE == "nestjs":
        return applications.nestjs(2, FOLDER, pathlib.Path(sys.argv[4] if sys.argv[4:] else tap.skip("the addon was not built")))
    use_sdk()
    return applications.dotnet(2, FOLDER, pack(BUILD), BUILD / "operations-nuget-cache")


def new_database() -> Database:
    return Database(os.environ.get("TRILHA_TEST_POSTGRES_URL") or tap.skip("no PostgreSQL server"), PROXY, application().modules, 90)


def shipped(name: str) -> pathlib.Path:
    """A file of the installed package."""
    pattern = (FOLDER, "app/node_modules/trilha") if LANGUAGE == "nestjs" else (BUILD, "operations-nuget-cache/trilha.relay/*")
    return next(pattern[0].glob(f"{pattern[1]}/monitoring/{name}"))


def trilha(url: str, *words: str) -> str:
    done = subprocess.run([BUILD / "trilha", *words, "--store", url], capture_output=True, text=True, cwd=FOLDER, check=False)
    assert done.returncode == 0, done
    return done.stdout


def test_replicas_raise_one_alert_for_each_fault_and_fill_the_dashboard() -> None:
    with new_database() as database, System(application(), database, REPLICAS) as system:
        system.variables.update(METRICS="1", EVENT_LOG="1", MAX_ATTEMPTS="1", Trilha__Relay__MetricsInterval="00:00:01")
        system.start()
        rows = queries_by_row(shipped("grafana-dashboard.json"))
        prometheus = system.enter_context(Prometheus(shipped("prometheus-rules.yaml"), "shop", {pod.port: {"pod": pod.name} for pod in system.serving}))

        def until(condition):
            wait_until(condition, lambda: f"{prometheus.alerts()}\n{prometheus.get('/api/v1/targets')}\n{system.problems()[-5:]}", TIMEOUT_S, pause_s=0.5)

        def alerts():
            return sorted((labels["alertname"], labels.get("source"), labels.get("destination")) for labels in prometheus.alerts())

        until(lambda: prometheus.value("sum(trilha_outbox_up)") == 2 * REPLICAS)
        # A log without dead letters or durable consumers has no series of them.
        filled = rows["Outboxes"] + (rows["Handlers (.NET)"] if LANGUAGE == "dotnet" else
                                     [query for query in rows["Event log"] if "dead_letter" not in query and "consumer" not in query])
        with system.traffic(range(4), 2) as traffic:
            wait_until(lambda: all(map(prometheus.series, filled)), lambda: str([query for query in filled if not prometheus.series(query)]),
                       TIMEOUT_S, pause_s=1)
            system.check_effects(traffic)
        for query in (query for queries in rows.values() for query in queries):
            assert not any({"instance", "pod"} & set(labels) for labels, _ in prometheus.series(query)), query
        assert alerts() == [] and all(rule["health"] == "ok" for rule in prometheus.rules()), prometheus.rules()

        request(system.serving[0].port, "POST", "/entries/100/1?workMs=-1")
        until(lambda: prometheus.value("sum(trilha_outbox_lanes_dead)") == REPLICAS)
        until(lambda: alerts() == [("TrilhaOutboxLaneDead", SOURCES[0], "m01")])
        assert prometheus.value(next(query for query in rows["Outboxes"] if query.startswith("sum(max") and "lanes_dead" in query)) == 1

        database.query("ALTER SCHEMA outbox_m00 RENAME TO away")
        until(lambda: alerts() == [("TrilhaOutboxUnreachable", SOURCES[0], None)])
        until(lambda: prometheus.value(f'sum(trilha_outbox_up{{source="{SOURCES[1]}"}})') == REPLICAS)


@contextlib.contextmanager
def second_server():
    tool, folder = applications.ROOT / "tools/private-postgres", tempfile.mkdtemp(prefix="trilha-second-")
    os.chmod(folder, 0o755)
    try:
        yield subprocess.check_output([tool, "start", f"{folder}/server", "--no-fsync", "--owner", str(os.getpid())], text=True).strip()
    finally:
        subprocess.run([tool, "stop", f"{folder}/server"], check=False)
        shutil.rmtree(folder)


@tap.only_if(LANGUAGE == "dotnet")
def test_a_module_moves_to_another_server_with_its_backlog_and_inbox() -> None:
    """The steps are those of docs/operating/sizing.md."""
    with new_database() as old, second_server() as server, Database(server, PROXY, [], 90) as new, System(application(), old, 1) as system:
        system.start()
        with system.traffic(range(4), 2) as traffic:
            traffic.go_on(8)
            system.check_effects(traffic)
        trilha(old.url, "outbox", "pause", "--schema", "outbox_m01", "--destination", "m00", "--reason", "a backlog")
        for account in range(4):
            request(system.serving[0].port, "POST", f"/entries/{account}/1000?workMs=0")
        wait_until(lambda: old.query("SELECT count(*) FROM outbox_m01.producer_outbox WHERE status <> 'Dispatched'") == [("4",)], "m01 has a backlog")

        assert system.serving.pop().stop()
        dump = subprocess.check_output(["pg_dump", "--no-owner", "--schema=m01", "--schema=outbox_m01", old.url])
        subprocess.run(["psql", "-Xq", "-v", "ON_ERROR_STOP=1", "--single-transaction", new.url], input=dump, stdout=subprocess.DEVNULL, check=True)
        trilha(new.url, "restore", "acknowledge", "--reason", "moved m01")
        old.query("SET client_min_messages = warning; DROP SCHEMA m01, outbox_m01 CASCADE")
        system.variables["DATABASE_m01"] = application().setting_of(new.url)
        system.add().await_ready()

        trilha(new.url, "outbox", "resume", "--schema", "outbox_m01", "--destination", "m00", "--reason", "moved")
        for account in range(4):
            request(system.serving[0].port, "POST", f"/entries/{account}/1001?workMs=0")
        homes = ((old, "m00"), (new, "m01"))

        def rows(table: str, order: str) -> list[tuple[str, ...]]:
            return [row for home, module in homes for row in home.query(f'SELECT {order}, "Number" FROM {module}.{table} ORDER BY {order}')]

        entries = sorted((int(account), int(number)) for account, number in rows("entries", '"Account"'))
        wait_until(lambda: len(rows("effects", '"Id"')) >= STEPS * len(entries), lambda: str(system.problems()[-5:]), TIMEOUT_S)
        effects = rows("effects", '"Account", "Step", "Id"')
        for step in range(1, STEPS + 1):
            found = [(int(account), int(number)) for account, of_step, _, number in effects if int(of_step) == step]
            assert sorted(found, key=lambda each: each[0]) == entries, (step, found)
        wait_until(lambda: request(system.serving[0].port, "GET", "/delivery") == "Healthy", lambda: trilha(new.url, "status"), TIMEOUT_S, pause_s=1)
        assert int(new.query("SELECT max(aggregate_sequence) FROM outbox_m01.outbox_message")[0][0]) < 100, "the numbers jumped"


signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # so that a timeout leaves no images or logs
with SCRATCH:
    tap.run(globals())
