# costs: status, health and metrics with a large backlog, and the discard of one.
"""test_backlog.py PROGRAM VM_STEPS

Counted are the buffers of PostgreSQL's tables and indexes, and the steps of SQLite's virtual machine. Those grow with the lanes, which are counted exactly.
`status` runs the checks of the health probes, and the query of the metrics."""
import json
import os
import sys

from reads import end_sessions
from support import tap
from support.restores import BILLING, Scene, on_postgresql
from support.stores import parsed
from support.waiting_lanes import HOUR_S, add_waiting_lanes

FEW = 10_000
STEPS_A_LANE = 400  # for all the scans of a command; reading each lane's head takes over 800
COMMANDS = (("status",), ("doctor",), ("outbox", "status", *BILLING), ("outbox", "status", *BILLING, "--tenants"))
BUFFERS = "SELECT sum(heap_blks_hit + heap_blks_read + coalesce(idx_blks_hit + idx_blks_read, 0)) FROM pg_statio_user_tables"


def outbox(scene):
    """`erp` has the number 0. The others are idle, and have a worker that has run for an hour."""
    app, names = scene.app, ("erp", "mail", "pdf", "crm")
    app.install()
    for name in names[1:]:
        app.run("outbox", "route", *BILLING, "other.*", name)
    at, times = ("_us", "(unixepoch() - 3600) * 1000000, unixepoch() * 1000000, (unixepoch() + 900) * 1000000") if app.is_sqlite else \
        ("_at", "now() - interval '1 hour', now(), now() + interval '15 minutes'")
    app.sql(f"INSERT INTO {{p}}outbox_worker (worker, destinations, threads, holds, started{at}, seen{at}, expected{'_us' if app.is_sqlite else '_by'})"
            f" VALUES ('w', '{', '.join(names)}', 1, '{json.dumps(dict.fromkeys(names, ''))}', {times})")
    if not app.is_sqlite:
        for table, in app.sql("SELECT oid::regclass FROM pg_class WHERE relnamespace = 'billing'::regnamespace AND relkind = 'r'"):
            app.sql(f"ALTER TABLE {table} SET (autovacuum_enabled = off)")
    return app


def cost(app, words, counter=BUFFERS):
    def run(**more):
        outcome = app.folder.run(*words, TRILHA_STORE=app.url, **more)
        assert (outcome.status == 0 or (words, outcome.status) == (("doctor",), 1)) and "the check failed" not in outcome.out, outcome
    if app.is_sqlite:
        run(LD_PRELOAD=os.path.abspath(sys.argv[2]), TRILHA_VM_STEPS="steps")
        return int((app.folder.path / "steps").read_text())
    end_sessions(app)
    before = app.number(counter)
    run()
    end_sessions(app)
    return app.number(counter) - before


def check_growth(paused=False, **lanes):
    with Scene() as scene:
        app, costs = outbox(scene), []
        for numbers in (range(1, FEW + 1), range(FEW + 1, 10 * FEW + 1)):
            add_waiting_lanes(app, numbers, **lanes)
            if paused:
                app.run("outbox", "pause", *BILLING, "--tenant", "t1", "--reason", "test")
            costs.append({" ".join(words): cost(app, words) for words in COMMANDS})
        few, many = costs
        print("#", {name: (few[name], many[name]) for name in few})
        assert not [name for name in few if many[name] > (few[name] + 9 * FEW * STEPS_A_LANE if app.is_sqlite else 3 * few[name])]


def test_ten_times_the_waiting_aggregates_cost_little_more():
    check_growth(paused=True)


def test_so_do_ten_times_the_failing_ones():
    check_growth(paused=True, code="HANDLER_FAILED")


def test_so_do_ten_times_the_dead_ones():
    check_growth(code="MESSAGE_REJECTED", dead=True)


def test_a_large_backlog_has_exact_lanes_and_hides_no_small_one():
    with Scene() as scene:
        app = outbox(scene)
        add_waiting_lanes(app, range(2, 4 * FEW + 1, 2), messages="(1 + i % 3)")
        add_waiting_lanes(app, range(1, 6, 2), messages="4", code="MESSAGE_REJECTED", dead=True)
        add_waiting_lanes(app, range(7, 20, 2), messages="9", destination=1)
        add_waiting_lanes(app, range(101, 103 + 2 * FEW, 2), destination=2, code="MESSAGE_REJECTED", dead=True)
        status = json.loads(app.run("status", "--json").out)
        erp, mail, pdf = ({row["destination"]: row for row in status["destinations"]}[name] for name in ("erp", "mail", "pdf"))
        assert (erp["ready"], erp["dead"], mail["ready"], mail["backlog"], pdf["dead"], pdf["backlog"]) == (2 * FEW, 3, 7, 63, FEW + 1, FEW + 1), status
        assert abs(erp["backlog"] - 4 * FEW) < 0.05 * 4 * FEW and erp["head_age_us"] > (HOUR_S - 1) * 1e6, erp
        dead = {row["destination"]: row for row in status["findings"] if row.get("kind") == "lanes_dead"}
        assert (dead["erp"]["count"], dead["erp"]["cause_id"]) == (3, "aaaaaaaaaaa1"), dead
        assert dead["pdf"]["count"] == FEW + 1 and "cause_id" not in dead["pdf"] and "--code MESSAGE_REJECTED --all" in dead["pdf"]["fix"], dead
        causes = parsed(app.run("outbox", "lanes", *BILLING, "--by-cause", "--json").out)
        assert [row["lanes"] for row in causes if row["cause"] == "aaaaaaaaaaa1"] == [FEW + 1, 3], causes


@on_postgresql
def test_a_discard_of_ten_times_the_lanes_reads_about_ten_times_as_much_of_their_index():
    counter = "SELECT idx_blks_hit + idx_blks_read FROM pg_statio_user_indexes WHERE indexrelname = 'outbox_lane_due'"
    for words in (("--all-of-type", "a.b"), ("--code", "ROUTE_REMOVED", "--all")):
        costs = []
        for count in (300, 3000):
            with Scene() as scene:
                app = scene.app
                app.install()
                add_waiting_lanes(app, range(1, count + 1), tenants=1)
                app.run("outbox", "route", *BILLING, "*", "erp", "--remove")
                costs.append(cost(app, ("outbox", "discard", *BILLING, "--destination", "erp", *words, "--reason", "test", "--yes"), counter))
                assert app.number("SELECT count(*) FROM {p}outbox_lane") == 0
        print("#", words, costs)
        assert costs[1] <= 12 * costs[0]


if __name__ == "__main__":
    tap.run(globals())
