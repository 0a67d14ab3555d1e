# What trilha-serve.service runs. After a change: systemctl reload trilha-serve, which refuses a file with errors.
# Commands read this file only with --config /etc/trilha/trilha.yaml.
# Every setting is described in /usr/share/doc/trilha/examples/trilha.schema.json.
# Keep secrets out of this file: write ${NAME} here, and NAME=value in /etc/trilha/serve.env (mode 0600).
store: sqlite:/var/lib/trilha/trilha.db
serve:
  migrate: true                     # create or upgrade the event log and the outboxes
sources:
  - name: app
    store: sqlite:/var/lib/trilha/trilha.db
    purge_interval_s: 3600
# destinations:
#   - name: erp
#     types: [invoice.*]
#     webhook: {url: "https://erp.example/events", secret_file: /etc/trilha/erp.secret}
#     # a receiver on a private or loopback address also needs, in webhook: allow_networks: [10.0.0.0/8]
# consumers:
#   - colony: ledger
#     types: [invoice.issued]
#     each: true
#     command: [/usr/local/bin/post-to-ledger]
