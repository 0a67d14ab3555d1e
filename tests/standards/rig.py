# standards: what these tests share: the pinned reference libraries, certificates and namespaces.
"""Importing it makes the packages of build-tools/test importable, which may restart the test."""
import datetime
import importlib
import ipaddress
import ssl
import subprocess

from support import pinned_python, tap

pinned_python.activate()


def library(name):
    try:
        return importlib.import_module(name)
    except ImportError as error:
        return tap.skip(f"{name} is not installed (tools/install-tools test): {error}")


def in_namespaces(*flags):
    """The words that run a command in new namespaces, as the root of a user namespace."""
    words = ["unshare", "--user", "--map-root-user", *flags]
    if subprocess.run([*words, "true"], capture_output=True, check=False).returncode != 0:
        tap.skip("this machine allows no user namespaces")
    return words


def certificate(folder, name, host="127.0.0.1"):
    """Writes a self-signed NAME.crt and its NAME.key; returns both paths."""
    x509 = library("cryptography.x509")
    ec, hashes, pem = (library("cryptography.hazmat.primitives." + part) for part in ("asymmetric.ec", "hashes", "serialization"))
    key, now = ec.generate_private_key(ec.SECP256R1()), datetime.datetime.now(datetime.timezone.utc)
    subject = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, name)])
    known_as = x509.IPAddress(ipaddress.ip_address(host)) if host[0].isdigit() else x509.DNSName(host)
    made = (x509.CertificateBuilder(subject, subject, key.public_key(), x509.random_serial_number(),
                                    now - datetime.timedelta(days=1), now + datetime.timedelta(days=1))
            .add_extension(x509.SubjectAlternativeName([known_as]), False).add_extension(x509.BasicConstraints(True, None), True)
            .sign(key, hashes.SHA256()))
    return (folder.write(name + ".crt", made.public_bytes(pem.Encoding.PEM)),
            folder.write(name + ".key", key.private_bytes(pem.Encoding.PEM, pem.PrivateFormat.PKCS8, pem.NoEncryption())))


def tls(pair, clients=None):
    """A server's context; with `clients` it demands a certificate from that file."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*pair)
    if clients:
        context.verify_mode = ssl.CERT_REQUIRED
        context.load_verify_locations(clients)
    return context
