# support: what the tests of the console's routes share.
import contextlib
import sqlite3

from support import openapi, postgres, program
from support.server import KIND, Server


class Checked(Server):
    """A server whose answers are validated against docs/openapi.yaml when the test ends."""

    def __enter__(self):
        self.api, self.kept = openapi.document(), {}
        return super().__enter__()

    def __exit__(self, failure, *rest):
        try:
            if failure is None:
                openapi.validated(self.api, self, self.kept)
        finally:
            super().__exit__(failure, *rest)

    def ask(self, path, body=None, status=200, **more):
        """The JSON answer to a GET, or to a POST if there is a body."""
        method = "GET" if body is None else "POST"
        answer = self.call(method, path, body=body, **more)
        assert answer.status == status, (path, answer)
        parts = path.split("?")[0].split("/")
        fitting = [known for known in self.api["paths"] if len(known.split("/")) == len(parts)
                   and all(ours in (theirs, "") or ours[0] == "{" for ours, theirs in zip(known.split("/"), parts, strict=True))]
        operation = self.api["paths"][min(fitting, key=lambda known: known.count("{"))][method.lower()]
        openapi.check(self.api, self, self.kept, path, operation, answer)
        return answer.json()

    def rows(self, path, **more):
        return self.ask(path, **more)["linhas"]

    def pages(self, path):
        """The rows of every page, as a list of lists."""
        pages, after = [], ""
        while True:
            page = self.ask(path + after)
            pages.append(page["linhas"])
            if page["proximo"] is None:
                return pages
            after = "&apos=" + page["proximo"]

    def succeed(self, *words):
        outcome = self.store.run(*words)
        assert outcome.status == 0, outcome
        return outcome.out

    @contextlib.contextmanager
    def running(self, *words):
        process = self.store.start(*words, stderr="process.log")
        try:
            yield process
        finally:
            process.terminate()
            process.communicate(timeout=program.TIMEOUT_S)

    def lines(self, name):
        path = self.store.path / name
        return path.read_text().splitlines() if path.exists() else []


def sql(server, text):
    """Runs a statement whose tables are named as on PostgreSQL."""
    if KIND == "postgresql":
        return postgres.query(server.database.url, text)
    with contextlib.closing(sqlite3.connect(server.store.path / "trilha.db", isolation_level=None, timeout=60)) as database:
        return database.execute(text.replace("core.", "core_").replace("billing.", "billing_")).fetchall()
