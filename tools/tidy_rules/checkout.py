# tidy: Git can check out every file on Windows and macOS, with its default settings.
import os
import re
import unicodedata
from collections.abc import Iterator

from .source import Tree

# Windows allows 259 characters. The rest is left for the folder of the clone.
PATH_LENGTH_MAX = 140
DEVICE = re.compile(r"(con|conin\$|conout\$|prn|aux|nul|(com|lpt)[0-9¹²³]) *(\.|$)", re.IGNORECASE)
FORBIDDEN = re.compile(r'[<>:"\\|?*\x00-\x1f]|[. ]$')


def files_can_be_checked_out_on_windows(tree: Tree) -> Iterator[tuple[str, int, str]]:
    spellings: dict[str, str] = {}
    for path in tree.entries:
        if os.path.islink(os.path.join(tree.root, path)):
            yield path, 1, "Git on Windows turns a symbolic link into a text file: name its target, or let the build copy it"
        if len(path) > PATH_LENGTH_MAX:
            yield path, 1, f"the path has {len(path)} characters: shorten it to {PATH_LENGTH_MAX}"
        names = path.split("/")
        for depth, name in enumerate(names, 1):
            if DEVICE.match(name):
                yield path, 1, f"Windows reserves '{name}' for a device: rename it"
            if match := FORBIDDEN.search(name):
                yield path, 1, f"Windows forbids the {match[0]!r} of {name!r}: rename it"
            prefix = "/".join(names[:depth])
            first = spellings.setdefault(unicodedata.normalize("NFC", prefix).casefold(), prefix)
            if first != prefix:
                yield path, 1, f"'{prefix}' and '{first}' differ only in case or Unicode form: rename one"


RULES = [files_can_be_checked_out_on_windows]
