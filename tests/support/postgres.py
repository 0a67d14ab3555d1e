# support: SQL on the PostgreSQL test server, over one kept connection per URL instead of one psql process per statement.
"""libpq is called through ctypes, so that any Python 3 can run the tests without a driver."""
import contextlib
import ctypes
import functools
import threading
import time

COMMAND_OK, TUPLES_OK, CONNECTION_OK = 1, 2, 0

_connections = {}
_lock = threading.Lock()


class Error(Exception):
    """The server refused the connection or a statement."""


@functools.cache
def _libpq():
    library = ctypes.CDLL("libpq.so.5")
    pointer, text, number = ctypes.c_void_p, ctypes.c_char_p, ctypes.c_int
    for name, result, *arguments in (("PQconnectdb", pointer, text), ("PQstatus", number, pointer), ("PQerrorMessage", text, pointer),
                                     ("PQfinish", None, pointer), ("PQexec", pointer, pointer, text), ("PQresultStatus", number, pointer),
                                     ("PQntuples", number, pointer), ("PQnfields", number, pointer), ("PQclear", None, pointer),
                                     ("PQgetvalue", text, pointer, number, number), ("PQsetClientEncoding", number, pointer, text)):
        function = getattr(library, name)
        function.restype, function.argtypes = result, arguments
    return library


def _connection(url):
    """Tests end sessions on purpose, so a kept connection is probed first: a statement is never sent twice."""
    pq = _libpq()
    if url in _connections:
        pq.PQclear(pq.PQexec(_connections[url], b""))
        if pq.PQstatus(_connections[url]) == CONNECTION_OK:
            return _connections[url]
        pq.PQfinish(_connections.pop(url))
    connection = pq.PQconnectdb(url.encode())
    if pq.PQstatus(connection) != CONNECTION_OK or pq.PQsetClientEncoding(connection, b"UTF8") != 0:
        message = pq.PQerrorMessage(connection).decode(errors="replace")
        pq.PQfinish(connection)
        raise Error(message)
    _connections[url] = connection
    return connection


def query(url, sql):
    """Runs the statements and returns the rows of the last one as tuples of texts, NULL as "".

    The session outlives the call, and so does a SET. Threads take turns: use psql for a statement that waits for another."""
    pq = _libpq()
    with _lock:
        connection = _connection(url)
        result = pq.PQexec(connection, sql.encode())
        try:
            if pq.PQresultStatus(result) not in (COMMAND_OK, TUPLES_OK):
                raise Error(f"{sql}: {pq.PQerrorMessage(connection).decode(errors='replace')}")
            return [tuple(pq.PQgetvalue(result, row, column).decode() for column in range(pq.PQnfields(result)))
                    for row in range(pq.PQntuples(result))]
        finally:
            pq.PQclear(result)


def query_patiently(url, sql):
    """Making and dropping databases is refused while the server has not ended a session of them in time."""
    for _ in range(20):
        with contextlib.suppress(Error):
            return query(url, sql)
        time.sleep(0.5)
    return query(url, sql)


def disconnect(url):
    """Closes the kept connection, if there is one."""
    with _lock:
        if url in _connections:
            _libpq().PQfinish(_connections.pop(url))
