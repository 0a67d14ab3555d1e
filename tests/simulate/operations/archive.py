"""Partitions, and an archive in a folder or a bucket."""
import pathlib
import shlex
import shutil
import tempfile

import clock
import health
import properties
from model import require
from operations.deploys import deploy
from registry import HOOKS, IDLE, hook, operation
from world import Cause

UNREACHABLE = "the archive is unreachable"
IN_FILES = "items in the files of the archive"
REFUSALS = ("ARCHIVE_MISSING", "ARCHIVE_UNAVAILABLE", "ARCHIVE_DENIED", "ARCHIVE_NOT_PROVEN")


class Volume:
    """A folder on a volume of its own. A bucket has the same methods."""

    def __init__(self, world):
        self.mount = pathlib.Path(tempfile.mkdtemp(prefix="volume-", dir=world.folder))
        self.folder = self.mount / "cold"
        self.folder.mkdir(parents=True)
        self.settings = {"to": str(self.folder)}

    def read(self):
        return {str(path.relative_to(self.folder)): path.read_bytes() for path in self.folder.rglob("*") if path.is_file()}

    def write(self, files):
        for name, content in files.items():
            (self.folder / name).parent.mkdir(exist_ok=True)
            (self.folder / name).write_bytes(content)

    def delete(self):
        shutil.rmtree(self.folder)

    def disconnect(self):
        """Leaves an empty mount point. Returns the function that mounts the volume again, which hides what was written meanwhile."""
        unmounted = self.mount.rename(self.mount.with_suffix(".unmounted"))
        self.mount.mkdir()
        return lambda: (shutil.rmtree(self.mount), unmounted.rename(self.mount))


def location(world):
    return world.state.get("archive")


def is_reachable(world):
    return location(world) and not world.commands_may_fail()


def has_archived_events(world):
    return bool(world.read("archive", "list"))


def configure(world, storage):
    """The bucket's credentials stay after a move, because a backup may refer to it."""
    world.settings["archive"] = world.settings.get("archive", {}) | storage.settings
    world.write_configuration()


def use(world, storage):
    world.state["archive"] = storage
    configure(world, storage)
    deploy(world)


def run_or_meet_obstacle(world, *words):
    """Runs a command that the owner's changes or an unfinished restore may refuse. Returns whether it succeeded."""
    result = world.run(*words, may_fail=True)
    if result.returncode and result.code == "ARCHIVE_RESTORING" and world.state.get("moving back was refused"):
        if not finish_moving_back(world):
            return False
        result = world.run(*words, may_fail=True)
    reasons = [reason for each in world.causes.values() for reason in (*each.obstacles, *each.refusals)]
    require(not result.returncode or any(reason in result.text for reason in reasons), 0,
            f"`trilha {' '.join(words[:2])}` failed with {result.code}", result.text[-2000:])
    return not result.returncode


def move_back(world, *words):
    if not run_or_meet_obstacle(world, *words):
        world.state["moving back was refused"] = True
        return False
    for each in () if has_archived_events(world) else HOOKS["unarchived"]:
        each(world)
    return True


def finish_moving_back(world):
    found = health.findings(world)
    fixes = [row["fix"] for row in found if row["check"] == "archive" and " archive restore " in (row["fix"] or "")]
    require(fixes, 7, "`trilha doctor` has no command for an unfinished `archive restore`", health.describe(found))
    return move_back(world, *shlex.split(fixes[0])[1:])


def create(world, storage):
    """The first folder of a test looks like a missing volume, so the operator confirms it."""
    world.state.pop(IN_FILES, None)
    configure(world, storage)
    world.model.stored["archive is adopted"] = run_or_meet_obstacle(world, "archive", "adopt", "--yes")
    use(world, storage)


@operation(when=lambda world: location(world) or not world.commands_may_fail(), weight=1.5, maintenance=True)
def archive(world):
    """Archives every event but the newest."""
    if not location(world):
        create(world, Volume(world))
    if UNREACHABLE in world.causes and not world.model.stored.get("archive is adopted") and not has_archived_events(world):
        return IDLE  # the manual says that a first run cannot notice every missing volume
    before = world.read("archive", "list") if UNREACHABLE in world.causes else None
    if run_or_meet_obstacle(world, "archive", "run", "--before", "2100-01-01", "--yes"):
        if not (parts := world.read("archive", "list")):
            return IDLE
        require(before is None or len(parts) == len(before), 1, "events were archived while the archive was unreachable", parts)
        world.state.setdefault(IN_FILES, set()).update(item for item in properties.replay(world) if item.sequence <= int(parts[-1]["last_sequence"]))
    return None


@operation(when=location, needs=("archive",), maintenance=True)
def restore_archive(world):
    """Moves all archived events back into the database."""
    if move_back(world, "archive", "restore", "--all", "--yes"):
        require(not has_archived_events(world), 0, "`trilha archive restore --all` leaves events in the archive")


def move(world, target, damaged):
    source = location(world)
    files = source.read()
    if damaged and (names := sorted(name for name in files if name.endswith(".parquet"))):
        files[names[-1]] = files[names[-1]][:-100]
    target.write(files)
    configure(world, target)
    if damaged:
        accepted = not world.run("archive", "adopt", "--yes", may_fail=True).returncode
        require(not (accepted and names), 1, "a damaged copy of the archive is accepted", names[-1:])
    else:
        accepted = run_or_meet_obstacle(world, "archive", "adopt", "--yes")
    use(world, target if accepted else source)
    (source if accepted else target).delete()


@operation(when=is_reachable, needs=("archive",), maintenance=True, damaged=(False, True))
def move_archive(world, damaged):
    """Copies the archive to another volume, perhaps badly. If Trilha accepts the copy, the original is deleted."""
    move(world, Volume(world), damaged)


def cut_off(world, repair):
    """Readers must refuse to go on if the archive has events. An archiver must refuse in any case."""
    world.causes[UNREACHABLE] = Cause(repair, shows="archive" if has_archived_events(world) else None, may_show=("archive", "service"), refusals=REFUSALS)


@operation(when=is_reachable, needs=("archive",))
def lose_archive(world):
    """The archive's volume is not mounted, or its objects were deleted from the bucket."""
    cut_off(world, location(world).disconnect())


@operation(when=lambda world: UNREACHABLE in world.causes, needs=("lose_archive",))
def reconnect_archive(world):
    """The archive is back."""
    world.causes.pop(UNREACHABLE).remove()


@hook("check")
def verify(world):
    if is_reachable(world):
        run_or_meet_obstacle(world, "archive", "verify")


def wait(world):
    """For locks. A long snapshot never releases its own."""
    return "--wait", 1 if "a long snapshot" in world.causes else 100


def is_partitioned(world):
    return world.model.stored.get("partitioned")


@operation(when=lambda world: not is_partitioned(world) and not world.commands_may_fail(), stores=("postgresql",), maintenance=True)
def partition(world):
    """Converts the log to monthly partitions."""
    world.model.stored["partitioned"] = run_or_meet_obstacle(world, "log", "partition", "--yes", *wait(world))


@operation(when=is_partitioned, stores=("postgresql",), needs=("partition",), maintenance=True)
def next_month(world):
    """A month begins, and maintenance opens its partition."""
    clock.pass_month(world)
    run_or_meet_obstacle(world, "log", "maintain", *wait(world))
