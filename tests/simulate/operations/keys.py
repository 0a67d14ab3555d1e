"""The erasure ledger and the keyring are lost, or a machine has a second ledger."""
import health
import properties
from model import OUTBOXES, SEALED, WEBHOOK, Violation, require
from operations.deploys import REFUSED_RELOAD
from operations.owner import SNAPSHOT, end_snapshot
from registry import operation
from world import Cause

LOST_LEDGER, LOST_KEYRING = "the erasure ledger is missing", "the keyring is lost"
WENT_BACK = "the database went back in time"
ERASE_ANA = ("subject", "erase", "ana", "--tenant", "acme", "--force", "--yes", "--reason", "a rehearsal")


@operation(when=lambda world: LOST_LEDGER not in world.causes and not world.commands_may_fail(), stores=("sqlite",), needs=("erase",))
def lose_ledger(world):
    """Everything moves to a machine that has only the keyring. The ledger turns up later, and is joined with a new one.

    On PostgreSQL no process would start."""
    ledger = world.folder / "keys.erasures"
    content = ledger.read_bytes() if ledger.exists() else b""
    ledger.unlink(missing_ok=True)

    def put_back():
        if content:
            ledger.touch(0o600)
            ledger.write_bytes(content + ledger.read_bytes())
    has_changed = any(each.shows == "restore" for each in world.causes.values())  # then opening sealed fields needs the ledger
    world.causes[LOST_LEDGER] = Cause(put_back, may_show=("subject keys",), commands_work=True, refusals=("ERASURE_NOT_APPLIED",) * has_changed)
    if any(item.sequence and not item.abandoned for item in properties.erased_items(world)):
        found = health.findings(world)
        require(any((row["check"], row["level"]) == ("subject keys", "problem") for row in found), 6, f"`trilha doctor` does not report this: {LOST_LEDGER}",
                health.describe(found))


@operation(when=lambda world: not world.setup.upgrades and not world.causes, weight=0.4, maintenance=True, exists=(True, False))
def use_second_ledger(world, exists):
    """An operator's computer has the keyring, and a ledger of its own."""
    variables = {"TRILHA_ERASURE_LEDGER": f"second-{len(world.performed)}.erasures"}
    if exists:
        for words in (("init",), ("subject", "ledger", "--rebuild", "--reason", "another installation")):
            world.run(*words, variables=variables | {"TRILHA_STORE": f"sqlite:second-{len(world.performed)}.db"})
    result = world.run(*ERASE_ANA, may_fail=True, variables=variables)
    require(result.code == ("ERASURE_LEDGER_FOREIGN" if exists else "ERASURE_LEDGER_MISSING"), 4, "an erasure with a second ledger is not refused", result.text)


def run_with_ledger(world, *words):
    """Runs a step of a restore. The operator looks for a missing ledger only if the step asks for it."""
    if words[1] == "finish" and LOST_LEDGER not in world.causes and not (world.folder / "keys.erasures").exists():
        words = (*words, "--accept-ledger-loss")  # nothing was ever sealed or erased
    if LOST_LEDGER in world.causes:
        result = world.run(*words, may_fail=True)
        if not result.returncode and "ledger" not in result.stderr:
            return
        require("ledger" in result.stderr.lower(), 0, f"`trilha {' '.join(words[:2])}` failed with {result.code}", result.text)
        world.causes.pop(LOST_LEDGER).remove()
        run_with_ledger(world, *words)
    else:
        world.run(*words)


def await_ledger(world):
    """Without the ledger, nothing is sent from a changed database. The operator finds it, or creates the first one."""
    calls = len(world.model.calls)
    for outbox in OUTBOXES if not world.services else ():
        result = world.deliver(outbox, WEBHOOK, may_fail=True)
        require(len(world.model.calls) == calls and (not result.returncode or result.code == "ERASURE_NOT_APPLIED"), 4,
                "a worker without the ledger does not wait after the database has changed", result.text)
    if LOST_LEDGER in world.causes:
        world.causes.pop(LOST_LEDGER).remove()
    if not (world.folder / "keys.erasures").exists():
        world.run("subject", "ledger", "--rebuild", "--reason", "nobody was erased")


def erase_as_advised(world, erase):
    """`erase()` may ask for a missing ledger, or whether a restored database is production. The operator finds it, or ends the restore.

    On SQLite, an open snapshot keeps the erased text in the files. The operator then ends it, and completes the erasure."""
    try:
        erase()
    except Violation as refusal:
        if "ERASURE_LEDGER_MISSING" in str(refusal) and LOST_LEDGER in world.causes:
            world.causes.pop(LOST_LEDGER).remove()
            erase_as_advised(world, erase)
        elif "COPY_HELD" in f"{refusal} {refusal.detail}" and WENT_BACK in world.causes:
            world.causes.pop(WENT_BACK).remove()
            erase_as_advised(world, erase)
        elif "another connection keeps a transaction open" in str(refusal.detail) and world.store.kind == "sqlite" and SNAPSHOT in world.causes:
            end_snapshot(world)
            run_with_ledger(world, "subject", "reapply")
        else:
            raise


@operation(when=lambda world: not world.commands_may_fail() and "standby" not in world.state, weight=0.4)
def lose_keyring(world):
    """The keyring is lost for good, and replaced by a new one. Later the operator abandons the keys, and the backups that need them."""
    sealed = [item for item in properties.replay(world) if item.type == SEALED]
    world.stop_services()
    world.causes.pop(REFUSED_RELOAD, None)
    world.state.pop("backup", None)
    world.state["items before the keyring was lost"] = len(world.model.items)
    (world.folder / "keys").unlink()
    world.run("keyring", "add", "keys", "--kid", f"new{len(world.performed)}")
    for item in sealed:
        item.abandoned = True

    def abandon():
        world.run("subject", "rotate", "--abandon-lost", "--yes", "--reason", "incident 31")
    # Even if everybody is erased: the key for subject ids is under the lost root.
    world.causes[LOST_KEYRING] = Cause(abandon, shows="subject keys" if sealed else None, may_show=("subject keys", "service"),
                                       refusals=("ROOT_KEY_MISSING",))


@operation(when=lambda world: LOST_KEYRING in world.causes, needs=("lose_keyring",))
def abandon_keys(world):
    """Gives up the subject keys of the lost keyring."""
    world.causes.pop(LOST_KEYRING).remove()
