"""A real PostgreSQL standby falls behind and is promoted."""
import pathlib
import re
import secrets
import subprocess

import clock
import stores
from model import COLONIES, LOG, OUTBOXES
from operations import owner
from operations.deploys import migrate
from operations.restores import Moment, go_on_unattended, require_held, services_stopped, stop_everything, works
from program import TIMEOUT_S
from registry import hook, operation
from support import wait_until

TOOL = pathlib.Path(__file__).resolve().parents[3] / "tools/private-replica"
STANDBY = {"stores": ("postgresql",), "options": ("standby",)}


class Pair:
    """Two servers for a run. Each history finds them replicating synchronously."""

    def __init__(self, installation):
        self.folder = installation.folder.with_name(f"trilha-simulate-{secrets.token_hex(6)}")  # the server's user cannot enter the run's folder
        self.primary, self.standby, self.is_cut = "a", "b", False
        installation.callback(self.tool, "stop")
        self.server = installation.connect(self.tool("start").strip() + "?target_session_attrs=read-write")
        self.server.admin("ALTER ROLE CURRENT_USER SET synchronous_commit = remote_apply")  # libpq gives up at a host that lacks a new database
        stores.postgres.disconnect(self.server.admin_url)

    def tool(self, command, *node):
        return subprocess.run([TOOL, command, self.folder, *node], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, check=True).stdout

    def sql(self, node, *statements):
        return [stores.postgres.query((self.folder / node / "url").read_text().strip(), each) for each in statements][-1]

    def cut(self):
        """The standby has everything until now, and gets nothing more."""
        self.is_cut = True
        self.sql(self.primary, "SELECT pg_logical_emit_message(true, 'simulator', '')", "ALTER SYSTEM SET synchronous_standby_names = ''",
                 "SELECT pg_reload_conf()")
        self.sql(self.standby, "ALTER SYSTEM SET primary_conninfo = ''", "SELECT pg_reload_conf()")
        wait_until(lambda: not self.sql(self.standby, "SELECT FROM pg_stat_wal_receiver"), "the standby keeps streaming", TIMEOUT_S, pause_s=0.02)

    def rejoin(self):
        if self.is_cut:
            self.tool("rejoin", self.standby)
        self.is_cut = False

    def promote(self):
        self.tool("promote", self.standby)
        self.primary, self.standby, self.is_cut = self.standby, self.primary, True
        self.server.admin_url = re.sub("@(.*),(.*?)/", r"@\2,\1/", self.server.admin_url)  # a standby that is cut never gets one
        self.rejoin()


def pair(world):
    return world.installation.once("pair", lambda: Pair(world.installation))


@hook("server")
def use_the_pair(world):
    if "standby" in world.setup.options and world.setup.store == "postgresql":
        world.callback(pair(world).rejoin)
        return pair(world).server
    return None


@hook("open")
def log_the_sequences(world):
    """The copy of a template hands out a sequence's prefetched values without WAL until a checkpoint, and the standby would lack them."""
    if "standby" in world.setup.options and world.setup.store == "postgresql":
        pair(world).server.admin("CHECKPOINT")


@operation(when=lambda world: works(world) and "standby" not in world.state, needs=("fail_over",), **STANDBY)
def cut_standby(world):
    """Replication becomes asynchronous and stops."""
    world.state["standby"] = Moment(world)
    pair(world).cut()


@operation(when=works, weight=0.6, **STANDBY)
def fail_over(world):
    """Kills the primary and promotes the standby. Services keep running, unless it lacks an erasure: the manual says that they could read the person."""
    now = Moment(world)
    moment = world.state.pop("standby", now)
    if moment is not now:
        world.state.pop("backup", None)  # it may be a database that only the primary has
    owner.end_snapshot(world)
    if world.model.erasures != moment.erasures or moment.program is not world.program:
        stop_everything(world)
    pair(world).tool("kill", pair(world).primary)
    with world.outside.lock:
        moment.go_back(world)
    pair(world).promote()
    if moment.program is not world.program:
        migrate(world)
    if moment is not now:
        clock.end_leases(world)
    owner.note_obstacles(world)
    go_on_unattended(world, moment, noticed=True)


@operation(when=lambda world: works(world) and not world.is_earlier and not world.causes and "standby" not in world.state, weight=0.4, **STANDBY)
def promote_for_staging(world):
    """The standby is promoted beside the primary, and staging reaches it at an address of its own, with production's settings."""
    with services_stopped(world):
        for outbox in OUTBOXES:
            world.deliver(outbox, LOG)
        for colony in COLONIES:
            world.consume(colony)
        servers, url = pair(world), world.store.url
        servers.cut()
        servers.tool("promote", servers.standby)
        port = (servers.folder / servers.standby / "port").read_text().strip()
        world.store.url = re.sub("@.*/", f"@staging.example:{port}/", url) + "&hostaddr=127.0.0.1"
        try:
            world.write_configuration()
            require_held(world)
        finally:
            world.store.disconnect()
            world.store.url = url
            world.write_configuration()
            servers.rejoin()
