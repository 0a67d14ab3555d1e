# costs: with four times the dead letters and the messages, a bulk repair reads at most six times as much.
#
#   test_repairs.py TRILHA
from reads import cost
from support import tap
from support.dead_lanes import PERIOD, TAX, add_dead_lanes
from support.restores import BILLING, Scene

FEW = 100
WHERE = (*BILLING, "--destination", "erp", "--reason", "test")
COMMANDS = {"causes": ("outbox", "lanes", *BILLING, "--by-cause"),
            "count a discard": ("outbox", "discard", *WHERE, "--cause", TAX),
            "count a retry": ("outbox", "retry", *WHERE, "--cause", PERIOD),
            "retry": ("outbox", "retry", *WHERE, "--cause", PERIOD, "--allow-old", "--yes"),
            "discard": ("outbox", "discard", *WHERE, "--cause", TAX, "--override", "--yes"),
            "discard what the log refused": ("outbox", "discard", *WHERE, "--cause", "none", "--yes")}


def costs_with(count: int, analyzed: bool) -> dict[str, int]:
    with Scene() as scene:
        app = scene.app
        app.install()
        add_dead_lanes(app, range(1, 3 * count + 1, 3), TAX, delivered=5)
        add_dead_lanes(app, range(2, 3 * count + 1, 3), PERIOD, days=40)
        add_dead_lanes(app, range(3, 3 * count + 1, 3), None, "PAYLOAD_INVALID")
        if analyzed:
            app.sql("ANALYZE")
        costs = {name: cost(app, words) for name, words in COMMANDS.items()}
        assert app.number("SELECT count(*) FROM {p}outbox_operation") == 3 * count
        return costs


def test_bulk_repairs_look_up_each_message_with_and_without_statistics() -> None:
    for analyzed in (False, True):
        few, many = costs_with(FEW, analyzed), costs_with(4 * FEW, analyzed)
        print("#", {name: (few[name], many[name]) for name in few})
        assert not [name for name in few if many[name] > 6 * few[name]]


if __name__ == "__main__":
    tap.run(globals())
