# What the first query of api.md leaves: a store with sample events, and a key.
trilha init --dev >/dev/null
trilha token issue dev.pem >/dev/null
