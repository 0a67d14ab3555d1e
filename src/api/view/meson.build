words_tables = custom_target('words_tables', output : 'words_tables.c', command : [tool_embed_words, '@OUTPUT@', '@INPUT@'],
  input : files('../../../console/src/core/words.js', '../../../console/src/core/texts.js'))

view_rooms = [dep_base, dep_json]
lib_view = static_library('trilha_view',
  files(
    'archive.c',
    'breaker.c',
    'cause.c',
    'delayed.c',
    'kafka.c',
    'limits.c',
    'log.c', 'types.c',
    'metrics.c',
    'object.c',
    'operator.c',
    'outbox.c',
    'partition.c',
    'prometheus.c',
    'purge.c',
    'quota_holders.c',
    'repair.c',
    'resend.c',
    'restore.c',
    'search.c',
    'subject.c',
    'subject_result.c',
    'words.c',
  ), words_tables,
  include_directories : [include_public, include_modules], dependencies : view_rooms)
dep_view = declare_dependency(link_with : lib_view, include_directories : [include_public, include_modules],
  dependencies : view_rooms)
