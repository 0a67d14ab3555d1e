# release: the data that 0.4.0 added: tenants' breakers and pauses, a held destination, a lease's time limit, and the jump rule.
"""populate() follows format_three.populate(). It made the fixtures with 0.4.0, and also runs on the current program."""
import socket

from release.format_three import SHIPPING, consumer, deliver, enqueue, kill_when
from release.format_two import WHY
from support.receiver import Receiver

DISTANCE = 1_000_000
FAILURES = 5  # in a row open a breaker
LIMIT_S = 77
AUDITED = "'parcel', '7', 'Updated', 'depot.parcel.weighed', 'ana', '{\"grams\": 250}'"


def status_by_name(request):
    """The first word of the message's name chooses the answer."""
    return next((code for word, code in ((b"down", 503), (b"limited", 429), (b"faulty", 500)) if word in request.body), 204)


def post(site, destination, port):
    site.run("worker", "run", *SHIPPING, "--destination", destination, "--once", "--webhook", f"http://127.0.0.1:{port}/", "--allow-network", "127.0.0.1/32")


def populate_breakers(site):
    """At `carrier`, each tenant is in another state. One message fails at `insurer`. `customs` cannot be reached."""
    for kind, destination in (("booked", "carrier"), ("insured", "insurer"), ("declared", "customs")):
        site.run("outbox", "route", f"parcel.{kind}", destination, *SHIPPING)
    enqueue(site, "parcel.booked", "paused 0", tenant_id="paused")
    site.json("outbox", "pause", "--tenant", "paused", "--destination", "carrier", *SHIPPING, "--reason", "contract ended")
    with Receiver(keep_alive=False, retry_after=60) as receiver:
        receiver.respond = status_by_name
        for tenant, count in (("limited", 1), ("down", FAILURES), ("healthy", 1)):
            for number in range(count):
                enqueue(site, "parcel.booked", f"{tenant} {number}", tenant_id=tenant)
            post(site, "carrier", receiver.server_port)
        enqueue(site, "parcel.insured", "faulty 0", tenant_id="faulty")
        post(site, "insurer", receiver.server_port)
    for number in range(FAILURES):
        enqueue(site, "parcel.declared", f"declared {number}")
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))  # it never listens
        post(site, "customs", closed.getsockname()[1])
    assert site.query("SELECT * FROM {shipping}outbox_breaker_hold")
    site.json("outbox", "breakers", *SHIPPING)


def populate(site):
    populate_breakers(site)
    kill_when(site, "SELECT * FROM {core}consumer_lease WHERE colonia = 'timed' AND limit_ms > 0",
              *consumer("timed", "parcel.scanned"), "--lease", "6", "--timeout", str(LIMIT_S), "--each", "--shell", "cat >/dev/null")
    site.execute(f"SELECT {{shipping}}outbox_audit_write({AUDITED})" if site.postgres else f"INSERT INTO core_audit_write VALUES ({AUDITED})", role="producer")
    if site.postgres:
        site.json("restore", "jump", "--by", str(DISTANCE), *WHY)
        site.json("restore", "announce", "--for", "1m", *WHY)  # short, so that the fixture does not change with its age


def use_breakers(site):
    def sent(destination):
        site.run("outbox", "probe", "--destination", destination, *SHIPPING, role="operator")
        return sorted(message["payload"]["name"] for _ in range(2) for message in deliver(site, destination, "--stdout"))

    rows = site.json("outbox", "breakers", *SHIPPING, role="operator")
    states = {tenant["tenant_id"]: tenant["breaker"] for row in rows if row["destination"] != "customs" for tenant in row["tenants"]}
    assert states == {"limited": "held", "faulty": "failing", "down": "open", "paused": "passing"} and "contract ended" in str(rows), rows
    assert sent("carrier") == [*(f"down {number}" for number in range(FAILURES)), "limited 0"]
    site.run("outbox", "resume", "--tenant", "paused", *SHIPPING, *WHY, role="operator")
    assert sent("carrier") == ["paused 0"]
    assert sent("insurer") == ["faulty 0"]
    assert sent("customs") == [f"declared {number}" for number in range(FAILURES)]


def use(site):
    """What a database of 0.4.0 must still do after the upgrade."""
    use_breakers(site)
    assert "depot.parcel.weighed" in site.run("audit", "list", "--limit", "500", "--json", role="operator").stdout


def number_after_the_move(site, announced):
    """Of the first message in a dump that was loaded and not acknowledged."""
    hours = 1 if announced else -1
    site.execute(f"UPDATE {{shipping}}outbox_jump_rule SET announced_until = now() + interval '{hours} hour' WHERE announced_until IS NOT NULL")
    enqueue(site, "parcel.booked", "after the move", tenant_id="moved")
    return site.query("SELECT aggregate_sequence AS n FROM {shipping}producer_outbox WHERE tenant_id = 'moved'")[0]["n"]
