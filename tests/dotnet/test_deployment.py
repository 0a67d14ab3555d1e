"""test_deployment.py BUILD [PACKAGES]: a published application on the .NET packages, through deployments, kills, a pooler and a failover.

TRILHA_TEST_MESSAGES sets the size of the memory test, and 0 leaves it out. TRILHA_TEST_EXITS sets the number of exits on each store."""
import concurrent.futures
import contextlib
import os
import pathlib
import re
import subprocess
import tempfile
import time
import urllib.parse
from collections.abc import Iterator

from dotnet.packed import ROOT
from dotnet.replicas import SCRATCH, TIMEOUT_S, USER, Load, Replica, image
from support import pair, postgres, tap, wait_until

MESSAGES = int(os.environ.get("TRILHA_TEST_MESSAGES", "500000"))
EXITS = int(os.environ.get("TRILHA_TEST_EXITS", "100"))


def npgsql(url: str) -> str:
    parts = urllib.parse.urlsplit(url)
    return f"Host={parts.netloc.partition('@')[2]};Username={parts.username};Password={parts.password};Database={parts.path[1:]}"


def new_sqlite_file() -> str:
    folder = tempfile.mkdtemp(dir=image())
    os.chown(folder, USER.pw_uid, -1)
    return f"Data Source={folder}/ledger.db"


def install(url: str) -> None:
    with Replica(npgsql(url)) as replica:
        replica.post("/install")
        replica.stop()


@contextlib.contextmanager
def server() -> Iterator[list[str]]:
    """Yields the URLs of an installed database: the direct one, and one through PgBouncer in transaction mode."""
    tool, folder = ROOT / "tools/private-postgres", image() / "server"
    urls = subprocess.check_output([tool, "start", folder, "--no-fsync", "--pgbouncer", "--pool-size", "12", "--owner", str(os.getpid())], text=True).split()
    try:
        install(urls[0])
        yield urls
    finally:
        subprocess.run([tool, "stop", folder], check=True)


def number(url: str, sql: str) -> int:
    return int(postgres.query(url, sql)[0][0])


def await_delivery(url: str) -> None:
    wait_until(lambda: number(url, "SELECT count(*) FROM outbox_ledger.producer_outbox WHERE status <> 'Dispatched'") == 0, "every message is delivered")


def check_effects(url: str, acknowledged: list[tuple[int, int]]) -> None:
    start = time.monotonic()
    await_delivery(url)
    print(f"# {len(acknowledged)} entries; the last effect came {time.monotonic() - start:.1f} s after the last request")
    entries = postgres.query(url, 'SELECT "Account", "Number" FROM "Entries" ORDER BY 1, 2')
    assert set(acknowledged) <= {(int(account), int(entry)) for account, entry in entries}, "an acknowledged entry is lost"
    assert postgres.query(url, 'SELECT "Account", "Number" FROM "Effects" ORDER BY 1, "Id"') == entries, "an effect is lost, repeated or out of order"


def test_the_published_application_needs_only_the_runtimes_and_no_root() -> None:
    with server() as (url, _):
        for database in (npgsql(url), new_sqlite_file()):
            with Replica(database) as replica:
                replica.post("/install")
                replica.post("/entries/1/1")
                wait_until(lambda: replica.post("/count-effects") == 1, "the effect")
                assert replica.status("Uid") != 0
                mapped = set(re.findall(r"(?m) (/.*\.(?:dll|so[.\d]*))$", pathlib.Path(f"/proc/{replica.process.pid}/maps").read_text()))
                foreign = [path for path in mapped if not path.startswith(str(image()))]
                assert any(path.endswith("/libtrilha.so") for path in mapped)
                assert not [path for path in foreign if re.search(r"trilha|dotnet|\.dll", path)], foreign
                if any(image().glob("app/**/libtrilha-*.so")):  # self-contained packages
                    assert not [path for path in foreign if re.search("libpq|sqlite|utf8proc", path)], foreign
                replica.stop()


def serve_tls(url: str) -> pathlib.Path:
    """Returns the server's certificate."""
    data, certificate = pathlib.Path(postgres.query(url, "SHOW data_directory")[0][0]), image() / "server.crt"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=server", "-addext",
                    "subjectAltName=IP:127.0.0.1", "-keyout", data / "server.key", "-out", certificate], capture_output=True, check=True)
    certificate.chmod(0o644)
    os.chown(data / "server.key", data.stat().st_uid, data.stat().st_gid)
    for sql in (f"ALTER SYSTEM SET ssl_cert_file = '{certificate}'", "ALTER SYSTEM SET ssl = on", "SELECT pg_reload_conf()"):
        postgres.query(url, sql)
    wait_until(lambda: postgres.query(url, "SHOW ssl") == [("on",)], "the server has TLS")
    return certificate


def test_the_relay_verifies_the_server_beside_the_tls_library_of_dotnet() -> None:
    with server() as (url, _):
        certificate, database = serve_tls(url), npgsql(url) + ";SSL Mode=VerifyFull"
        with Replica(database) as untrusting:
            wait_until(lambda: "certificate verify failed" in untrusting.log(), "the relay refuses the certificate")
        with Replica(database, SSL_CERT_FILE=str(certificate)) as replica:
            replica.post("/entries/1/1")
            check_effects(url, [(1, 1)])
            replica.stop()


def test_a_burst_does_not_starve_the_default_thread_pool() -> None:
    """A starved pool recovers by growing, slowly. With the second setting it cannot grow, so starvation fails requests on any machine."""
    requests = [f"/accounts/{account}/1/1" for account in range(400)]
    with server() as (url, _), concurrent.futures.ThreadPoolExecutor(32) as clients:
        for database, pool in ((npgsql(url), {}), (new_sqlite_file(), {}), (new_sqlite_file(), {"DOTNET_ThreadPool_ForceMaxWorkerThreads": "2"})):
            with Replica(database, **pool) as replica:
                replica.post("/install")
                replica.post("/entries/-1/1")
                wait_until(lambda: replica.post("/count-effects") == 1, "the relay delivers")
                assert set(clients.map(replica.post, requests)) == {1}
                wait_until(lambda: replica.post("/count-effects") == 1 + len(requests), "every effect")
                replica.stop()


def test_exits_while_the_relay_delivers_are_clean() -> None:
    with server() as (url, _):
        for turn in range(EXITS):
            postgres.query(url, "SELECT outbox_ledger.outbox_reset('delete all messages')")
            for database in (npgsql(url), new_sqlite_file()):
                with Replica(database) as replica:
                    replica.post("/install")
                    earlier = replica.post("/count-effects")
                    replica.post(f"/accounts/{8 * turn}/8/100")
                    wait_until(lambda earlier=earlier: replica.post("/count-effects") > earlier, "the relay delivers")
                    with contextlib.suppress(ConnectionError):
                        replica.post("/exit")
                    assert replica.process.wait(TIMEOUT_S) == 0, replica.log()[-4000:]


def test_rolling_two_replicas_fails_no_request_and_uses_no_attempt() -> None:
    with server() as (url, _), Load(npgsql(url)) as load:
        for account in (-1, -2):
            load.go_on()
            old = load.remove_oldest()
            served = len(load.acknowledged)
            with old.begin(f"/entries-at-shutdown/{account}") as response:
                old.stop()
                assert response.read() == b"1"
            assert "fail:" not in old.log(), old.log()[-4000:]
            load.add()
            assert len(load.acknowledged) > served, "the other replica answered no request during the replacement"
        load.go_on()
        load.end()
        assert not load.failures, load.failures[:5]
        check_effects(url, load.acknowledged)
        # A lease that a replica left behind would count as an attempt.
        assert postgres.query(url, 'SELECT max("Attempt"), count(DISTINCT "Process") FROM "Effects"') == [("1", "4")]


def kill_replicas(load: Load, url: str) -> None:
    for _ in range(3):
        load.go_on()
        load.replicas[0].process.kill()
        load.remove_oldest()
        load.add()
    load.end()
    check_effects(url, load.acknowledged)
    assert number(url, 'SELECT max("Attempt") FROM "Effects"') > 1, "no kill interrupted a delivery"


def test_kills_harm_no_effect() -> None:
    with server() as (url, _), Load(npgsql(url)) as load:
        kill_replicas(load, url)


def test_pgbouncer_in_transaction_mode_fails_no_request_and_harms_no_effect() -> None:
    with server() as (url, pooled), Load(npgsql(pooled) + ";No Reset On Close=true") as load:
        load.go_on(1000)
        assert not load.failures, load.replicas[0].log()[-4000:]
        assert number(url, 'SELECT max("Attempt") FROM "Effects"') == 1
        kill_replicas(load, url)


def test_a_failover_to_a_synchronous_standby_harms_no_effect() -> None:
    with pair.CLEANUP:
        servers = pair.Pair()
        install(servers.direct("a"))
        with Load(npgsql(servers.both()) + ";Target Session Attributes=primary") as load:
            load.go_on(600)
            servers.do("kill", "a")
            wait_until(lambda: all("relay.store_away" in replica.log() for replica in load.replicas), "both relays give up on the primary")
            servers.do("promote", "b")
            load.go_on(600)
            load.end()
            check_effects(servers.direct("b"), load.acknowledged)
            for replica in load.replicas:
                replica.stop()


@tap.only_if(MESSAGES)
def test_memory_stays_flat() -> None:
    each, batch, samples = 10, 500, []
    quick = ";Max Auto Prepare=20;No Reset On Close=true;Maximum Pool Size=12"  # these settings only save CPU time
    with server() as (url, _), Replica(npgsql(url) + quick, DOTNET_ThreadPool_UnfairSemaphoreSpinLimit="0") as replica:
        for sent in range(batch, MESSAGES + 1, batch):
            for account in range((sent - batch) // each, sent // each, 10):
                replica.post(f"/accounts/{account}/10/{each}")
            measures = sent % (MESSAGES // 10) == 0
            goal = sent if measures else sent - batch
            wait_until(lambda goal=goal: number(url, 'SELECT coalesce(max("Id"), 0) FROM "Effects"') >= goal, "the handlers keep up")
            if measures:
                samples.append((replica.post("/collect-garbage") / 2**20, replica.status("RssAnon") / 1024))
                print(f"# after {sent} messages: {samples[-1][0]:.1f} MiB of live objects, {samples[-1][1]:.1f} MiB of private memory", flush=True)
        check_effects(url, [(account, entry + 1) for account in range(MESSAGES // each) for entry in range(each)])
    # The first two samples are the warm-up. At the full size, a leak of 9 managed or 34 native bytes a message exceeds a limit.
    for series, limit_mib in zip(zip(*samples, strict=True), (2, 8), strict=True):
        assert min(series[-2:]) - max(series[2:4]) < limit_mib, series


if __name__ == "__main__":
    with SCRATCH:
        tap.run(globals())
