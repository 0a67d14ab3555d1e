# store/sqlite: one host at a time uses a file on a network file system. The preloaded library gives a local folder the
# type of NFS, and a process another boot id.
import os
import sys
import uuid

from support import tap, wait_until
from support.restores import Scene

WORKER = ("worker", "run", "--schema", "billing", "--destination", "erp", "--exec", "true")
STATUS = ("outbox", "lanes", "--schema", "billing")


def use_beside_worker(fault: str, status: int) -> str:
    """Returns the error output of a command with another boot id, which must end with `status`."""
    with Scene() as scene:
        db = scene.app
        db.install()
        here = {"LD_PRELOAD": os.path.abspath(sys.argv[2]), "OS_FAULT": fault}
        there = here | {"OS_BOOT_ID": str(db.folder.write("boot_id", str(uuid.uuid4())))}
        worker = db.start(*WORKER, **here)

        def deliver(name: str) -> None:
            db.enqueue(name)
            wait_until(lambda: db.number("SELECT count(*) FROM {p}producer_outbox WHERE status <> 'Dispatched'") == 0, "the worker delivers")

        try:
            deliver("before")
            db.run(*STATUS, **here)
            errors = db.run(*STATUS, status=status, **there).err
            deliver("after")
        finally:
            worker.kill()
            worker.wait()
        db.run(*STATUS, **there)
        return errors


def test_a_second_host_is_refused_until_the_first_has_stopped() -> None:
    errors = use_beside_worker("network volume", 4)
    assert "STORE_SECOND_NAME" in errors and "from one host. If" in errors, errors


def test_a_container_with_a_boot_id_of_its_own_shares_a_local_file() -> None:
    assert "network" not in use_beside_worker("", 0)


if __name__ == "__main__":
    tap.run(globals())
