# lifecycle: a backup of an old release is restored with its later erasures, and its keys and sealed values stay usable.
"""test_old_backup.py STORE PROGRAM"""
import sys

from release import format_two, scenario
from release.deployment import LAST, OUTBOX, RELEASES, Deployment
from release.format_two import WHY, complaint, complaints
from support import tap

STORE, PROGRAM = sys.argv[1:3]


def put_backup_in_place(site, release):
    if site.postgres:
        site.execute("DROP OWNED BY CURRENT_USER CASCADE")
    for path in site.path.glob("trilha.db*"):
        path.unlink()
    site.load_fixture(release)
    format_two.use_ledger(site)


def start_from(site, release):
    put_backup_in_place(site, release)
    site.upgrade()
    site.run("restore", "acknowledge", "--reason", "loaded from a dump")


def marks(site, column, table):
    """The format of each stored value; "" for format 1 of a key, which has no mark."""
    rows = site.query(f"SELECT {column} AS value FROM {{core}}{table} WHERE {column} IS NOT NULL")
    return sorted(row["value"].rpartition(".")[0] for row in rows)


def test_a_backup_of_each_release_is_upgraded_and_then_restored_with_the_erasures_that_followed_it():
    for release in list(RELEASES)[1:]:  # 0.1.0 sealed nothing
        with Deployment(STORE, PROGRAM) as site:
            start_from(site, release)
            site.run("subject", "erase", "ana", "--yes", *WHY)
            newest_ledger = (site.path / "erasures").read_bytes()
            put_backup_in_place(site, release)
            (site.path / "erasures").write_bytes(newest_ledger)

            refused = site.run("restore", "begin", *WHY, status=None)
            assert refused.returncode > 0 and "STORE_OUTDATED" in refused.stderr and "trilha init" in refused.stderr, refused
            site.upgrade()
            live_keys = len(marks(site, "wrapped", "subject_key"))
            site.run("restore", "begin", *WHY)
            assert len(marks(site, "wrapped", "subject_key")) == live_keys - 1, release
            site.run("subject", "reapply")
            site.run("restore", "finish", "--grants", "confirm", *WHY)
            assert complaints(site)[:4] == [("apagado", None)] * 4, release
            assert [row["state"] for row in site.json("subject", "report", "ana")][:3] == ["erased", "erased", "tombstone"], release


def test_the_restore_of_an_outbox_is_not_finished_while_its_outdated_log_cannot_say_who_was_erased():
    with Deployment(STORE, PROGRAM) as site:
        start_from(site, LAST)
        site.run("subject", "erase", "pending", "--tenant", "acme", "--mentions", "--force", "--yes", *WHY)
        newest_ledger = (site.path / "erasures").read_bytes()
        put_backup_in_place(site, LAST)
        (site.path / "erasures").write_bytes(newest_ledger)
        mentions = "SELECT message_id FROM {p}outbox_message WHERE payload LIKE '%pending%'"
        finish = ("restore", "finish", *OUTBOX, "--grants", "confirm", *WHY)

        site.run("outbox", "install", *OUTBOX)
        site.run("restore", "begin", *OUTBOX, *WHY)
        refused = site.run(*finish, status=None)
        assert refused.returncode > 0 and "STORE_OUTDATED" in refused.stderr and "trilha init" in refused.stderr, refused
        assert site.query(mentions) and site.json("restore", "status", *OUTBOX)[0]["in_progress"]
        site.run("init")
        site.run(*finish)
        assert not site.query(mentions)


def test_keys_and_values_of_format_1_are_read_rotated_and_erased_and_only_format_2_is_written():
    with Deployment(STORE, PROGRAM) as site:
        start_from(site, "0.2.0")
        assert marks(site, "wrapped", "subject_key") == ["", ""] and set(marks(site, "sealed", "event_log")) == {"s1"}
        old = complaints(site)
        assert [state for state, _ in old] == ["completo", "apagado"] * 2
        scenario.publish(site, complaint("ana", "an old key"), complaint("caio", "a new key"))
        assert marks(site, "wrapped", "subject_key") == ["", "", "w2"] and marks(site, "sealed", "event_log").count("s2") == 2
        everything = [*old, ("completo", "an old key"), ("completo", "a new key")]
        assert complaints(site) == everything

        keyring = site.path / site.write("keyring", site.environment("owner")["RELEASE_KEYRING"])
        site.variables["TRILHA_KEYRING"] = f"file:{keyring}"
        site.run("keyring", "add", keyring.name)
        site.run("subject", "rotate")
        assert marks(site, "wrapped", "subject_key") == ["w2"] * 3 and complaints(site) == everything
        assert scenario.publish(site, complaint(*format_two.COMPLAINTS[2]))[0]["duplicate"]
        site.run("subject", "erase", "ana", "--yes", *WHY)
        assert complaints(site) == [("apagado", None)] * 5 + everything[-1:]


def test_the_upgrade_deletes_the_dead_letters_that_only_marked_an_event_as_finished():
    with Deployment(STORE, PROGRAM) as site:
        site.load_fixture("0.3.0")
        letters = "SELECT id FROM {core}dead_letter_queue ORDER BY id"
        real = site.query(letters)
        site.execute("UPDATE {core}consumer_lease SET working_token = NULL, window_token = NULL; "
                     "UPDATE {core}consumer_lease SET working_token = token")  # as a consumer of 0.2.0 began its turn
        assert len(site.query(letters)) > len(real) > 0
        site.upgrade()
        assert site.query(letters) == real


tap.run(globals())
