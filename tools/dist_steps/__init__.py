"""The steps of tools/dist."""
