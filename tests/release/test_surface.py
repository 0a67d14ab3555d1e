# release: the released JSON members, routes and SQL functions are still there, in the output of the real program.
"""test_surface.py STORE PROGRAM SHARED_LIBRARY"""
import sys

from release import jobs, positional, surface
from release.deployment import Deployment
from support import tap

STORE, PROGRAM, LIBRARY = sys.argv[1:4]


def test_released_json_members_routes_and_sql_functions_are_still_there():
    released = surface.released("stores") | surface.released(STORE)
    with Deployment(STORE, PROGRAM) as site:
        found, server = surface.store_facts(site)
        assert not (gone := surface.missing(released, found)), "\n".join(gone)

        # The same probes notice a route that is absent and a function that was taken away.
        assert "route GET /api/v1/never answers 404" in surface.routes(server, "", [("GET", "/api/v1/never", None, "")])
        site.execute("ALTER FUNCTION {p}inbox_finish RENAME TO inbox_done" if site.postgres else "DROP VIEW {p}inbox_finish")
        gone = surface.missing({fact for fact in released if fact.startswith("sql ")}, surface.sql(site))
        assert gone and all("inbox_finish" in fact for fact in gone), gone


def test_released_jobs_take_their_arguments_and_give_their_results() -> None:
    released = surface.released(f"jobs-{STORE}")
    with Deployment(STORE, PROGRAM) as site:
        gone = surface.missing(released, jobs.facts(site, LIBRARY))
    assert released and not gone, "\n".join(gone)


def test_no_migration_changes_columns_that_a_released_program_uses_by_position() -> None:
    with Deployment(STORE, PROGRAM) as site:
        site.load_fixture("0.4.0")
        released = positional.columns(site)
        assert all(released.values()), released
        site.upgrade()
        assert not (tables := positional.changed(site, released)), f"a running 0.4.0 would fail on {tables}: add a table instead of a column"
        site.execute("ALTER TABLE {core}kafka_unread ADD COLUMN added_later integer")
        assert positional.changed(site, released) == [site.expand("{core}kafka_unread")]


def test_a_removed_or_retyped_json_member_is_found_and_an_added_one_is_not():
    old = set(surface.members("x", {"rows": [{"id": "1", "gone": 1, "unset": None, "emptied": "a"}]}))
    new = set(surface.members("x", {"rows": [{"id": 1, "added": 1, "unset": "set", "emptied": None}]}))
    assert surface.missing(old, new) == ["json x $.rows[].emptied string", "json x $.rows[].gone number", "json x $.rows[].id string"]


tap.run(globals())
