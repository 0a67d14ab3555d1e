# archive: the last release and this one archive and read one log beside each other.
"""test_last_release.py STORE PROGRAM"""
import sys

from release import previous
from release.deployment import OUTBOX, Deployment, Server
from support import tap

STORE, PROGRAM = sys.argv[1:3]
ARCHIVE = ("archive", "run", "--to", "cold", "--before", "2999-01-01", "--ids", "30d", "--yes")


def released():
    return previous.build() / "trilha"


def archive_beside(site, archiver, server, first):
    """Archives four more events and lets their ids expire. The running server must still return every event."""
    ids = [f"00000000-0000-0000-0000-{day:012}" for day in range(1, first + 4)]
    for day in range(first, first + 4):
        site.execute("INSERT INTO {core}event_log (event_id, tipo, origem, payload, criado_em) "
                     f"VALUES ('{ids[day - 1]}', 'order.placed', 'shop', '{{}}', '2024-01-{day:02}T00:00:00.00Z')")
    site.run(*ARCHIVE, program=archiver)
    assert len(site.query("SELECT 1 FROM {core}event_log")) == 1 and len(site.query("SELECT 1 FROM {core}archived_event")) < len(ids) - 1
    status, page = server.call("GET", "/api/events?tipo=order.placed")
    assert status == 200 and all(one in page for one in ids), page


def install(site, program):
    site.run("init", program=program)
    site.run("outbox", "install", *OUTBOX, program=program)
    site.grant_log_roles()


def test_each_release_archives_an_upgraded_log_while_the_other_reads_it():
    with Deployment(STORE, PROGRAM) as site:
        install(site, released())
        old = Server(site, released())
        archive_beside(site, released(), old, 1)
        site.upgrade()
        assert not site.postgres or not site.query("SELECT stxname FROM pg_statistic_ext")
        new = Server(site)
        archive_beside(site, PROGRAM, old, 5)
        archive_beside(site, released(), new, 9)
        if site.postgres:
            site.run("log", "partition", "--yes")
        archive_beside(site, released(), new, 13)
        archive_beside(site, PROGRAM, old, 17)


def test_the_last_release_archives_a_new_log_while_this_one_reads_it():
    with Deployment(STORE, PROGRAM) as site:
        install(site, PROGRAM)
        archive_beside(site, released(), Server(site), 1)


tap.run(globals())
