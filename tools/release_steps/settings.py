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
    "RELEASE_NUGET_SOURCE": (r"https?://\S+|/.+", "the NuGet feed's URL, or a folder's absolute path"),
}
NPM_TOKEN = {"RELEASE_NPM_TOKEN": (r"\S*", "a token of the npm account, or leave it out for trusted publishing")}
NUGET_KEY = {"RELEASE_NUGET_KEY": (r"\S+", "an API key of the NuGet account; in the workflow, RELEASE_NUGET_USER gets one by trusted publishing")}
NUGET_USER = {"RELEASE_NUGET_USER": (r"[^\s@]+", "the NuGet profile's name, not its e-mail address, of whoever created the trusted publishing policy")}


def require(settings: dict[str, tuple[str, str]]) -> None:
    faults = [f"  {name} is {'invalid' if os.environ.get(name) else 'missing'}: set it to {text}"
              for name, (pattern, text) in settings.items() if not re.fullmatch(pattern, os.environ.get(name, ""))]
    if faults:
        raise ReleaseError("\n".join(["nothing is published without these settings (see tools/release_steps/README.md):", *faults]))


def check() -> None:
    """At the workflow's start. A key from trusted publishing lasts an hour, so it gets one only before it publishes."""
    stored_key = os.environ.get("RELEASE_NUGET_KEY") and not os.environ.get("RELEASE_NUGET_USER")
    require(SETTINGS | NPM_TOKEN | (NUGET_KEY if stored_key else NUGET_USER))


def check_before_publishing() -> None:
    require(SETTINGS | NPM_TOKEN | NUGET_KEY)
