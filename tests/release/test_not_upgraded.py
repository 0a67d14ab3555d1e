# release: this version on a database of an earlier release that has not been upgraded yet.
"""test_not_upgraded.py STORE PROGRAM OWN_CONNECTION"""
import sys

from release import scenario
from release.deployment import OUTBOX, RELEASES, Deployment
from release.scenario import CONSUME, worker_for
from support import tap

STORE, PROGRAM, OWN_CONNECTION = sys.argv[1:4]
REASON = ("--reason", "test")


def refused(site, words, fix, code):
    done = site.run(*words, status=None)
    assert done.returncode != 0 and fix in done.stderr and f"[{code}]" in done.stderr, (words, done.stderr)


def test_commands_that_need_the_upgrade_name_it_and_change_no_lane():
    with Deployment(STORE, PROGRAM) as site:
        site.load_fixture()
        lanes = site.query("SELECT * FROM {p}outbox_lane")
        for words in (("init",), ("token", "issue", "dev.pem")):
            site.run(*words, "--store", "sqlite:other.db")
        site.write("trilha.yaml", "serve: {access: {keys: [dev.pem.pub]}, api: {port: 0}, status: {port: 0}}\n")
        for words in ((*CONSUME, "--once", "--each", "--shell", "true"), ("serve", "--dev"), ("restore", "begin", *REASON)):
            refused(site, words, "trilha init", "STORE_OUTDATED")
        for words in ((*worker_for(site, "erp"), "--stdout"), ("outbox", "breakers", *OUTBOX), ("outbox", "probe", "--destination", "erp", *OUTBOX),
                      ("restore", "begin", *REASON, *OUTBOX)):
            refused(site, words, "trilha outbox install", "OUTBOX_NOT_INSTALLED")
        assert site.query("SELECT * FROM {p}outbox_lane") == lanes
        for name in ("status", "lanes"):
            if site.postgres:
                assert "erp" in site.run("outbox", name, *OUTBOX).stdout
            else:
                refused(site, ("outbox", name, *OUTBOX), "trilha outbox install", "OUTBOX_NOT_INSTALLED")


def test_a_worker_leases_nothing_from_an_outbox_of_release_0_2_0():
    with Deployment(STORE, PROGRAM) as site:
        site.load_fixture("0.2.0")
        lanes = site.query("SELECT * FROM {p}outbox_lane")
        assert any(lane["state"] == "R" for lane in lanes)
        refused(site, (*worker_for(site, "erp"), "--stdout"), "trilha outbox install", "OUTBOX_NOT_INSTALLED")
        assert site.query("SELECT * FROM {p}outbox_lane") == lanes


@tap.only_if(STORE == "postgresql")
def test_a_reloaded_dump_of_release_0_2_0_is_named_by_the_upgrade_and_can_be_acknowledged_before_it():
    upgrades = (("init",), ("outbox", "install", *OUTBOX))
    with Deployment(STORE, PROGRAM) as site:
        site.load_fixture("0.2.0")
        assert site.run("restore", "status").stdout.count("identity changed") == 2
        for words in upgrades:
            assert "trilha restore acknowledge" in site.run(*words, "--dry-run").stderr
        refused(site, ("restore", "begin", *REASON), "trilha init", "STORE_OUTDATED")
        done = site.run("restore", "acknowledge", *REASON, "--json")
        assert done.stdout.count('"identity_changed":false') == 2 and '"part":"log"' in done.stdout and "STORE_OUTDATED" not in done.stderr, done
        for words in upgrades:
            warnings = site.run(*words).stderr
            assert "trilha restore jump" in warnings and "trilha restore acknowledge" not in warnings, warnings
            assert "jump" not in site.run(*words).stderr
        site.query("SELECT core.identity_notice(false)::text, {p}outbox_identity_notice()")
        assert site.query("SELECT id FROM core.identity_change UNION ALL SELECT id FROM {p}outbox_identity_change") == []


@tap.only_if(STORE == "postgresql")
def test_an_outbox_that_is_not_upgraded_keeps_the_log_from_changing_its_jump():
    with Deployment(STORE, PROGRAM) as site:
        site.load_fixture("0.3.0")
        site.run("init")
        refused(site, ("restore", "announce", "--for", "1h", *REASON), "trilha outbox install", "OUTBOX_NOT_INSTALLED")
        assert site.query("SELECT id FROM core.jump_rule") == []


def test_applications_and_released_operations_keep_working():
    with Deployment(STORE, PROGRAM) as site:
        site.load_fixture()
        assert site.run(program=OWN_CONNECTION).stdout.split() == ["enqueued", "new", "new", "duplicate", "duplicate", "held"]
        assert site.query("SELECT count(*) AS n FROM {p}inbox_message WHERE consumer = 'own'") == [{"n": 2}]
        scenario.operate(site, "discard", "dead", "--destination", "erp", *REASON, "--reconciliation", "erp does not know it")
        site.run("outbox", "route", "old.*", "erp", *OUTBOX)
        site.run("outbox", "route", "--remove", "old.*", "erp", *OUTBOX)


def test_routes_can_be_changed_before_the_upgrade():
    for release in RELEASES:
        with Deployment(STORE, PROGRAM) as site:
            site.load_fixture(release)
            site.run("outbox", "route", "old.*", "another", *OUTBOX)
            assert "another" in site.run("outbox", "routes", *OUTBOX).stdout
            site.run("outbox", "route", "--remove", "old.*", "another", *OUTBOX)
            refused(site, ("outbox", "route", "--remove", "old.*", "another", *OUTBOX), "trilha outbox routes", "ROUTE_NOT_FOUND")
            site.run("outbox", "install", *OUTBOX)


tap.run(globals())
