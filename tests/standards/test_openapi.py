# standards: docs/openapi.yaml is valid OpenAPI 3.1, and a client that sends every default is not refused.
import urllib.parse

from rig import library
from support import program, tap
from support.server import Server


def document():
    return library("yaml").safe_load((program.ROOT / "docs/openapi.yaml").read_text())


def problems(description):
    return [error.message for error in library("openapi_spec_validator").OpenAPIV31SpecValidator(description).iter_errors()]


def valueless_keys(node, path=""):
    """An unquoted comma in a flow mapping makes the rest of a sentence a key without a value, which schemas would allow."""
    items = node.items() if isinstance(node, dict) else enumerate(node) if isinstance(node, list) else ()
    for key, value in items:
        if value is None and isinstance(node, dict) and key not in ("const", "default", "example"):
            yield f"{path}/{key}"
        yield from valueless_keys(value, f"{path}/{key}")


def test_the_validator_accepts_the_description():
    assert problems(document()) == []
    assert list(valueless_keys(document())) == []
    assert problems({"openapi": "3.1.0", "info": {"title": "a", "and b": None, "version": "1"}, "paths": {}}), "the validator can fail"


def test_a_generated_client_that_sends_the_defaults_can_page_either_way():
    parameters = document()["paths"]["/api/events"]["get"]["parameters"]
    defaults = {each["name"]: each["schema"]["default"] for each in parameters if "default" in each.get("schema", {})}
    with Server() as server:
        for paging in ("apos", "deslocamento"):
            answer = server.get("/api/events?" + urllib.parse.urlencode({**defaults, paging: 1}))
            assert answer.status == 200, answer


if __name__ == "__main__":
    tap.run(globals())
