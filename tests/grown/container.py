# grown: runs a program as a container would: as process 1 of its own namespaces, with a new host name and an empty /tmp. It shares the loopback network.
import contextlib
import dataclasses
import functools
import os
import pathlib
import shlex
import signal
import subprocess

from support import wait_until

# With --kill-child and the parent's death signal, no container outlives the thread that started it.
UNSHARE = ["setpriv", "--pdeathsig", "KILL", "unshare", *(["--map-root-user"] if os.getuid() else []),
           "--pid", "--mount", "--uts", "--ipc", "--fork", "--kill-child", "--mount-proc"]


@dataclasses.dataclass(frozen=True)
class Image:
    folders: dict[str, pathlib.Path]  # by their names below /mnt; `app` is the working directory
    command: tuple[str, ...]
    variables: dict[str, str]


@functools.cache
def is_possible() -> bool:
    return subprocess.run([*UNSHARE, "mount", "-t", "tmpfs", "tmpfs", "/tmp"], capture_output=True, check=False).returncode == 0


class Container:
    def __init__(self, image: Image, host: str, log: pathlib.Path, variables: dict[str, str], *arguments: str) -> None:
        # The folders are opened first, because they may be below /tmp or /mnt themselves.
        steps = [f"exec {number}<{shlex.quote(str(folder))}" for number, folder in enumerate(image.folders.values(), 3)]
        steps += [f"mount -t tmpfs tmpfs {folder}" for folder in ("/mnt", "/tmp")]
        steps += [f"mkdir /mnt/{name}; mount --no-canonicalize --rbind /proc/1/fd/{number} /mnt/{name}; exec {number}<&-"
                  for number, name in enumerate(image.folders, 3)]
        steps += [f"hostname {host}", "cd /mnt/app", 'exec "$@"']
        self.host, self.log_file = host, log
        with log.open("w") as output:
            self.process = subprocess.Popen([*UNSHARE, "sh", "-ec", "\n".join(steps), "sh", *image.command, *arguments], stdin=subprocess.DEVNULL,
                                            stdout=output, stderr=output, env={"PATH": "/usr/bin:/bin", "HOME": "/tmp", **image.variables, **variables})

    def log(self) -> str:
        return self.log_file.read_text(errors="replace")

    def pid(self) -> int | None:
        """That of process 1 outside its namespace. None once the container has ended."""
        def children() -> list[str]:
            with contextlib.suppress(OSError):
                return pathlib.Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text().split()
            return []

        wait_until(lambda: children() or self.process.poll() is not None, "the container starts")
        return next(map(int, children()), None) if self.process.returncode is None else None

    def application_pid(self) -> int | None:
        """That of process 1, or of its child if it is an init process."""
        pid = self.pid()
        with contextlib.suppress(OSError, IndexError):
            if pathlib.Path(f"/proc/{pid}/comm").read_text() == "tini\n":
                return int(pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()[0])
        return pid

    def memory_mb(self) -> float:
        """The application's resident memory."""
        with contextlib.suppress(OSError):
            return int(pathlib.Path(f"/proc/{self.application_pid()}/statm").read_text().split()[1]) * os.sysconf("SC_PAGESIZE") / 1e6
        return 0

    def signal(self, number: signal.Signals) -> None:
        if pid := self.pid():
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)
