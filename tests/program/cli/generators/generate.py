"""Prints one order schema as Pydantic writes it, in both of its modes."""
import json
from decimal import Decimal
from typing import Annotated
from uuid import UUID

from pydantic import BaseModel, Field, PositiveInt

KEEP = Field(json_schema_extra={"x-redacao": "manter"})


class Address(BaseModel):
    city: Annotated[str, KEEP]


class Order(BaseModel):
    id: Annotated[UUID, KEEP]
    phone: str | None = Field(None, json_schema_extra={"x-redacao": "hash"})
    total: Decimal = Field(json_schema_extra={"x-redacao": {"arredondar": 1}})
    count: Annotated[PositiveInt, KEEP]
    tags: list[Annotated[str, KEEP]]
    scores: list[Annotated[float, KEEP] | None]
    size: tuple[Annotated[int, KEEP], Annotated[int, KEEP]]
    attrs: dict[str, str] = Field(json_schema_extra={"x-redacao": {"manter": "tudo"}})
    shipping: Address | None


print(json.dumps({"pydantic": Order.model_json_schema(), "pydantic-output": Order.model_json_schema(mode="serialization")}))
