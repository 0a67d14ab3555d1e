# support: finds a port for a server that cannot choose its own.
import contextlib
import random
import socket


def free_port():
    """Below the ports that systems hand out by themselves, so that no connection is given it in the meantime."""
    for port in random.SystemRandom().sample(range(15000, 30000), 100):
        with contextlib.suppress(OSError), socket.create_server(("127.0.0.1", port)):
            return port
    raise OSError("found no free port on 127.0.0.1")
