# standards: tokens in the shapes that identity providers issue, signed by PyJWT, against a running server.
import json
import uuid

from rig import certificate, library, tls
from support import tap
from support.receiver import Receiver
from tokens import Api, jwk, private_key, token


def test_every_public_key_algorithm_works_by_default_and_the_setting_narrows_them():
    algorithms = ("RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA")
    kinds = ("RSA", "ES256", "ES384", "ES512", "EdDSA")
    with Api() as api:
        api.use("keys: [keys.json]", *kinds)
        tokens = [token(algorithm) for algorithm in algorithms]
        assert api.answers(*tokens) == [200] * 10
        other_claims = token(sub="eve").split(".")[1]
        assert api.answers(*(each.replace(each.split(".")[1], other_claims) for each in tokens)) == [401] * 10
        api.use("keys: [keys.json], algorithms: [EdDSA]", *kinds)
        assert api.answers(*tokens) == [401] * 9 + [200]
        pem = library("cryptography.hazmat.primitives.serialization")
        api.store.write("keys.pem", b"".join(private_key(kind).public_key().public_bytes(pem.Encoding.PEM, pem.PublicFormat.SubjectPublicKeyInfo)
                                             for kind in kinds))
        api.use("keys: [keys.pem]")
        assert api.answers(*tokens) == [200] * 10


def test_the_claims_of_real_providers_are_understood():
    groups = [str(uuid.UUID(int=number)) for number in range(200)]
    with Api() as api:
        api.use("keys: [keys.json], audience: app, role_claim: 'cognito:groups'")
        cognito = {"role": None, "cognito:groups": ["admin"], "token_use": "access"}
        assert api.answers(token(aud=None, client_id="app", **cognito), token(aud=None, client_id="other", **cognito),
                           token(aud="other", client_id="app", **cognito), token(aud=None, **cognito)) == [200, 401, 401, 401]
        for claim in ("scope", "scp"):
            api.use(f"keys: [keys.json], role_claim: {claim}")
            assert api.answers(*(token(**{claim: value}) for value in ("openid admin", "admin openid", ["admin"], "openid administrator", ""))) == [
                200, 200, 200, 403, 403]
        api.use(f"keys: [keys.json], role_claim: groups, role: {groups[-1]}")
        assert len(token(groups=groups)) > 10000 and api.answers(token(groups=groups), token(groups=groups[:-1])) == [200, 403]
        api.use("keys: [keys.json]")
        assert api.answers(token(role="not admin")) == [403], "only scopes are split at spaces"
        assert api.answers(*(token(typ=typ) for typ in ("at+JWT", "application/AT+jwt", "Jwt", "logout+jwt"))) == [200, 200, 200, 401]


def test_keys_that_fit_no_allowed_algorithm_stop_the_start():
    with Api() as api:
        api.write("keys: [keys.json], algorithms: [ES256]")
        assert not api.reload() and api.answers(api.token) == [200]
        outcome = api.store.run("serve", "--config", "trilha.yaml")
        assert outcome.status != 0 and "add RS256 to serve.access.algorithms" in outcome.err, outcome


def test_a_provider_with_a_weak_key_keeps_its_other_keys():
    with Api() as api:
        pair = certificate(api.store, "provider")
        with Receiver(tls(pair), body=json.dumps({"keys": [jwk("weak"), jwk("RSA")]}).encode()) as provider:
            access = f"jwks_url: '{provider.url}/keys', jwks_ca: provider.crt"
            api.stop()
            api.write(access)
            for words in (("config", "check"), ("serve",)):
                refused = api.store.run(*words)
                assert refused.status != 0 and "needs serve.access.issuer" in refused.err, refused
            access += ", issuer: idp"
            api.write(access)
            api.start()
            api.until(lambda: api.answers(token(iss="idp")) == [200])
            assert api.answers(token(iss="another customer")) == [401]
            assert api.answers(token(kind="weak", iss="idp")) == [401] and provider.requests[0].headers["user-agent"].startswith("trilha/")
            assert [entry["code"] for entry in api.log("serve.keys_skipped")] == ["KEY_WEAK"]
            assert not api.log("serve.keys_unusable")
            api.use(access + ", algorithms: [ES256]")
            assert api.until(lambda: api.log("serve.keys_unusable"))[0]["algorithm"] == "RS256"


if __name__ == "__main__":
    tap.run(globals())
