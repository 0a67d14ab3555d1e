# costs: a first declaration, as a function of its number of routes.
#
#   test_declaration.py TRILHA
import json

from reads import cost
from support import tap
from support.restores import Scene

NAMES = 10


def cost_with(routes: int) -> int:
    with Scene() as scene:
        scene.app.install()
        destinations = [{"name": f"module-{name}", "types": [f"type.{each}" for each in range(name, routes, NAMES)], "exec": {"command": ["echo", str(name)]}}
                        for name in range(NAMES)]
        scene.app.folder.write("trilha.yaml", json.dumps({"sources": [{"name": "billing", "store": scene.app.url, "schema": "billing"}],
                                                         "destinations": destinations}))
        read = cost(scene.app, ("worker", "run", "--config", "trilha.yaml", "--once"))
        assert scene.app.number("SELECT count(*) FROM {p}outbox_route WHERE type_pattern LIKE 'type.%'") == routes
        return read


def test_ten_times_the_routes_cost_at_most_twelve_times_as_much() -> None:
    few, many = cost_with(20), cost_with(200)
    print("#", few, many)
    assert many <= 12 * few


if __name__ == "__main__":
    tap.run(globals())
