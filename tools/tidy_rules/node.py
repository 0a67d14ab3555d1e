# tidy: the layers of the Node package.
import posixpath
import re
from collections.abc import Iterator

from .source import Tree

SOURCES = "bindings/node/src"
TABLE = f"{SOURCES}/LAYERS"
IMPORT = re.compile(r"""\b(?:from|import|require)\s*\(?\s*['"](\.[^'"]*)['"]""")


def folder_of(path: str) -> str:
    return posixpath.relpath(posixpath.dirname(path), SOURCES)


def node_folders_import_only_lower_layers(tree: Tree) -> Iterator[tuple[str, int, str]]:
    lines = [line.split() for line in (tree.text(TABLE) or "").splitlines() if not line.startswith("#")]
    heights = {folder: height for height, folders in enumerate(lines) for folder in folders}

    def height_of(folder: str) -> int | None:
        return heights.get(folder, heights.get(posixpath.join(posixpath.dirname(folder), "*")))

    for path in tree.paths:
        if not path.startswith(SOURCES + "/") or not path.endswith(".ts"):
            continue
        own, text = folder_of(path), tree.text(path) or ""
        height = height_of(own)
        if height is None:
            yield path, 1, f"the folder {own} is not in {TABLE}"
            continue
        for found in IMPORT.finditer(text):
            other = folder_of(posixpath.normpath(posixpath.join(posixpath.dirname(path), found[1])))
            other_height = height_of(other)
            if other != own and (other_height is None or other_height >= height):
                yield path, text.count("\n", 0, found.start()) + 1, f"{own} may not import {other}, which is no lower layer in {TABLE}"


RULES = [node_folders_import_only_lower_layers]
