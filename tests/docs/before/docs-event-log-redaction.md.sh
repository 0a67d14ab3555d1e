# The page's own YAML, as a registered type.
trilha init >/dev/null
sed -n '/^```yaml$/,/^```$/p' "$SOURCE/docs/event-log/redaction.md" | sed '/^```/d' >type.yaml
trilha registry apply type.yaml >/dev/null
