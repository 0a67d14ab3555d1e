# release: upgrading a release's database fails no transaction of the running application, and makes none wait for long.
"""test_gives_way.py PROGRAM. It needs a server of its own, because it changes autovacuum's settings."""
import concurrent.futures
import contextlib
import functools
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import threading
import urllib.parse

from release import previous, scenario
from release.deployment import LAST, OUTBOX, SERVER, TIMEOUT_S, Deployment, psql
from release.traffic import Session, Traffic, enqueue
from support import free_port, postgres, tap, wait_until

PROGRAM = os.path.abspath(sys.argv[1])
INIT, INSTALL = COMMANDS = ("init",), ("outbox", "install", *OUTBOX)
released = functools.cache(lambda: previous.build() / "trilha")
LOCKING = "0.2.0"  # its upgrade locks the most tables, so the cases about the mechanism begin there
UNIQUE_IDS = "outbox_sequence_behind_run_trilha_restore_acknowledge"
LARGE = 100_000  # rows that make a table large
FILL = f"""INSERT INTO billing.outbox_purged (aggregate_id, destination, last_sequence) SELECT -n, 0, 1 FROM generate_series(1, {LARGE}) n;
    ANALYZE billing.outbox_purged"""
# A release's rights step creates this function again after a restore. Until then an upgrade takes every object for a new one.
AS_INSTALLED = """DO $$ DECLARE f regprocedure; definition text; BEGIN
    FOR f, definition IN SELECT oid, pg_get_functiondef(oid) FROM pg_proc WHERE proname LIKE '%rights_repair' LOOP
        EXECUTE format('DROP FUNCTION %s; %s; REVOKE ALL ON FUNCTION %1$s FROM PUBLIC', f, definition);
    END LOOP; END $$"""


def from_releases(*releases):
    """Decorator: registers the test once for each release."""
    def register(test):
        globals().update({f"{test.__name__}_from_{release}": functools.partial(test, release) for release in releases})
    return register


@contextlib.contextmanager
def installed(release=LOCKING, store="postgresql"):
    """A new database of the last release, or the recorded one of an earlier release. The log is partitioned, except in 0.1.0."""
    with Deployment(store, PROGRAM) as site:
        if release == LAST:
            site.program = released()
            scenario.install(site)
            site.json("registry", "apply", site.write("type.json", json.dumps(scenario.order_type("1.1.0"))), role="writer")
            if site.postgres:
                site.run("log", "partition", "--yes")
            site.program = PROGRAM
        else:
            site.load_fixture(release)
        if site.postgres:
            site.execute(AS_INSTALLED)
            site.execute(f"SELECT billing.outbox_grant('{site.role('producer')}', 'consumer')")
        yield site


def traffic_on(site, release=LOCKING):
    return Traffic(site, released() if release == LAST else None)


def as_superuser(site):
    return urllib.parse.urlsplit(SERVER)._replace(path="/" + site.name).geturl()


def sessions(site, condition):
    return [pid for pid, in postgres.query(SERVER, f"SELECT pid FROM pg_stat_activity WHERE datname = '{site.name}' AND {condition}")]


def upgrades(site, condition="true"):
    return sessions(site, f"usename = '{site.role('owner')}' AND {condition}")


def succeeds(site, name, process):
    assert process.wait(TIMEOUT_S) == 0, site.read(f"{name}.err")


def assert_current(site):
    for command in COMMANDS:
        done = site.run(*command, "--dry-run", "--json")
        assert '"pending"' not in done.stdout and "(migration." not in done.stderr, done


def start_psql(site, name, *words):
    return site.start(name, "-Xq", "-v", "ON_ERROR_STOP=1", site.url(), *words, program=shutil.which("psql"))


def export(site, command):
    return [row["file"] for row in site.json(*command, "--pending", "--write-sql", "migrations")]


def start_two_replicas(site, *words):
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(lambda _: [site.run(*command, *words) for command in COMMANDS], range(2)))


@contextlib.contextmanager
def dump_in_progress(site):
    """pg_dump has locked all tables when it begins to write, and stops when nobody reads its output."""
    with subprocess.Popen(["pg_dump", as_superuser(site)], stdout=subprocess.PIPE) as dump:
        dump.stdout.read(1)
        yield sessions(site, "application_name = 'pg_dump'")[0]
        dump.stdout.read()
    assert dump.returncode == 0


@contextlib.contextmanager
def open_batch(site):
    with Session(site.url("producer")) as batch:
        batch.run("BEGIN;" + enqueue("batch"))
        yield batch.pid
        batch.run(enqueue("end of batch") + "COMMIT")


def start_pooler(site):
    """Returns the owner's URL through PgBouncer in transaction mode."""
    program, server = shutil.which("pgbouncer", path=os.environ["PATH"] + ":/usr/sbin"), urllib.parse.urlsplit(SERVER)
    if not program:
        tap.skip("pgbouncer is not installed")
    port = free_port()
    site.write("pooler.ini", f"[databases]\n{site.name} = host={server.hostname} port={server.port} user={site.role('owner')} password={site.password}\n"
               f"[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = {port}\nunix_socket_dir =\nauth_type = any\npool_mode = transaction\n")
    site.start("pooler", *(["--user=nobody"] if os.geteuid() == 0 else []), "pooler.ini", program=program)
    wait_until(lambda: "process up" in site.read("pooler.err"), "the pooler listens")
    return f"postgresql://{site.role('owner')}@127.0.0.1:{port}/{site.name}"


@from_releases(LOCKING, LAST)
def test_two_replicas_upgrade_under_traffic(release):
    for store in ("postgresql", "sqlite"):
        with installed(release, store) as site:
            with traffic_on(site, release):
                start_two_replicas(site)
            assert_current(site)
            if release == LAST:  # an instance of the release restarts
                site.upgrade(program=released())
                assert scenario.publish(site, scenario.order("restarted"), program=released())[0]["status"] == "ok"
                site.run(*scenario.worker_for(site, "erp"), "--once", "--stdout", role="relay", program=released())


@from_releases(LOCKING, LAST)
def test_it_waits_for_pg_dump_and_a_long_transaction_alone_and_names_them(release):
    with installed(release) as site, traffic_on(site, release) as traffic:
        for command, obstacle, conflict in ((INIT, dump_in_progress, "briefly blocks reads"), (INSTALL, open_batch, "briefly blocks")):
            may_wait = conflict in site.run(*command, "--dry-run").stderr
            with obstacle(site) as pid:
                upgrade = site.start("upgrade", *command)
                wait_until(lambda p=upgrade, pid=pid: p.poll() is not None or f"session {pid} (" in site.read("upgrade.err"), "it ends or names the session")
                assert may_wait or upgrade.poll() == 0, site.read("upgrade.err")
                traffic.goes_on()
            succeeds(site, "upgrade", upgrade)
        assert_current(site)


@from_releases(LOCKING, LAST)
def test_exported_files_give_way_with_one_transaction_or_many(release):
    for options in (["--single-transaction"], []):
        with installed(release) as site, traffic_on(site, release):
            for command in COMMANDS:
                if files := export(site, command):
                    succeeds(site, "psql", start_psql(site, "psql", *options, *(f"--file={file}" for file in files)))
            assert_current(site)


@contextlib.contextmanager
def slow_requests(site, sessions_at_once):
    """Each transaction stays open for 0.6 to 2 s after its enqueue. None may fail."""
    def request(key):
        with Session(site.url("producer")) as session:
            while not stopping.is_set():
                session.run(f"BEGIN; {enqueue(key)} SELECT pg_sleep(0.6 + 1.4 * random()); COMMIT")

    stopping = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(sessions_at_once) as pool:
        results = pool.map(request, range(sessions_at_once))
        try:
            wait_until(lambda: len(sessions(site, "wait_event = 'PgSleep'")) == sessions_at_once, "all requests are open")
            yield
        finally:
            stopping.set()
        list(results)


def test_the_command_finishes_beside_overlapping_slow_transactions_within_its_limit():
    with installed("0.3.0") as site, slow_requests(site, 12):
        assert "from 1 to 600000" in site.run(*INSTALL, "--max-pause", "600001", status=None).stderr
        refused = site.run(*INSTALL, "--max-pause", "100", "--wait", "15", status=None)
        assert refused.returncode and "`trilha outbox install --schema billing --max-pause 10000`" in refused.stderr, refused
        start_two_replicas(site, "--wait", "150")  # load can stretch a transaction beyond the 3 s of an attempt
        assert_current(site)


def test_a_script_finishes_beside_overlapping_slow_transactions_while_its_tool_locks_its_history():
    with installed("0.3.0") as site, slow_requests(site, 12):
        site.execute('CREATE TABLE "__EFMigrationsHistory" ()')
        script = site.write("upgrade.sql", site.run(*INSTALL, "--print-sql", "--pending", "--no-transaction").stdout)
        succeeds(site, "psql", start_psql(site, "psql", "--single-transaction", '--command=LOCK "__EFMigrationsHistory"', "--file", script))
        assert {row["what"] for row in site.json(*INSTALL, "--dry-run")} == {"present"}


@from_releases("0.2.0", "0.4.0", LAST)
def test_an_upgrade_extends_a_backup_role_and_closes_only_new_objects(release):
    held = """SELECT oid::regclass::text FROM pg_class WHERE relacl::text ~ '{0}' UNION SELECT proname FROM pg_proc WHERE proacl::text ~ '{0}' ORDER BY 1"""
    for scripted in (False, True):
        with installed(release) as site:
            backup, report = site.role("reader"), "pg_monitor"  # a role without a duty
            site.execute(f"""GRANT USAGE ON SCHEMA core, billing TO {backup}, {report};
                GRANT SELECT ON core.event_position, billing.producer_outbox TO {report};
                GRANT SELECT ON ALL TABLES IN SCHEMA core, billing TO {backup}; GRANT SELECT ON ALL SEQUENCES IN SCHEMA core, billing TO {backup};
                ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO {report}; ALTER DEFAULT PRIVILEGES GRANT ALL ON FUNCTIONS TO {report}""")
            if release == LAST:  # since 0.5.0, the view has the rights of its reader
                site.execute(f"GRANT SELECT ON core.event_log, core.archived_event TO {report}")
            before = psql(site.url(), held.format(report))
            for command in COMMANDS:
                if not scripted:
                    site.run(*command)
                elif files := export(site, command):  # the newest release may lack nothing, and psql would then read its input
                    succeeds(site, "psql", start_psql(site, "psql", *(f"--file={file}" for file in files)))
            subprocess.run(["pg_dump", "--schema=core", "--schema=billing", site.url("reader")], stdout=subprocess.DEVNULL, check=True)
            after = psql(site.url(), held.format(report))
            assert after == before, set(after.split()) ^ set(before.split())
            psql(as_superuser(site), f"SET ROLE {report}; SELECT * FROM core.event_position")


# Tables that grow with the traffic. Only these released migrations read them under their locks; docs/reference/older-releases.md lists them.
GROWING = {"event_log", "event_key", "archived_event", "audit_log", "dead_letter_queue", "subject_key", "kafka_inbox", "kafka_handled", "outbox_progress",
           "outbox_aggregate", "outbox_lane_key", "outbox_lane", "outbox_message", "outbox_delivery", "outbox_purged", "outbox_receipt", "outbox_attempt",
           "outbox_delayed", "inbox_message", "inbox_order", "inbox_purged"}
KNOWN_SCANS = {"erased_letters": {"dead_letter_queue"}, "key_format": {"subject_key"}, "inbox_purge_marks": {"inbox_order"},
               "outbox_answers": {"outbox_lane"}}
LOCKS = """SELECT c.relname, max(CASE l.mode WHEN 'AccessExclusiveLock' THEN 3 WHEN 'ShareUpdateExclusiveLock' THEN 1 ELSE 2 END)
    FROM pg_locks l JOIN pg_class c ON c.oid = l.relation WHERE l.pid = pg_backend_pid() AND l.mode !~ '^(AccessShare|Row)' GROUP BY 1"""
SCANS = """SELECT relname, pg_stat_get_xact_numscans(oid) FROM pg_class
    WHERE relkind IN ('r', 'p', 'v', 'S') AND relnamespace::regnamespace::text IN ('core', 'billing')"""


@from_releases("0.1.0", "0.2.0", LAST)
def test_each_migration_takes_only_the_locks_that_were_derived_and_scans_no_growing_table(release):
    with installed(release) as site:
        sql = functools.partial(postgres.query, site.url() + "?options=-cclient_min_messages%3Derror%20-cenable_seqscan%3Doff%20-cjit%3Doff")
        if release == "0.1.0":  # as the command does for a large table
            sql(f"CREATE UNIQUE INDEX {UNIQUE_IDS} ON billing.outbox_aggregate (aggregate_id)")
        for file in export(site, INIT) + export(site, INSTALL):
            text = (site.path / file).read_text(encoding="utf-8")
            name = text.split()[2]
            derived = {table: (strength, read) for table, strength, read in re.findall(rf"\('{name}', '(\w+)', (\d), (\w+)\)", text)}
            before = dict(sql("BEGIN;" + SCANS))
            sql(re.sub(r"(?s)<<locks>>.*?END locks;|DO \$index\$.*?\$index\$;", "", text))
            if name.endswith("_routines"):
                assert all(strength < "3" for strength, _ in derived.values()), f"{name} would wait for pg_dump"
            for table, strength in sql(LOCKS):
                parent = re.sub(r"_\d+$", "", table)
                assert table not in before or strength <= derived.get(parent, "0")[0], f"tools/embed-locks misses that {name} locks {table}"
            scanned = {re.sub(r"_\d+$", "", table) for table, scans in sql(SCANS) if scans != before.get(table, scans)} & GROWING
            assert scanned <= KNOWN_SCANS.get(name.partition("_")[2], set()), f"{name} scans {scanned} while the application waits"
            assert all(derived[table][1] == "true" for table in scanned), f"the dry run misses that {name} scans {scanned}"
            sql("COMMIT")


def test_the_ids_of_many_aggregates_are_indexed_beside_the_writers_unless_two_share_one():
    for shared in (0, 1):
        with installed("0.1.0") as site, Session(site.url("reader")) as report:
            site.execute(f"""INSERT INTO billing.outbox_aggregate
                OVERRIDING SYSTEM VALUE SELECT -greatest(n, 1 + {shared}), 'acme', 'old', n, 1, now(), 0, 0 FROM generate_series(1, {LARGE}) n""")
            assert f"{UNIQUE_IDS} will be built beside the writers" in site.run(*INSTALL, "--dry-run").stderr
            report.run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
            upgrade = site.start("upgrade", *INSTALL)
            if not shared:
                wait_until(lambda: upgrades(site, "query ~ 'CREATE UNIQUE INDEX CONC' AND wait_event = 'virtualxid'"), "the build waits")
                site.execute(enqueue("during the build"), role="producer")
            report.run("COMMIT")
            succeeds(site, "upgrade", upgrade)
            assert site.query(f"SELECT contype FROM pg_constraint WHERE conname = '{UNIQUE_IDS}'") == [{"contype": "u"}]


def test_no_lock_order_makes_the_application_a_deadlock_victim():
    """The transaction holds one table, and asks for the other as soon as the upgrade has it. Its deadlock check comes first."""
    script = """DO $$ BEGIN LOCK billing.{0} IN ROW EXCLUSIVE MODE;
        FOR i IN 1..20 LOOP EXIT WHEN EXISTS (SELECT FROM pg_locks WHERE relation = 'billing.{1}'::regclass AND mode ~ '^(Access)?Exclusive');
            PERFORM pg_sleep(0.002); END LOOP;
        LOCK billing.{1} IN ROW EXCLUSIVE MODE; END $$"""

    def contend(tables):
        with Session(as_superuser(site)) as session:
            session.run("SET deadlock_timeout = '1ms'")
            while "migration.waiting" not in site.read("upgrade.err") and upgrade.poll() is None:
                session.run(script.format(*tables))

    with installed() as site, concurrent.futures.ThreadPoolExecutor(4) as pool:
        upgrade = site.start("upgrade", *INSTALL)
        list(pool.map(contend, 2 * [("outbox_lane", "outbox_message"), ("outbox_message", "outbox_lane")]))
        succeeds(site, "upgrade", upgrade)


def test_a_killed_upgrade_leaves_no_backend():
    with installed() as site, open_batch(site) as pid:
        site.write("upgrade.sql", site.run(*INSTALL, "--print-sql").stdout)
        command, script = lambda: site.start("upgrade", *INSTALL), lambda: start_psql(site, "upgrade", "--file=upgrade.sql")
        for start, number in ((command, signal.SIGTERM), (command, signal.SIGKILL), (script, signal.SIGKILL)):
            upgrade = start()
            wait_until(lambda: f"session {pid} (" in site.read("upgrade.err") and upgrades(site, "state = 'active'"), "it names the session")
            site.execute("SET lock_timeout = '1ms';" + enqueue("another"), role="producer")
            upgrade.send_signal(number)
            wait_until(lambda: not upgrades(site), "its backend has ended")


def test_an_upgrade_that_fails_halfway_says_what_runs_and_what_to_do():
    with installed() as site:
        site.run(*INIT)
        applied = site.query("SELECT name FROM {p}outbox_migration ORDER BY name")
        with open_batch(site) as pid:
            busy = site.run(*INSTALL, "--wait", "1", status=None)
        assert busy.returncode and "STORE_BUSY" in busy.stderr and f"session {pid} (" in busy.stderr, busy
        site.execute("CREATE TABLE billing.outbox_answer ()")
        broken = site.run(*INSTALL, status=None)
        assert broken.returncode and "migration 20261227200000_outbox_answers" in broken.stderr, broken
        for words in ("This outbox was not changed", "Running processes keep working", "`trilha outbox install --schema billing` again"):
            assert words in busy.stderr and words in broken.stderr, (busy, broken)
        assert site.query("SELECT name FROM {p}outbox_migration ORDER BY name") == applied


def test_a_tool_that_holds_other_locks_fails_instead_of_keeping_them():
    with installed() as site, open_batch(site):
        site.execute("CREATE TABLE customer ()")
        tool = start_psql(site, "tool", "--single-transaction", "--command=ALTER TABLE customer ADD name text", f"--file={export(site, INSTALL)[0]}")
        wait_until(lambda: upgrades(site, "wait_event = 'PgSleep'"), "the tool waits")
        site.query("SELECT * FROM customer")
        assert tool.wait(TIMEOUT_S) and "commit before this migration" in site.read("tool.err"), site.read("tool.err")


def test_an_autovacuum_in_the_way_is_cancelled():
    with installed() as site:
        site.execute(FILL + "; DELETE FROM billing.outbox_purged WHERE aggregate_id % 2 = 0;"
                     "ALTER TABLE billing.outbox_purged SET (autovacuum_vacuum_cost_delay = 100, autovacuum_vacuum_cost_limit = 1)")
        psql(SERVER, "ALTER SYSTEM SET autovacuum_naptime = 1; SELECT pg_reload_conf()")
        try:
            wait_until(lambda: sessions(site, "query LIKE 'autovacuum:%outbox_purged'"), "autovacuum crawls through the table")
        finally:
            psql(SERVER, "ALTER SYSTEM RESET autovacuum_naptime; SELECT pg_reload_conf()")
        site.run(*INSTALL, "--wait", "20")


def test_a_large_index_is_built_beside_writers_and_purges_and_repaired_after_a_kill():
    with installed() as site, Session(site.url("reader")) as report:
        site.execute(FILL)
        site.run(*INIT)
        plan = site.run(*INSTALL, "--dry-run").stderr
        assert re.search("blocks reads and writes .*outbox_message", plan) and "it reads at most about" in plan, plan
        assert re.search(r"outbox_purged_due will be built beside the writers, from about \d{6} rows", plan), plan
        report.run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")  # a concurrent build waits for older snapshots
        upgrade = site.start("upgrade", *INSTALL)
        wait_until(lambda: f"session {report.pid} (" in site.read("upgrade.err"), "the build names the session")
        site.execute(enqueue("during the build"), role="producer")
        site.execute("LOCK TABLE billing.outbox_purged IN SHARE ROW EXCLUSIVE MODE")  # as a purge begins
        wait_until(lambda: upgrades(site, "query ~ 'CREATE INDEX' AND wait_event = 'virtualxid'"), "the build has started again")
        upgrade.kill()
        wait_until(lambda: not upgrades(site), "its backends have ended")
        findings = site.run("doctor", "--json", status=1).stdout
        assert re.search("migrations.*outbox_purged_due is missing or invalid", findings), findings
        assert "The migrations are committed" in site.run(*INSTALL, "--wait", "1", status=None).stderr
        report.run("COMMIT")
        start_two_replicas(site)
        assert_current(site)
        assert site.query("SELECT indisvalid FROM pg_index WHERE indexrelid = 'billing.outbox_purged_due'::regclass") == [{"indisvalid": True}]


def test_a_script_leaves_a_large_index_to_the_command_and_says_so():
    with installed() as site:
        site.execute(FILL)
        succeeds(site, "psql", start_psql(site, "psql", "--file", site.write("upgrade.sql", site.run(*INSTALL, "--print-sql").stdout)))
        assert re.search("outbox_purged_due is not built yet.*trilha outbox install", site.read("psql.err"))
        site.upgrade()
        assert_current(site)


def test_two_replicas_upgrade_behind_pgbouncer():
    with installed() as site, traffic_on(site):
        url = start_pooler(site)
        site.execute(FILL)
        start_two_replicas(site, "--store", url)
        assert_current(site)
        assert psql(url, "SHOW lock_timeout; SHOW client_connection_check_interval").split() == ["0", "0"]


tap.run(globals())
