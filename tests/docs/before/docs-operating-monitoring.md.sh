# What the first query of api.md leaves: a store with sample events, and a key.
trilha init --dev >/dev/null
trilha token issue dev.pem >/dev/null
# A collector that accepts every export. It listens before the script goes on, and ends with the page.
python3 - 127.0.0.1:4318 >/dev/null 2>&1 <<'PYTHON'
import http.server, os, sys
class Collector(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(200)
        self.end_headers()
host, port = sys.argv[1].split(":")
server = http.server.HTTPServer((host, int(port)), Collector)
if os.fork() == 0:
    server.serve_forever()
PYTHON
