# support: steady requests to the replicas of an application, through a load balancer.
import contextlib
import http.client
import itertools
import random
import threading
import time
from collections.abc import Callable, Sequence
from typing import Protocol

from support.waiting import TIMEOUT_S, wait_until


class Replica(Protocol):
    port: int


def request(port: int, method: str, path: str, json_body: str | None = None) -> str:
    """Returns the body. Every failure, and every status but 200, is an OSError."""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=TIMEOUT_S)) as connection:
        try:
            as_page = {"Content-Type": "application/json", "Sec-Fetch-Site": "same-origin"} if json_body else {}
            connection.request(method, path, json_body, {"Connection": "close", **as_page})
            response = connection.getresponse()
            body = response.read().decode()
        except http.client.HTTPException as failure:
            raise OSError(f"{path}: {failure!r}") from failure
    if response.status != 200:
        raise OSError(f"{path}: {response.status} {body}")
    return body


class Traffic(contextlib.AbstractContextManager):
    """Each client posts one account's entries in order, to any of the replicas that are ready, and repeats a request that failed."""

    def __init__(self, ready: Callable[[], Sequence[Replica]], accounts: range, requests_a_second: float, path_of: Callable[[int, int], str]) -> None:
        self.ready, self.path_of, self.lock, self.ending = ready, path_of, threading.Lock(), threading.Event()
        self.in_flight: dict[int, Replica] = {}
        self.acknowledged: list[tuple[int, int]] = []
        self.failures: list[OSError] = []
        self.started, self.interval_s = time.monotonic(), 1 / requests_a_second
        self.clients = [threading.Thread(target=self.post_entries, args=(account, itertools.count(turn, len(accounts))), daemon=True)
                        for turn, account in enumerate(accounts)]
        for client in self.clients:
            client.start()

    def __exit__(self, *_: object) -> None:
        self.end()

    def post_entries(self, account: int, ticks: itertools.count) -> None:
        number = 1
        while not self.ending.wait(self.started + next(ticks) * self.interval_s - time.monotonic()):
            try:
                with self.lock:
                    if not (ready := self.ready()):
                        raise OSError("no replica is ready")
                    replica = self.in_flight[account] = random.choice(ready)
                request(replica.port, "POST", self.path_of(account, number))
                self.acknowledged.append((account, number))
                number += 1
            except OSError as failure:
                self.failures.append(failure)
            self.in_flight.pop(account, None)

    def drain(self, replica: Replica, replicas: list) -> None:
        """Takes it out of the list that `ready` reads, and waits for its requests."""
        with self.lock:
            replicas.remove(replica)
        wait_until(lambda: replica not in list(self.in_flight.values()), "the balancer's requests end")

    def go_on(self, requests: int = 300) -> None:
        goal = len(self.acknowledged) + requests
        wait_until(lambda: len(self.acknowledged) >= goal, lambda: f"{requests} more requests succeed; the last failures: {self.failures[-3:]}")

    def end(self) -> None:
        self.ending.set()
        for client in self.clients:
            client.join()
