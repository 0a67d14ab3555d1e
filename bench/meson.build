# `make bench` runs the benchmarks that are in no suite, and must stay within 20 minutes: README.md has the budget.
# What needs data beside the checkout (../shared) runs where it is.
fs = import('fs')
bench_sets = []
bench_documents = []
foreach name : ['demanda-recebida', 'demanda-normalizada', 'demanda-categorizada', 'cql2', 'cmake-presets', 'fabric-mod',
    'pulumi', 'ui5', 'vercel']
  folder = meson.project_source_root() / '..' / 'shared' / 'conformance' / 'benchmark' / name
  if fs.is_dir(folder)
    bench_sets += folder
    bench_documents += folder / 'instances.jsonl'
  endif
endforeach
bench_json_read = executable('json_read', 'json_read.c', dependencies : [dep_json])
bench_schema_validate = executable('schema_validate', 'schema_validate.c', dependencies : [dep_redaction])
bench_sqlite_append = executable('sqlite_append', 'sqlite_append.c', 'judge.c', sqlite_queries[1],
  include_directories : include_store_sqlite, dependencies : [dep_store_sqlite, dep_sqlite])
bench_idle_consumer = executable('idle_consumer', 'idle_consumer.c', dependencies : [dep_trilha_static, dep_base, dep_threads])
bench_postgres_publish = executable('postgres_publish', 'postgres_publish.c', 'judge.c',
  dependencies : [dep_trilha_static, dep_base, dep_threads, dependency('libpq'), cc.find_library('m', required : false)])
bench_consumer_lag = executable('consumer_lag', 'consumer_lag.c', 'judge.c',
  dependencies : [dep_trilha_static, dep_base, dep_threads, cc.find_library('m', required : false)])
bench_outbox = executable('outbox', 'outbox.c', 'outbox_enqueue.c', 'outbox_relay.c', '../tests/costs/backlog.c', 'judge.c', include_directories : include_tests,
  dependencies : [dep_trilha_static, dep_base, dep_threads, dep_pq, cc.find_library('m', required : false)])
bench_archive = executable('archive', 'archive.c', 'judge.c', dependencies : [dep_trilha_static, dep_base])
bench_sealed = executable('sealed', 'sealed.c', 'judge.c', dependencies : [dep_trilha_static, dep_base])
bench_curl_posts = executable('curl_posts', 'curl_posts.c', 'judge.c', dependencies : [dep_base, dep_curl])
bench_search = executable('search', 'search.c', 'judge.c', dependencies : [dep_trilha_static, dep_base])
bench_partitions = executable('partitions', 'partitions.c', 'judge.c', dependencies : [dep_trilha_static, dep_base, dep_pq])
bench_serve_direct = executable('serve_direct', 'serve_direct.c', dependencies : [dep_base, dep_sqlite, dep_pq])
if bench_sets.length() > 0
  benchmark('json_read', bench_json_read, args : bench_documents, timeout : 600)
endif
# What is measured beside others goes to bench/results with a description of the machine.
record = find_program('record')
results = meson.current_source_dir() / 'results'
if bench_sets.length() > 0
  if find_program('node', required : false).found() and fs.is_dir('peers' / 'node_modules')
    benchmark('against_ajv', record, timeout : 1800, depends : bench_schema_validate, args : [results / 'against_ajv.json',
        files('against-ajv'), '--cpu', '--build', meson.project_build_root(), bench_sets])
  else
    benchmark('schema_validate', bench_schema_validate, args : bench_sets, timeout : 900)
  endif
endif
benchmark('sqlite_append', record, timeout : 300, args : [results / 'sqlite_append.json', bench_sqlite_append])
benchmark('idle_consumer', bench_idle_consumer, timeout : 120)
# On a server of its own with fsync; the figures go to bench/results.
benchmark('postgres_publish', record, timeout : 900, depends : bench_postgres_publish,
  args : [results / 'postgres_publish.json', files('against-postgres'), bench_postgres_publish, '--seconds', '1',
    'latency', 'bulk', 'lag', 'processes', 'callers'])
benchmark('consumer_lag', record, timeout : 300, depends : bench_consumer_lag,
  args : [results / 'consumer_lag.json', files('against-postgres'), bench_consumer_lag])
benchmark('archive', record, timeout : 600, depends : bench_archive,
  args : [results / 'archive.json', files('against-postgres'), bench_archive])
benchmark('serve', record, timeout : 600, depends : [exe_trilha, bench_serve_direct],
  args : [results / 'serve.json', files('against-postgres'), files('serve'), exe_trilha, bench_serve_direct, '--seconds', '1'])
benchmark('outbox', record, timeout : 900, depends : bench_outbox,
  args : [results / 'outbox.json', files('against-postgres'), bench_outbox, '--seconds', '1',
    'enqueue', 'wal', 'latency', 'drain', 'bare', 'bare-inbox', 'singles', 'inbox', 'batches', 'ordered'])
benchmark('footprint', record, timeout : 300, depends : exe_trilha,
  args : [results / 'footprint.json', files('against-postgres'), files('footprint'), exe_trilha])
if host_machine.system() == 'linux'
  bench_hosted = [executable('hosted_proxy', 'hosted/proxy.c', dependencies : dep_threads), shared_module('slow_flush', 'hosted/slow_flush.c', name_prefix : '')]
  benchmark('dotnet', record, timeout : 3600, depends : [bench_hosted, exe_trilha, libs_trilha.get_shared_lib()], suite : 'peers',
    args : [results / 'dotnet.json', files('dotnet/run'), meson.project_build_root()])
  benchmark('dotnet_instructions', record, timeout : 1800, depends : [exe_trilha, libs_trilha.get_shared_lib()], suite : 'peers',
    args : [results / 'dotnet_instructions.json', files('dotnet/run'), meson.project_build_root(), '--parts', 'instructions'])
  if fs.is_dir(node_headers)
    benchmark('sqlite_bindings', record, timeout : 900, depends : [exe_trilha, libs_trilha.get_shared_lib(), node_addon], suite : 'peers',
      args : [results / 'sqlite_bindings.json', files('sqlite/run'), meson.project_build_root()])
    benchmark('nestjs', record, timeout : 1800, depends : [bench_hosted, node_addon], suite : 'peers',
      args : [results / 'nestjs.json', files('nestjs/run'), meson.project_build_root(), '--release', 'last'])
  endif
  if fs.is_dir(node_headers) and fs.is_dir('peers' / 'node_modules')
    benchmark('hosted', record, timeout : 900, depends : [bench_hosted, node_addon],
      args : [results / 'hosted.json', files('hosted/run'), meson.project_build_root()])
  endif
endif
# `make bench-large`: millions of rows, or long waits. Each has a results file of its own, which `make bench` leaves alone.
benchmark('sealed', record, timeout : 1800, depends : bench_sealed, suite : 'large',
  args : [results / 'sealed.json', files('against-postgres'), bench_sealed])
benchmark('outbox_large', record, timeout : 1800, depends : bench_outbox, suite : 'large',
  args : [results / 'outbox_large.json', files('against-postgres'), bench_outbox, 'extremes', 'hot', 'first', 'idle', 'tenants', 'snapshot'])
benchmark('console', record, timeout : 1800, depends : exe_trilha, suite : 'large',
  args : [results / 'console.json', files('against-postgres'), '--counting', files('console'), exe_trilha])
benchmark('search', record, timeout : 3600, suite : 'large',
  args : [results / 'search.json', files('against-postgres'), '--counting', files('search-logs'), exe_trilha, bench_search])
benchmark('archive_memory', record, timeout : 1800, depends : bench_archive, suite : 'large',
  args : [results / 'archive_memory.json', bench_archive, '--memory', '--events', '1000000'])
benchmark('partitions', record, timeout : 600, depends : bench_partitions,
  args : [results / 'partitions.json', files('against-postgres'), '--counting', bench_partitions])
# Beside programs of others: `make bench-peers` installs them and runs this suite.
benchmark('peers', record, timeout : 3000, depends : bench_outbox, suite : 'peers',
  args : [results / 'peers.json', files('against-postgres'), files('against-peers'), bench_outbox])
bench_kafka = executable('kafka', 'kafka.c', dependencies : [dep_trilha_static, dep_base, dep_rdkafka])
benchmark('kafka', record, timeout : 1800, depends : [exe_trilha, bench_kafka], suite : 'peers',
  args : [results / 'kafka.json', files('against-kafka'), exe_trilha, bench_kafka])
if fs.is_dir(node_headers)
  benchmark('consumers', record, timeout : 900, suite : 'peers',
    args : [results / 'consumers.json', files('against-postgres'), files('consumers'), node_addon])
endif
benchmark('webhooks', record, timeout : 900, depends : [bench_outbox, bench_curl_posts], suite : 'peers',
  args : [results / 'webhooks.json', files('against-postgres'), files('against-receiver'), bench_outbox, bench_curl_posts])
