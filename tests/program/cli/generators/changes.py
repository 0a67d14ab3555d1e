"""Prints versions of a recursive tagged union as Pydantic writes them. Each adds an optional field or a branch."""
import json
from typing import Annotated, Literal, Union

from pydantic import ConfigDict, Field, create_model


def version(step, default_tags, extra):
    def model(name, **fields):
        tag = {} if name in ("Money", "Root") else {"kind": (Literal[name], name if default_tags else ...)}
        return create_model(name, __config__=ConfigDict(extra=extra), **tag, **fields)

    money = model("Money", cents=(int, ...), **({"currency": (str | None, None)} if step >= 3 else {}))
    branches = [model("Price", least=(money, ...), most=(money | None, None)),
                *([model("Not", rule=("Rule", ...))] if step >= 2 else []),
                model("All", rules=(list["Rule"], ...), **({"note": (str | None, None)} if step >= 1 else {}))]  # noqa: F821
    rule = Annotated[Union[tuple(branches)], Field(discriminator="kind")]
    root = model("Root", rule=("Rule", ...), fallback=(Union["Rule", None], None))  # noqa: F821
    root.model_rebuild(_types_namespace={"Rule": rule})
    return root.model_json_schema()


print(json.dumps({f"pydantic.{extra}.{'default' if default_tags else 'required'}": [version(step, default_tags, extra) for step in range(4)]
                  for default_tags in (False, True) for extra in ("ignore", "forbid")}))
