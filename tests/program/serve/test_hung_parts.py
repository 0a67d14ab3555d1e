# serve: a purge or an archive run that hangs without an error is a problem after its own limit. Arguments: TRILHA LIBRARY.
# The library has hung_disk.c and fast_clock.c.
import os
import re
import sys
import time

from clinic import Clinic
from support import tap

LIMITS_S = {"purge/slow": 45, "archive/log": 315}
CLOCK_SPEED = 5
PATIENCE_S = 120


def stalled(site: Clinic) -> dict[str, int]:
    found = [f for f in site.doctor() if (f["kind"], f["level"]) == ("part_stalled", "problem")]
    assert all("cause is unknown" in f["text"] and f["fix"] is None for f in found), found
    return {f["part"]: int(re.findall(r"no progress for (\d+) s", f["headline"])[0]) for f in found}


def test_a_purge_and_an_archive_run_on_a_hung_disk_are_stalled_until_it_answers() -> None:
    with Clinic() as site:
        path = site.folder.path
        (path / "hung/archive").mkdir(parents=True)
        site.configure(sources=", {name: slow, store: 'sqlite:hung/outbox.db', purge_interval_s: 1}")
        site.folder.write("trilha.yaml", (path / "trilha.yaml").read_text() + f"archive: {{to: '{path}/hung/archive', interval_s: 1}}\n")
        site.run("init", template=True)
        site.run("outbox", "install", "--source", "slow")
        (path / "hang").touch()
        instance = site.start(LD_PRELOAD=os.path.abspath(sys.argv[2]))
        site.callback((path / "hang").unlink, missing_ok=True)
        end = time.monotonic() + max(LIMITS_S.values()) / CLOCK_SPEED + PATIENCE_S
        while (found := stalled(site)).keys() != LIMITS_S.keys():
            assert all(seconds >= LIMITS_S[part] for part, seconds in found.items()), found
            time.sleep(10 / CLOCK_SPEED)
            assert time.monotonic() < end and all(instance.parts()[part]["state"] == "running" for part in LIMITS_S), instance.parts()
        assert found["archive/log"] >= LIMITS_S["archive/log"]
        (path / "hang").unlink()
        instance.until(lambda: not stalled(site), PATIENCE_S)


if __name__ == "__main__":
    tap.run(globals())
