"""Prints a schema with references, recursion and unions as Pydantic writes it. shapes.mjs has the same shape."""
import json
from enum import Enum
from typing import Annotated, Literal

from pydantic import BaseModel, Field

KEEP = Field(json_schema_extra={"x-redacao": "manter"})


class Size(str, Enum):
    """ends */ export const broken = ; /*

    @ts-expect-error"""

    SMALL = "small"
    BIG = 'it\'s "big"'


class Cat(BaseModel):
    kind: Annotated[Literal["cat"], KEEP]
    lives: Annotated[int, KEEP]


class Dog(BaseModel):
    kind: Annotated[Literal["dog"], KEEP]
    owner: str = Field(json_schema_extra={"x-redacao": "remover"})


class Tree(BaseModel):
    label: Annotated[str, KEEP]
    weight: float = Field(json_schema_extra={"x-redacao": "hash"})
    children: list["Tree"]


class Shapes(BaseModel):
    pet: Cat | Dog = Field(discriminator="kind")
    size: Annotated[Size, KEEP]
    note: Annotated[str | None, KEEP] = None
    content_type: str | float = Field(alias="content-type", json_schema_extra={"x-redacao": "manter"})
    tree: Tree


print(json.dumps({"pydantic.shapes": Shapes.model_json_schema()}))
