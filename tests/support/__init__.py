"""What the Python tests share. Meson's test setups and tools/test-python put tests/ on the module path."""
from support.node import node_folder
from support.ports import free_port
from support.waiting import wait_until

__all__ = ["free_port", "node_folder", "wait_until"]
