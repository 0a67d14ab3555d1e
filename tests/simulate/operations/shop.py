"""Releases of a NestJS application rename a handler, start one from the past, and add one to a schedule.

Its outbox, orders and effects are in the history's database, and go back in time together. So the checks need no model."""
import collections
import json
import pathlib
import re
import subprocess
import time

import clock
import stores
from model import KEYS, Violation, new_id, require
from operations import failovers
from operations.keys import WENT_BACK
from program import TIMEOUT_S, environment
from registry import hook, operation

APPLICATION = pathlib.Path(__file__).resolve().parent.parent / "shop.cjs"
OUTBOX = "shop"
SHOP = {"options": ("node", "shop")}
FLAG = (False, True)


class Replica:
    def __init__(self, world, release):
        self.release, self.log = release, world.folder / f"shop-{new_id()}.log"
        world.commands.append(f"node shop.cjs {json.dumps(release)} &")
        package, url = world.installation.package, world.store.url
        if not (world.folder / "trilha").exists():
            (world.folder / "trilha").symlink_to(package)
        if world.store.kind == "postgresql":  # clock.py waits for the end of the program's own sessions
            url += ("&" if "?" in url else "?") + "application_name=shop"
        variables = environment(NODE_PATH=f"{world.folder}:{package}/node_modules", TRILHA_NODE_ADDON=str(world.installation.addon), NO_COLOR="1")
        with self.log.open("w") as log:
            self.process = subprocess.Popen(["node", APPLICATION, json.dumps({"store": url, **release})], cwd=world.folder, env=variables,
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        world.callback(self.process.wait)
        world.callback(self.process.kill)
        replicas(world).append(self)
        await_state(world, lambda: require("ready" in self.text().splitlines(), 0, "the shop does not start"), TIMEOUT_S)

    def text(self):
        return self.log.read_text(errors="replace")

    def stop(self):
        self.process.terminate()
        try:
            self.process.wait(TIMEOUT_S)
        except subprocess.TimeoutExpired:
            raise Violation(0, "the shop does not stop", self.text()[-2000:]) from None


def replicas(world):
    return world.state.setdefault("shop", [])


def await_state(world, check, seconds=None):
    """Calls `check()` until it raises no violation. Waiting excuses no disorder."""
    end = time.monotonic() + (seconds or world.installation.patience_s)
    while True:
        for each in replicas(world):
            require(each.process.poll() is None, 0, "the shop ends by itself", each.text()[-2000:])
        try:
            return check()
        except Violation as violation:
            if violation.number == 2 or time.monotonic() > end:
                violation.detail = "\n".join([violation.detail, *(each.text()[-1500:] for each in replicas(world))])
                raise
        time.sleep(0.1)


def is_present(world):
    return "shop" in world.setup.options


def is_running(world):
    return bool(replicas(world))


def works(world):
    return not world.commands_may_fail() and not world.is_earlier


@hook("open")
def install(world):
    if is_present(world):
        key = "INTEGER PRIMARY KEY" if world.store.kind == "sqlite" else "bigserial"
        world.run("outbox", "install", "--schema", OUTBOX)
        world.store.sql("CREATE TABLE shop_order (number integer PRIMARY KEY, key text)",
                        f"CREATE TABLE shop_effect (id {key}, handler text, number bigint, at bigint)")
        point_at_the_primary(world)


def point_at_the_primary(world):
    """The application's driver takes only one host."""
    url = world.store.url
    if "standby" in world.setup.options and world.store.kind == "postgresql":
        pair = failovers.pair(world)
        url = re.sub("@.*/", f"@127.0.0.1:{(pair.folder / pair.primary / 'port').read_text().strip()}/", url).partition("?")[0]
    (world.folder / "shop.url.new").write_text(url)
    (world.folder / "shop.url.new").replace(world.folder / "shop.url")


@hook("stop")
def stop_all(world):
    while replicas(world):
        replicas(world).pop().stop()


@hook("step")
def follow_the_database(world):
    """The database may list leases and workers that have ended since."""
    if is_present(world) and world.performed[-1] in ("restore", "fail_over"):
        point_at_the_primary(world)
        clock.forget_workers(world, OUTBOX)
        world.state["the shop may be held"] = world.performed[-1] == "restore" or (WENT_BACK in world.causes and world.state.get("the shop may be held"))


@operation(when=works, weight=2, renamed=FLAG, audits=FLAG, searches=FLAG, beside_old=FLAG, **SHOP)
def deploy_shop(world, renamed, audits, searches, beside_old):
    """Starts a release or a rollback, and stops the replicas before it, or all but the newest of them."""
    Replica(world, {"renamed": renamed, "audits": audits, "searches": searches})
    while len(replicas(world)) > 1 + beside_old:
        replicas(world).pop(0).stop()


@operation(when=is_running, needs=("deploy_shop",), newest=FLAG, **SHOP)
def stop_shop(world, newest):
    """Stops the oldest or the newest replica."""
    replicas(world).pop(-1 if newest else 0).stop()


@operation(when=lambda world: works(world) and is_running(world), needs=("deploy_shop",), weight=2, **SHOP)
def place_orders(world):
    """Each order commits with its message. After a failover that lost the routes, that waits until a replica has declared them again."""
    def place(number, key):
        message = world.store.call(f"{{{OUTBOX}}}outbox_enqueue", tenant_id="acme", aggregate_type="order", aggregate_key=key, origin="shop",
                                   message_type="shop.order-placed", version="1.0.0", payload=json.dumps({"n": number}), correlation_id=new_id())
        try:
            world.store.sql(f"INSERT INTO shop_order VALUES ({number}, '{key}')", message)
        except stores.ERRORS as error:
            raise Violation(1, "a running shop cannot enqueue", error) from None
    for key in (*KEYS, KEYS[0]):
        world.state["orders"] = number = world.state.get("orders", 0) + 1
        await_state(world, lambda number=number, key=key: place(number, key))


def effects(world):
    found = collections.defaultdict(list)
    for handler, number, at in world.store.sql("SELECT handler, number, at FROM shop_effect ORDER BY id"):
        require(handler not in ("report", "audit") or int(number) <= int(at), 2, "an occurrence ran before its time", (number, at))
        found[handler].append(int(number))
    return found


def require_no_harm(world):
    """Returns the orders, and each handler's effects."""
    found, orders = effects(world), {int(number): key for number, key in world.store.sql("SELECT number, key FROM shop_order")}
    for handler, numbers in found.items():
        require(len(set(numbers)) == len(numbers), 2, f"the shop's {handler} has an effect twice", numbers)
    for handler in ("ledger", "search"):
        require(orders.keys() >= set(found[handler]), 1, f"the shop's {handler} has an effect whose order is gone", (found[handler], orders))
        for key in KEYS:
            numbers = [number for number in found[handler] if orders[number] == key]
            expected = sorted(number for number in orders if orders[number] == key)
            require(numbers == expected[:len(numbers)], 2, f"the shop's {handler} skips or reorders an aggregate's orders", (numbers, expected))
    return orders, found


@hook("check")
def check_shop(world):
    """A handler that runs has every order, under whichever name and from the start, and keeps getting occurrences."""
    if not is_present(world):
        return
    require_no_harm(world)
    if not is_running(world) or not works(world) or (WENT_BACK in world.causes and world.state.get("the shop may be held")):
        return
    searches, audits = (any(each.release[name] for each in replicas(world)) for name in ("searches", "audits"))
    begun = time.time()

    def require_delivered():
        clock.end_backoffs(world, (OUTBOX,))
        orders, found = require_no_harm(world)
        for handler in ("ledger", *["search"] * searches):
            require(orders.keys() <= set(found[handler]), 1, f"the shop's {handler} lacks an order", orders.keys() - set(found[handler]))
        for handler in ("report", *["audit"] * audits):
            require(sum(at > begun for at in found[handler]) >= 2, 1, f"the shop's {handler} gets no more occurrences", found[handler][-3:])
    await_state(world, require_delivered)
