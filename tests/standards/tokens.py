# standards: tokens signed by PyJWT, and a server that accepts them.
import functools
import json
import time

from rig import library
from support.server import Server


@functools.cache
def private_key(kind):
    rsa, ec, ed25519 = (library("cryptography.hazmat.primitives.asymmetric." + name) for name in ("rsa", "ec", "ed25519"))
    return {"RSA": lambda: rsa.generate_private_key(65537, 2048), "weak": lambda: rsa.generate_private_key(65537, 1024),
            "ES256": lambda: ec.generate_private_key(ec.SECP256R1()), "ES384": lambda: ec.generate_private_key(ec.SECP384R1()),
            "ES512": lambda: ec.generate_private_key(ec.SECP521R1()), "EdDSA": ed25519.Ed25519PrivateKey.generate}[kind]()


def jwk(kind):
    algorithm = library("jwt").get_algorithm_by_name("RS256" if kind in ("RSA", "weak") else kind)
    return {**algorithm.to_jwk(private_key(kind).public_key(), as_dict=True), "kid": kind}


def token(algorithm="RS256", kind=None, typ="JWT", **claims):
    kind = kind or ("RSA" if algorithm[:2] in ("RS", "PS") else algorithm)
    claims = {"sub": "ana", "aud": "trilha", "role": "admin", "exp": int(time.time()) + 3600, **claims}
    return library("jwt").encode({name: value for name, value in claims.items() if value is not None}, private_key(kind), algorithm,
                                 {"kid": kind, "typ": typ})


class Api(Server):
    def write(self, access, *kinds):
        self.store.write("keys.json", json.dumps({"keys": [jwk(kind) for kind in kinds or ("RSA",)]}))
        self.store.write("trilha.yaml", f"serve: {{api: {{port: 0, allow: [127.0.0.1], burst: 1000}}, status: {{port: 0}}, access: {{{access}}}}}\n")

    def use(self, access, *kinds):
        self.write(access, *kinds)
        assert self.reload(), self.log("serve.reload_failed")

    def answers(self, *tokens):
        return [self.get("/api/events", token=each).status for each in tokens]
