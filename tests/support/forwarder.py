# support: a loopback TCP forwarder that can stop passing bytes while it keeps its connections open.
"""Like a proxy whose backend has vanished: the kernel still acknowledges every packet, so keepalives notice nothing."""
import contextlib
import selectors
import socket
import threading


class Forwarder:
    def __init__(self, server_port):
        self.server_port = server_port
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.passes = True
        self.clients = set()  # the open connections of clients
        self.selector = selectors.DefaultSelector()
        self.selector.register(self.listener, selectors.EVENT_READ)
        threading.Thread(target=self._run, daemon=True).start()

    def _accept(self):
        client, server = self.listener.accept()[0], None
        if self.passes:
            try:
                server = socket.create_connection(("127.0.0.1", self.server_port))
            except OSError:
                client.close()
                return
            for end in (client, server):
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self.selector.register(server, selectors.EVENT_READ, client)
        self.selector.register(client, selectors.EVENT_READ, server)
        self.clients.add(client)

    def _close(self, end):
        if end is not None and end.fileno() >= 0:
            self.selector.unregister(end)
            self.clients.discard(end)
            end.close()

    def _forward(self, source, peer):
        with contextlib.suppress(OSError):
            data = source.recv(65536)
            if data and self.passes and peer is not None:
                peer.sendall(data)
            if data and (peer is not None or not self.passes):
                return
        self._close(source)
        if self.passes:
            self._close(peer)

    def _run(self):
        while True:
            for key, _ in self.selector.select():
                if key.fileobj is self.listener:
                    self._accept()
                elif key.fileobj.fileno() >= 0:
                    self._forward(key.fileobj, key.data)
