# release: a .NET application of 0.5.0, with its generated migrations and its databases, goes on with this tree's packages.
"""test_dotnet.py BUILD_FOLDER"""
import functools
import pathlib
import subprocess
import sys
import tempfile

from deployment import ROOT, Deployment, tap
from dotnet_application import CONTEXTS, Application, use_sdk

BUILD = pathlib.Path(sys.argv[1]).resolve()
RELEASE, ITEMS = "0.5.0", 16
SCRATCH = tempfile.TemporaryDirectory()


@functools.cache
def updated():
    use_sdk()
    subprocess.run([ROOT / "bindings/dotnet/scripts/pack", BUILD, BUILD / "nuget"], stdout=sys.stderr, check=True)
    application = Application(RELEASE, BUILD / "nuget", SCRATCH.name, BUILD / "release-nuget-cache")
    application.add_migrations("Update")
    return application


def messages(site):
    prefix = "outbox_depot." if site.postgres else "outbox_depot_"
    rows = site.query(f"""SELECT o.tenant_id, o.aggregate_type, o.aggregate_key, o.destination, m.message_type, m.version, CAST(m.payload AS text) AS payload
                          FROM {prefix}producer_outbox o JOIN {prefix}outbox_message m ON m.message_id = o.message_id""")
    return sorted(sorted(row.items()) for row in rows)


def its_migrations_and_a_save_give_the_recorded_aggregates_and_payloads(store):
    with Deployment(store, BUILD / "trilha") as recorded, Deployment(store, BUILD / "trilha") as new:
        recorded.load_fixture(f"{RELEASE}/dotnet")
        updated().run(new, "create")
        assert len(messages(recorded)) == ITEMS and messages(new) == messages(recorded), messages(new)


def new_messages_follow_the_stored_ones_in_the_same_aggregates(store):
    with Deployment(store, BUILD / "trilha") as site:
        site.load_fixture(f"{RELEASE}/dotnet")
        first = messages(site)
        updated().run(site, "continue")
        second = [[(column, value.replace('"step":1', '"step":2')) for column, value in row] for row in first]
        assert messages(site) == sorted(first + second), messages(site)
        effects = site.query('SELECT "Step", "Content" FROM effects ORDER BY "Name", "Id"')
        assert effects == [{"Step": step, "Content": "10.50 Friday 2027-01-02 ação <b>"} for step in (1, 2)] * ITEMS, effects


for check in (its_migrations_and_a_save_give_the_recorded_aggregates_and_payloads, new_messages_follow_the_stored_ones_in_the_same_aggregates):
    for each in CONTEXTS:
        globals()[f"test_{check.__name__}_on_{each}"] = functools.partial(check, each)
with SCRATCH:
    tap.run(globals())
