# costs: a first declaration, as a function of its number of routes.
#
#   test_declaration.py TRILHA
import json

from reads import rows_read
from support import tap, wait_until
from support.restores import Scene

NAMES = 10


def cost_with(routes: int) -> int:
    with Scene() as scene:
        scene.app.install()
        destinations = [{"name": f"module-{name}", "types": [f"type.{each}" for each in range(name, routes, NAMES)], "exec": {"command": ["echo", str(name)]}}
                        for name in range(NAMES)]
        scene.app.folder.write("trilha.yaml", json.dumps({"serve": {"event_log": False, "migrate": True, "status": {"port": 0}},
                                                         "sources": [{"name": "billing", "store": scene.app.url, "schema": "billing"}],
                                                         "destinations": destinations}))
        before = rows_read(scene.app)
        with scene.app.start("serve", "--config", "trilha.yaml", "--only", "setup") as service:
            try:
                wait_until(lambda: scene.app.number("SELECT count(*) FROM {p}outbox_route") > routes, "the routes", process=service)
            finally:
                service.terminate()
        return rows_read(scene.app) - before


def test_ten_times_the_routes_cost_at_most_twelve_times_as_much() -> None:
    few, many = cost_with(20), cost_with(200)
    print("#", few, many)
    assert many <= 12 * few


if __name__ == "__main__":
    tap.run(globals())
