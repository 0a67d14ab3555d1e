# grown: keeps one container running, and stops it, by the rules of Kubernetes.
import pathlib
import re
import signal
import threading
import time
from collections.abc import Iterator

from grown.container import Container, Image
from support import wait_until
from support.traffic import request

GRACE_S, PROBE_INTERVAL_S = 30, 1
FIRST_DELAY_S, DELAY_MAX_S, FORGETS_AFTER_S = 10, 300, 600


def next_delay_s(last_delay_s: float | None, ran_s: float) -> float:
    """The wait before a restart. `last_delay_s` is None before the first one."""
    if last_delay_s is None or ran_s >= FORGETS_AFTER_S:
        return 0
    return min(max(2 * last_delay_s, FIRST_DELAY_S), DELAY_MAX_S)


class Pod:
    """Each restart gets a new container. It is ready from its first good probe until the container ends."""

    def __init__(self, image: Image, name: str, logs: pathlib.Path, variables: dict[str, str]) -> None:
        self.name, self.port, self.containers = name, 0, list[Container]()
        self.ready: Container | None = None
        self.ended = set[Container]()  # by stop() or kill()
        self.stopping, self.starting = threading.Event(), threading.Lock()
        self.supervisor = threading.Thread(target=self.supervise, args=(image, logs, variables), daemon=True)
        self.supervisor.start()
        wait_until(lambda: self.containers, "the pod starts")

    def supervise(self, image: Image, logs: pathlib.Path, variables: dict[str, str]) -> None:
        delay_s = None
        while not self.stopping.wait(delay_s or 0):
            host, started = f"{self.name}-{len(self.containers)}", time.monotonic()
            with self.starting:
                if self.stopping.is_set():
                    return
                container = Container(image, host, logs / f"{host}.log", variables)
                self.containers.append(container)
            while container.process.poll() is None and not self.probe(container):
                time.sleep(PROBE_INTERVAL_S)
            container.process.wait()
            delay_s = next_delay_s(delay_s, time.monotonic() - started)

    def probe(self, container: Container) -> bool:
        if listening := re.search(r"listening on: \S+:(\d+)\n", container.log()):
            self.port = int(listening[1])
            try:
                request(self.port, "GET", "/ready")
            except OSError:
                return False
            self.ready = container
        return self.ready is container

    def is_ready(self) -> bool:
        return self.ready is not None and self.ready.process.returncode is None

    def await_ready(self) -> None:
        wait_until(self.is_ready, lambda: f"{self.name} is ready:\n{self.containers[-1].log()[-4000:]}", 600)

    def kill(self) -> None:
        """As the kernel does when memory runs out. The pod then restarts."""
        self.send(signal.SIGKILL).process.wait()

    def send(self, number: signal.Signals) -> Container:
        container = self.containers[-1]
        if container.process.poll() is None:
            self.ended.add(container)
            container.signal(number)
        return container

    def crashed(self) -> list[Container]:
        """The containers that have ended by themselves. A restart would hide them."""
        return [each for each in self.containers if each.process.returncode is not None and each not in self.ended]

    def stop(self, grace_s: float = GRACE_S) -> bool:
        """Sends SIGTERM, and SIGKILL after the grace period. Returns whether the container ended before that, and without a failure."""
        with self.starting:
            self.stopping.set()
        self.send(signal.SIGTERM)
        self.supervisor.join(grace_s)
        in_time = not self.supervisor.is_alive()
        self.kill()
        self.supervisor.join()
        return in_time and self.containers[-1].process.returncode in (0, 128 + signal.SIGTERM)

    def log_lines(self) -> Iterator[str]:
        for container in self.containers:
            yield from container.log().splitlines()
