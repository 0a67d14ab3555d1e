view_rooms = [dep_base, dep_json]
lib_view = static_library('trilha_view',
  files(
    'archive.c',
    'breaker.c',
    'delayed.c',
    'kafka.c',
    'log.c', 'types.c',
    'object.c',
    'operator.c',
    'outbox.c',
    'partition.c',
    'quota_holders.c',
    'repair.c',
    'resend.c',
    'restore.c',
    'search.c',
    'subject.c',
    'subject_result.c',
  ),
  include_directories : [include_public, include_modules], dependencies : view_rooms)
dep_view = declare_dependency(link_with : lib_view, include_directories : [include_public, include_modules],
  dependencies : view_rooms)
