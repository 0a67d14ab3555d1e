# support: certificates, and a server whose API uses TLS.
import http.client
import pathlib
import shutil
import ssl
import subprocess

from support.server import Server


def make_certificate(folder, name, days=30):
    """name.crt and name.key, for localhost."""
    folder = pathlib.Path(folder)
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-keyout",
                    folder / f"{name}.key", "-out", folder / f"{name}.crt", "-days", str(days), "-subj", f"/CN={name}", "-addext",
                    "subjectAltName=IP:127.0.0.1"], check=True, capture_output=True)
    (folder / f"{name}.key").chmod(0o600)


class TlsServer(Server):
    """A server whose certificate is api.crt."""

    def __init__(self, **more):
        super().__init__(api=", certificate: api.crt, certificate_key: api.key", **more)

    def configure(self, **changes):
        self.use("first")
        super().configure(**changes)

    def path(self, name):
        return pathlib.Path(self.store.path) / name

    def use(self, name):
        """Puts that certificate where the configuration looks for it."""
        if not self.path(name + ".crt").exists():
            make_certificate(self.store.path, name)
        for kind in ("crt", "key"):
            shutil.copy(self.path(f"{name}.{kind}"), self.path(f"new.{kind}"))
            self.path(f"new.{kind}").replace(self.path(f"api.{kind}"))

    def connect(self, port=None, trust=None, **versions):
        if port == self.status_port:
            return super().connect(port)
        context = ssl.create_default_context(cafile=self.path(trust + ".crt") if trust else None)
        if not trust:
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        for name, value in versions.items():
            setattr(context, name, value)
        return http.client.HTTPSConnection("127.0.0.1", self.api_port, timeout=60, context=context)
