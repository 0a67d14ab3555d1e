# release: this version on a database that a later release has upgraded.
"""test_rolled_back.py STORE PROGRAM"""
import re
import sys

from release import scenario
from release.deployment import OUTBOX, ROOT, Deployment
from support import tap

STORE, PROGRAM = sys.argv[1:3]
BOOKS = ("{core}trilha_migration", "{p}outbox_migration")
VERSION = tuple(map(int, re.search(r'TRILHA_VERSION "(.*)"', (ROOT / "include/trilha/version.h").read_text())[1].split(".")))


def record(site, name, books=BOOKS):
    for book in books:
        row = {**site.query(f"SELECT * FROM {book} LIMIT 1")[0], "name": name}
        site.execute(f"INSERT INTO {book} ({', '.join(row)}) VALUES ({', '.join(map(repr, row.values()))})")


def assert_refused(site, text):
    of_outbox = "OUTBOX_NEWER" if site.postgres else "STORE_NEWER"  # opening an SQLite file checks its log first
    for words, code in ((("events", "list"), "STORE_NEWER"), (("init",), "STORE_NEWER"), (("outbox", "install", *OUTBOX), of_outbox)):
        done = site.run(*words, status=None)
        assert done.returncode > 0 and code in done.stderr and text in done.stderr, (words, done.stderr)


def test_a_later_upgrade_stops_this_release_only_if_it_says_so():
    major, minor, patch = VERSION
    with Deployment(STORE, PROGRAM) as site:
        scenario.install(site)
        record(site, "29990101000000_adds_a_table")
        assert_refused(site, "29990101000000_adds_a_table")  # a migration tool has not finished the upgrade

        record(site, f"29990101000001_needs_{major}_{minor}_{patch}")
        extended = "SELECT has_table_privilege('public', 'core.audit_log', 'SELECT') AS kept, count(*) AS n FROM core.trilha_duty WHERE duty = 'later'"
        if site.postgres:  # what the later release's manifests give, and a duty that this one does not know
            site.execute("GRANT SELECT ON core.audit_log TO PUBLIC; INSERT INTO core.trilha_duty VALUES ('a dropped role', 'later')")
        assert {row["what"] for row in site.upgrade()} == {"present"}
        assert not site.postgres or site.query(extended) == [{"kept": True, "n": 1}]
        scenario.populate_log(site)

        record(site, f"29990201000000_needs_{major}_{minor + 10}_0")
        assert_refused(site, f"needs Trilha {major}.{minor + 10}.0 or later")


def test_an_outbox_that_needs_a_later_release_stops_workers_and_operators():
    major, minor, _ = VERSION
    commands = (("worker", "run", "--destination", "erp", "--once", "--stdout"), ("outbox", "status"), ("outbox", "route", "*", "other"),
                ("purge", "run", "--messages", "1s", "--restore", "1s", "--reason", "test"))
    with Deployment(STORE, PROGRAM) as site:
        scenario.install(site)
        site.run("outbox", "route", "*", "erp", *OUTBOX)
        record(site, f"29990101000000_needs_{major}_{minor}_0", BOOKS[1:])
        for words in commands:
            site.run(*words, *OUTBOX)
        record(site, f"29990201000000_needs_{major}_{minor + 10}_0", BOOKS[1:])
        for words in commands:
            done = site.run(*words, *OUTBOX, status=None)
            assert done.returncode > 0 and "OUTBOX_NEWER" in done.stderr and f"needs Trilha {major}.{minor + 10}.0" in done.stderr, (words, done.stderr)


tap.run(globals())
