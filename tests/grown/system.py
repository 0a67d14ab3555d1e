# grown: replicas of an application on one database, with traffic, rolling deployments and a count of what they cost.
import contextlib
import dataclasses
import pathlib
import random
import re
import tempfile
import time
from collections.abc import Callable

from grown.applications import Application
from grown.container import Container
from grown.database import Connections, Database
from grown.pod import Pod
from support import wait_until
from support.traffic import Traffic

PROBLEM = re.compile(r"^(warn|fail|crit): | (WARN|ERROR|FATAL) ")


@dataclasses.dataclass(frozen=True)
class Cost:
    """Of all replicas together, during one stretch of time."""
    seconds: float
    round_trips: int
    connections: Connections  # at its end
    log_lines: list[str]


class System(contextlib.ExitStack):
    def __init__(self, application: Application, database: Database, replicas: int = 3) -> None:
        """It starts nothing before it is entered."""
        super().__init__()
        self.application, self.database, self.replicas = application, database, replicas
        self.variables = {"DATABASE": application.setting_of(database.url)}
        self.serving: list[Pod] = []
        self.all_pods: list[Pod] = []
        self.logs = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory()))

    def start(self) -> None:
        """Starts all replicas at once, as a first deployment does."""
        self.install()
        self.start_replicas()

    def install(self) -> None:
        if arguments := self.application.install_arguments:
            job = Container(self.application.image, "install", self.logs / "install.log", self.variables, *arguments)
            assert job.process.wait() == 0, job.log()[-4000:]

    def start_replicas(self) -> None:
        for pod in [self.add() for _ in range(self.replicas)]:
            pod.await_ready()

    def add(self) -> Pod:
        pod = Pod(self.application.image, f"replica{len(self.all_pods)}", self.logs, self.variables)
        self.callback(pod.stop, 0)
        self.all_pods.append(pod)
        self.serving.append(pod)
        return pod

    def traffic(self, accounts: range, requests_a_second: float, work_ms: int = 20) -> Traffic:
        """Handlers take uneven times of about `work_ms`, which would let a later message overtake."""
        return Traffic(lambda: [pod for pod in self.serving if pod.is_ready()], accounts, requests_a_second,
                       lambda account, number: f"/entries/{account}/{number}?workMs={random.randint(0, 2 * work_ms)}")

    def roll(self, traffic: Traffic) -> None:
        """Replaces each replica once its successor is ready. Each must end in good order, within its grace period."""
        for old in list(self.serving):
            self.add().await_ready()
            traffic.drain(old, self.serving)
            last = old.containers[-1]
            assert old.stop(), f"{last.host} ended with status {last.process.returncode}:\n{last.log()[-4000:]}"

    def log_lines(self) -> dict[Pod, list[str]]:
        return {pod: list(pod.log_lines()) for pod in self.all_pods}

    def problems(self) -> list[str]:
        """The warnings and errors that any replica has logged."""
        return [line for lines in self.log_lines().values() for line in lines if PROBLEM.search(line)]

    def cost_of(self, action: Callable[[], object]) -> Cost:
        started, round_trips, before = time.monotonic(), self.database.gauge.round_trips, self.log_lines()
        action()
        lines = [line for pod, after in self.log_lines().items() for line in after[len(before.get(pod, ())):]]
        return Cost(time.monotonic() - started, self.database.gauge.round_trips - round_trips, self.database.connections(), lines)

    def check_effects(self, traffic: Traffic) -> None:
        """Ends the traffic, waits for every message, and checks the application's rows and that no replica has crashed."""
        traffic.end()
        wait_until(lambda: self.database.undelivered() == 0, lambda: "every message is delivered:\n" + "\n".join(self.problems()[-20:]), 600, pause_s=1)
        assert traffic.acknowledged, f"no request succeeded: {traffic.failures[-3:]}"
        assert not (faults := self.database.faults(traffic.acknowledged)), "\n".join(faults[:20])
        for container in (container for pod in self.all_pods for container in pod.crashed()):
            raise AssertionError(f"{container.host} ended by itself, with status {container.process.returncode}:\n{container.log()[-4000:]}")
