# costs: messages that wait for dead letters at a moved handler's former destination.
#
#   test_transition.py TRILHA
from reads import cost
from support import tap, wait_until
from support.dead_lanes import TAX, add_dead_lanes
from support.lifecycle import Database
from support.restores import BILLING, Scene

FEW = 100
WAITING = "SELECT count(*) FROM {p}outbox_lane WHERE error_code = 'HANDLER_MOVING' AND attempts = 0"
WORKER = ("worker", "run", *BILLING, "--destination", "books", "--exec", "false", "--")


def add_followers(app: Database, count: int) -> None:
    """The handler has moved from erp, which has a dead letter of each aggregate, to books. All messages are a day old."""
    app.install()
    add_dead_lanes(app, range(1, count + 1), TAX, days=1, delivered=5)
    app.run("outbox", "route", *BILLING, "*", "books")
    app.run("outbox", "route", *BILLING, "*", "erp", "--remove")
    at, epoch, far = ("_us", "0", "200000000000000000") if app.is_sqlite else ("_at", "timestamptz 'epoch'", "'9000-01-01'")
    uuid = "printf('02000000-0000-7000-8000-%012d', aggregate_id)" if app.is_sqlite else "gen_random_uuid()"
    names = "" if app.is_sqlite else ", aggregate_type, aggregate_key"
    app.sql(f"INSERT INTO {{p}}outbox_build (build, changes_routes, starts{'_us' if app.is_sqlite else '_until'}) VALUES ('new', false, {far})",
            "INSERT INTO {p}outbox_declared (build, type_pattern, name, place, lineage, role, move)"
            " VALUES ('new', '*', 'books', 'Bill', 'Bill', 'handler', 'm')",
            f"INSERT INTO {{p}}outbox_move (type_pattern, move, step, destination_name, places, shared, since{'_us' if app.is_sqlite else ''})"
            f" VALUES ('*', 'm', 0, 'erp', '', false, {epoch}), ('*', 'm', 1, 'books', '', false, {epoch})",
            "INSERT INTO {p}outbox_transition VALUES ('erp'), ('books')",
            f"INSERT INTO {{p}}outbox_message SELECT aggregate_id, 8, 2, created{at}, {uuid}, tenant_id, NULL, aggregate_type, aggregate_key, message_type,"
            f" version, origin, correlation_id, NULL, NULL, occurred{at}, payload, NULL FROM {{p}}outbox_message WHERE aggregate_sequence = 1",
            f"UPDATE {{p}}outbox_aggregate SET last_sequence = 8{'' if app.is_sqlite else ', awake = 3'}",
            f"INSERT INTO {{p}}outbox_lane (aggregate_id, destination, tenant_id, head_sequence, due{at}{names})"
            f" SELECT aggregate_id, 1, tenant_id, 8, due{at}{names} FROM {{p}}outbox_lane")


def cost_with(count: int, analyzed: bool) -> int:
    with Scene() as scene:
        add_followers(scene.app, count)
        if analyzed:
            scene.app.sql("ANALYZE")
        read = cost(scene.app, (*WORKER, "--once"))
        assert scene.app.number(WAITING) == count
        return read


def test_with_four_times_the_waiting_lanes_a_relay_reads_at_most_five_times_as_much() -> None:
    for analyzed in (False, True):
        few, many = cost_with(FEW, analyzed), cost_with(4 * FEW, analyzed)
        print("#", few, many)
        assert many <= 5 * few


def test_the_doctor_names_the_move_and_does_not_blame_the_new_destination() -> None:
    with Scene() as scene:
        app = scene.app
        add_followers(app, 3)
        with app.start(*WORKER) as worker:
            try:
                wait_until(lambda: app.number(WAITING) == 3, "the waiting lanes")
                report = app.run("doctor", status=1).out
            finally:
                worker.terminate()
        assert "HANDLER_MOVING" in report and "Speed up" not in report, report


if __name__ == "__main__":
    tap.run(globals())
