"""The owner's choices, from the environment. None has a default."""
import os
import re

from .commands import ReleaseError

# The pattern of each value, and its description.
SETTINGS = {
    "RELEASE_LICENSE": (r"[\w.+() -]+", "the licence, as an SPDX expression"),
    "RELEASE_REPOSITORY": (r"https://[^\s/@]+(/[^\s/]+)+(?<!\.git)", "the repository's web address, https://HOST/OWNER/NAME"),
    "RELEASE_AUTHOR": (r"\S(.*\S)?", "the author that the packages name"),
    "RELEASE_NPM_REGISTRY": (r"https?://\S+", "the npm registry's URL"),
    "RELEASE_NPM_TOKEN": (r"\S+", "a token of the npm account that publishes"),
    "RELEASE_NUGET_SOURCE": (r"https?://\S+|/.+", "the NuGet feed's URL, or a folder's absolute path"),
    "RELEASE_NUGET_KEY": (r"\S+", "an API key of the NuGet account that publishes"),
}


def check() -> None:
    faults = [f"  {name} is {'invalid' if os.environ.get(name) else 'missing'}: set it to {text}"
              for name, (pattern, text) in SETTINGS.items() if not re.fullmatch(pattern, os.environ.get(name, ""))]
    if faults:
        raise ReleaseError("\n".join(["nothing is published without these settings (see CONTRIBUTING.md):", *faults]))
