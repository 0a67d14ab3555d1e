"""How a pattern selects test programs."""
import fnmatch
import re
from collections.abc import Iterable


def matching(names: Iterable[str], pattern: str) -> list[str]:
    """A shell pattern or a name. The name of a program that is split also selects its parts: NAME-1, NAME-2 and so on."""
    return [name for name in names if any(fnmatch.fnmatchcase(form, pattern) for form in (name, re.sub(r"-\d+$", "", name)))]
