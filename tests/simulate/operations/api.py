"""Operators read through the HTTP API."""
import contextlib
import http.client
import re

from model import OUTBOXES, TENANTS, canaries_in, require
from program import TIMEOUT_S
from registry import operation
from service import Service

API = {"status": {"port": 0}, "only": ["api"], "api": {"port": 0, "allow": ["127.0.0.1"], "burst": 1000},
       "access": {"keys": ["api.pem.pub"], "tenant_claim": "tenant"}}
OF_THE_LOG = ("events", "dead-letters", "dead-letters/groups", "audit-logs", "consumers", "overview", "findings")
OF_AN_OUTBOX = ("lanes", "blocked", "delayed", "messages", "operations", "tenants", "breakers", "destinations", "status", "inbox")
OF_A_MESSAGE = ("", "/attempts", "/revisions", "/operations")


def get(port, token, path):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=TIMEOUT_S)) as connection:
        connection.request("GET", path, headers={"Authorization": f"Bearer {token}"})
        response = connection.getresponse()
        return response.status, response.read().decode()


@operation(when=lambda world: not world.commands_may_fail(), tenant=("*", *TENANTS))
def read_api(world, tenant):
    """Reads the API's lists with a token for one tenant or for all. None shows a sealed value, or another tenant."""
    token = world.run("token", "issue", "api.pem", "--role", "admin", "--role", "sources", "--tenant", tenant).stdout.strip()
    service = Service(world, serve=API, destinations=[], consumers=[])
    port = int(re.search(r'"api_port":(\d+)', service.text())[1])
    paths = [f"/api/v1/{name}" for name in OF_THE_LOG] + [f"/api/v1/outbox/{outbox}/{name}" for outbox in OUTBOXES for name in OF_AN_OUTBOX]
    paths += [f"/api/v1/outbox/{item.outbox}/messages/{item.id}{name}" for item in world.model.items[-4:] if item.outbox for name in OF_A_MESSAGE]
    others = [item for item in world.model.items if tenant not in ("*", item.tenant)]
    for path in paths:
        status, text = get(port, token, path)
        route = re.sub("/[0-9a-f-]{36}", "/ID", path)
        require(status < 500 and status != 401, 0, f"GET {route} gives {status}", text)
        require(status == 200 or not (path.endswith("/lanes") or (tenant == "*" and path.endswith("/events"))), 0, f"GET {route} gives {status}", text)
        require(not canaries_in(text), 4, f"GET {route} shows a sealed value", text)
        shown = [item for item in others if status == 200 and (item.id in text or f'"{item.tenant}"' in text)]
        require(not shown, 5, f"GET {route} shows another tenant", f"{shown[:1]}\n{text}")
    world.services.remove(service)
    service.stop()
