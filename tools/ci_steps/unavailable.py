"""The tools of .ci/unavailable that this clone lacks."""
import configparser
from pathlib import Path


def missing() -> list[configparser.SectionProxy]:
    tools = configparser.ConfigParser(interpolation=None)
    tools.read(".ci/unavailable", encoding="utf-8")
    return [tools[name] for name in tools.sections() if not any(Path().glob(tools[name]["installed"]))]


def notices() -> list[str]:
    return [f"unavailable: {tool.name} (from {tool['registry']}) is not installed, so {tool['untested']}" for tool in missing()]
