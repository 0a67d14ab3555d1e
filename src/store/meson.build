statement_files = []
foreach name : ['archive', 'archive_boundary', 'backfill', 'causes', 'copy', 'declarations', 'delayed', 'expiry', 'growth', 'history', 'instances', 'kafka_handover', 'kafka_operator', 'operator',
    'partition', 'person', 'progress', 'purge', 'registry_applied', 'repair', 'resend', 'schedules', 'story', 'subjects', 'takeover', 'transition', 'window']
  statement_files += files('../../sql/postgres/queries/' + name + '.sql')
endforeach
statements = custom_target('statements', output : ['statements.c', 'statements.h'], input : statement_files,
  depend_files : files('../../tools/sql_statements/c_code.py', '../../tools/sql_statements/declarations.py'),
  command : [python, '-B', files('../../tools/statements'), '@OUTPUT0@', '@OUTPUT1@', '@INPUT@'])

# Ports, and the one rule that both adapters share: the domain cannot reach an adapter from here.
lib_store = static_library('trilha_store', files('backfill.c', 'breaker.c', 'colony.c', 'fields.c', 'guarantee.c', 'history.c', 'migrations.c', 'operator.c', 'outbox.c', 'watcher.c'), statements,
  include_directories : [include_public, include_modules],
  dependencies : [dep_base])
dep_store = declare_dependency(link_with : lib_store, sources : statements[1], include_directories : [include_public, include_modules],
  dependencies : [dep_base])
