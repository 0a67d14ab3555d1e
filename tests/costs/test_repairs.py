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
            "count a retry": ("retry", *WHERE, "--cause", PERIOD),
            "retry": ("retry", *WHERE, "--cause", PERIOD, "--allow-old", "--yes"),
            "discard": ("outbox", "discard", *WHERE, "--cause", TAX, "--override", "--yes"),
            "discard what the log refused": ("outbox", "discard", *WHERE, "--cause", "none", "--yes"),
            "resend": ("outbox", "resend", *WHERE, "--since", "100d", "--allow-old", "--yes")}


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
        assert app.number("SELECT count(*) FROM {p}outbox_operation") == 2 * 3 * count  # each lane was repaired and resent
        return costs


def test_bulk_repairs_look_up_each_message_with_and_without_statistics() -> None:
    for analyzed in (False, True):
        few, many = costs_with(FEW, analyzed), costs_with(4 * FEW, analyzed)
        print("#", {name: (few[name], many[name]) for name in few})
        assert not [name for name in few if many[name] > 6 * few[name]]


def test_the_retry_of_one_of_the_logs_dead_letters_reads_no_others() -> None:
    with Scene() as scene:
        app = scene.app
        app.install_log()
        last = app.publish(30 * FEW)[-1]
        app.sql("INSERT INTO core.dead_letter_queue (id, event_id, sequence_number, colonia, handler_nome, mensagem_erro, ultima_tentativa)"
                " SELECT sequence_number, event_id, sequence_number, 'a', 'h', 'no', now() FROM core.event_log")
        [(rows,)] = app.sql("SET LOCAL plan_cache_mode = force_generic_plan", "SET LOCAL enable_seqscan = off", "SET LOCAL enable_bitmapscan = off",
                            f"DO $$ BEGIN ASSERT EXISTS (SELECT FROM core.dead_letters_take('a', '{{}}', '{{{last}}}', 1, 'test', 1000)); END $$",
                            "SELECT sum(pg_stat_get_xact_tuples_returned(indexrelid)) FROM pg_index WHERE indrelid = 'core.dead_letter_queue'::regclass")
        assert int(rows) < FEW, rows


if __name__ == "__main__":
    tap.run(globals())
