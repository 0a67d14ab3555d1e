# release: a .NET application with the migrations that each release generated, and each release's databases, goes on with this tree's packages.
"""test_dotnet.py BUILD_FOLDER"""
import functools
import itertools
import pathlib
import sys
import tempfile

from release.deployment import Deployment
from release.dotnet_application import CONTEXTS, RECORDED, Application, pack, use_sdk
from support import tap

BUILD = pathlib.Path(sys.argv[1]).resolve()
ITEMS = 16
SCRATCH = tempfile.TemporaryDirectory()


@functools.cache
def updated():
    use_sdk()
    application = Application(RECORDED[-1], pack(BUILD), SCRATCH.name, BUILD / "release-nuget-cache")
    application.add_migrations("Update")
    return application


def messages(site):
    prefix = "outbox_depot." if site.postgres else "outbox_depot_"
    rows = site.query(f"""SELECT o.tenant_id, o.aggregate_type, o.aggregate_key, o.destination, m.message_type, m.version, CAST(m.payload AS text) AS payload
                          FROM {prefix}producer_outbox o JOIN {prefix}outbox_message m ON m.message_id = o.message_id""")
    return sorted(sorted(row.items()) for row in rows)


def its_migrations_and_a_save_give_the_recorded_aggregates_and_payloads(release, store):
    with Deployment(store, BUILD / "trilha") as recorded, Deployment(store, BUILD / "trilha") as new:
        recorded.load_fixture(f"{release}/dotnet")
        updated().run(new, "create")
        assert len(messages(recorded)) == ITEMS and messages(new) == messages(recorded), messages(new)


def new_messages_follow_the_stored_ones_in_the_same_aggregates(release, store):
    with Deployment(store, BUILD / "trilha") as site:
        site.load_fixture(f"{release}/dotnet")
        first = messages(site)
        if site.postgres:  # a loaded dump holds the messages that it inherited
            updated().migrate(site)
            site.run("restore", "acknowledge", "--schema", "outbox_depot", "--reason", "loaded from a dump")
        updated().run(site, "continue")
        second = [[(column, value.replace('"step":1', '"step":2')) for column, value in row] for row in first]
        assert messages(site) == sorted(first + second), messages(site)
        effects = site.query('SELECT "Step", "Content" FROM effects ORDER BY "Name", "Id"')
        assert effects == [{"Step": step, "Content": "10.50 Friday 2027-01-02 ação <b>"} for step in (1, 2)] * ITEMS, effects


for check in (its_migrations_and_a_save_give_the_recorded_aggregates_and_payloads, new_messages_follow_the_stored_ones_in_the_same_aggregates):
    for each in itertools.product(RECORDED, CONTEXTS):
        globals()[f"test_{check.__name__}_of_{'_on_'.join(each)}"] = functools.partial(check, *each)
with SCRATCH:
    tap.run(globals())
