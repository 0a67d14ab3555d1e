# release: a .NET application with the migrations that each release generated, and each release's databases, goes on with this tree's packages.
"""test_dotnet.py BUILD_FOLDER STORE"""
import functools
import pathlib
import sys

from release.deployment import HERE, Deployment
from release.dotnet_application import RECORDED, Application, kept_folder
from support import tap

BUILD, STORE = pathlib.Path(sys.argv[1]).resolve(), sys.argv[2]
ITEMS = 16


@functools.cache
def updated():
    with kept_folder(BUILD, "updated", *(HERE / each / "dotnet" for each in RECORDED)) as (folder, packages, is_stale):
        application = Application(RECORDED[-1], packages, folder, BUILD / "release-nuget-cache", is_built=not is_stale)
        if is_stale:
            application.add_migrations("Update")
    return application


def messages(site):
    prefix = "outbox_depot." if site.postgres else "outbox_depot_"
    rows = site.query(f"""SELECT o.tenant_id, o.aggregate_type, o.aggregate_key, o.destination, m.message_type, m.version, CAST(m.payload AS text) AS payload
                          FROM {prefix}producer_outbox o JOIN {prefix}outbox_message m ON m.message_id = o.message_id""")
    return sorted(sorted(row.items()) for row in rows)


@functools.cache
def new_messages():
    """Of a database that all the migrations have made, after one save."""
    with Deployment(STORE, BUILD / "trilha") as site:
        updated().run(site, "create")
        return messages(site)


def go_on_with(release):
    with Deployment(STORE, BUILD / "trilha") as site:
        site.load_fixture(f"{release}/dotnet")
        first = messages(site)
        assert len(first) == ITEMS and new_messages() == first, new_messages()
        if site.postgres:  # a loaded dump holds the messages that it inherited
            updated().migrate(site)
            site.run("restore", "acknowledge", "--schema", "outbox_depot", "--reason", "loaded from a dump")
        updated().run(site, "continue")
        second = [[(column, value.replace('"step":1', '"step":2')) for column, value in row] for row in first]
        assert messages(site) == sorted(first + second), messages(site)
        effects = site.query('SELECT "Step", "Content" FROM effects ORDER BY "Name", "Id"')
        assert effects == [{"Step": step, "Content": "10.50 Friday 2027-01-02 ação <b>"} for step in (1, 2)] * ITEMS, effects


for each in RECORDED:
    globals()[f"test_a_database_of_{each}_has_the_aggregates_and_payloads_of_today_and_new_messages_follow_them"] = functools.partial(go_on_with, each)
tap.run(globals())
