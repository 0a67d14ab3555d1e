# One sealed event about the subject c-17.
trilha keyring add keys
export TRILHA_KEYRING="file:$PWD/keys" TRILHA_ERASURE_LEDGER="$PWD/erasures"
trilha init
cat > complaint.json <<'JSON'
{"tipo": "complaint.received", "versao": "1.0.0", "descricao": "A citizen's complaint.",
 "schema": {"type": "object", "properties": {
   "citizen": {"type": "string", "x-redacao": {"selar": {"titular": "/citizen"}}},
   "text":    {"type": "string", "x-redacao": {"selar": {"titular": "/citizen"}}},
   "channel": {"type": "string", "x-redacao": "manter"}}}}
JSON
trilha registry apply complaint.json
echo '{"tipo": "complaint.received", "origem": "app", "payload": {"citizen": "c-17", "text": "No light in my street", "channel": "app"}}' |
  trilha publish --ndjson
