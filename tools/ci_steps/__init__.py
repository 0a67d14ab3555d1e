"""The parts of tools/ci."""
