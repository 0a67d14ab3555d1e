# archive: an S3 server that checks signatures as Amazon documents them, counts what it sends, and fails on request.
"""It answers like a bucket with Object Lock: an upload needs a checksum. It also serves as an HTTP proxy to itself."""
import base64
import contextlib
import hashlib
import hmac
import http.server
import json
import re
import socket
import threading
import urllib.parse

KEY, SECRET = "archiver", "first/secret+"


def signature(request, secret, scope, names):
    path = urllib.parse.quote(urllib.parse.unquote(urllib.parse.urlsplit(request.path).path), safe="/~")
    headers = "".join(f"{name}:{request.headers[name].strip()}\n" for name in names.split(";"))
    canonical = "\n".join((request.command, path, urllib.parse.urlsplit(request.path).query, headers, names, request.headers["x-amz-content-sha256"]))
    key = b"AWS4" + secret.encode()
    for part in (*scope.split("/"), f"AWS4-HMAC-SHA256\n{request.headers['x-amz-date']}\n{scope}\n{hashlib.sha256(canonical.encode()).hexdigest()}"):
        key = hmac.digest(key, part.encode(), "sha256")
    return key.hex()


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def log_message(self, *_):
        pass

    def answer(self, status, body=b"", **headers):
        self.connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.send_response(status)
        for name, value in {**headers, "Content_Length": len(body)}.items():
            self.send_header(name.replace("_", "-"), str(value))
        self.end_headers()
        self.wfile.write(body)

    def refuse(self, status, code, message="Refused.", **headers):
        self.answer(status, f"<?xml version='1.0'?>\n<Error><Code>{code}</Code><Message>{message}</Message></Error>".encode(), **headers)

    def refusal(self, bucket, key):
        key_id, scope, names, given = re.search(r"Credential=([^/]+)/([^,]+), ?SignedHeaders=([^,]+), ?Signature=(\w+)", self.headers["Authorization"]).groups()
        bucket.requests.append((self.command, self.path, key_id))
        if key_id not in bucket.keys:
            return 403, "InvalidAccessKeyId"
        secret, token = bucket.keys[key_id]
        if given != signature(self, secret, scope, names):
            return 403, "SignatureDoesNotMatch"
        return (400, "ExpiredToken") if self.headers["x-amz-security-token"] != token else bucket.before(self, key)

    def list(self, bucket, root):
        """Two keys a page."""
        query = dict(urllib.parse.parse_qsl(urllib.parse.urlsplit(self.path).query))
        after = base64.b64decode(query.get("continuation-token", "")).decode() or query.get("start-after", "")
        keys = [key for key in sorted(name.removeprefix(root) for name in bucket.objects) if key.startswith(query.get("prefix", "")) and key > after]
        page = "".join(f"<Contents><Key>{key}</Key><Size>{len(bucket.objects[root + key])}</Size></Contents>" for key in keys[:2])
        more = f"<NextContinuationToken>{base64.b64encode(keys[1].encode()).decode()}</NextContinuationToken>" if keys[2:] else ""
        self.answer(200, f"<ListBucketResult>{more}{page}</ListBucketResult>".encode())

    def do_GET(self):
        bucket, key = self.server.bucket, urllib.parse.unquote(urllib.parse.urlsplit(self.path).path)
        body = self.rfile.read(int(self.headers["Content-Length"] or 0))
        refusal = self.refusal(bucket, key)
        if refusal:
            self.refuse(*refusal[:3], **(refusal[3] if len(refusal) > 3 else {}))
        elif self.command == "PUT" and self.headers["Content-MD5"] != base64.b64encode(hashlib.md5(body, usedforsecurity=False).digest()).decode():
            self.refuse(400, "BadDigest" if self.headers["Content-MD5"] else "InvalidRequest")
        elif self.command == "PUT" and self.headers["If-None-Match"] == "*" and key in bucket.objects:
            self.refuse(412, "PreconditionFailed")
        elif self.command == "PUT":
            bucket.objects[key] = body
            self.answer(200)
        elif "list-type=" in self.path or (key not in bucket.objects and not bucket.may_list):
            self.list(bucket, key) if bucket.may_list else self.refuse(403, "AccessDenied")
        elif key not in bucket.objects:
            self.refuse(404, "NoSuchKey")
        else:
            first, last = map(int, re.findall(r"\d+", self.headers["Range"]))
            body = bucket.objects[key][first:last + 1]
            bucket.reads.append((key, first, len(body)))
            self.answer(206, body)

    do_PUT = do_GET


class Bucket(contextlib.ExitStack):
    """`before(request, key)` may wait, and may return a refusal: status, code, and optionally message and headers."""

    def __init__(self):
        super().__init__()
        self.objects, self.requests, self.reads, self.keys = {}, [], [], {KEY: (SECRET, None)}
        self.may_list = True  # without s3:ListBucket, Amazon S3 also refuses to say that a key is absent
        self.before = lambda request, key: None
        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.server.bucket = self
        self.server.handle_error = lambda *_: None  # an ended program resets its connections
        self.endpoint = f"http://127.0.0.1:{self.server.server_port}"
        threading.Thread(target=self.server.serve_forever, args=(0.02,), daemon=True).start()
        self.callback(self.server.server_close)
        self.callback(self.server.shutdown)

    def section(self, to="s3://events/log", **s3):
        """The section `archive` of trilha.yaml. Without `s3` it has the bucket's first key."""
        s3 = s3 or {"access_key_id": KEY, "secret_access_key": SECRET}
        return "archive: " + json.dumps({"to": to, "interval_s": 0, "s3": {"endpoint": self.endpoint, **s3}}) + "\n"

    def files(self):
        return sorted(key for key in self.objects if key.endswith(".parquet"))
