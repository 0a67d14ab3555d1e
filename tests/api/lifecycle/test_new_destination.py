# lifecycle: a destination that is added while a tenant is paused.
from support import tap
from support.restores import BILLING, Scene


def test_a_new_destination_gets_the_pauses_that_named_no_destination() -> None:
    with Scene() as scene:
        app = scene.app
        app.install()
        worker = ("worker", "run", *BILLING, "--destination", "crm", "--stdout", "--once")
        app.run("outbox", "pause", *BILLING, "--tenant", "acme", "--reason", "account moves")
        app.run("outbox", "pause", *BILLING, "--tenant", "beta", "--destination", "erp", "--reason", "its ERP is down")
        app.run("outbox", "route", *BILLING, "*", "crm")
        app.enqueue("of-acme", tenant="acme")
        app.enqueue("of-beta", tenant="beta")
        sent = app.run(*worker).out
        assert "of-beta" in sent and "of-acme" not in sent, sent
        app.run("outbox", "resume", *BILLING, "--tenant", "acme", "--reason", "account has moved")
        assert "of-acme" in app.run(*worker).out


if __name__ == "__main__":
    tap.run(globals())
