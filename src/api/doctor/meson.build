doctor_fixes = custom_target('doctor_fixes', output : ['doctor_fixes.c', 'doctor_fixes.h'],
  input : files('../../../sql/postgres/queries/fixes.sql'),
  command : [tool_embed_sql, 'queries', 'fix', '@OUTPUT0@', '@OUTPUT1@', '@INPUT@'])

doctor_rooms = [dep_base, dep_json, dep_redaction, dep_view]
lib_doctor = static_library('trilha_doctor',
  files(
    'archive.c', 'attachments.c',
    'consumers.c',
    'connections.c',
    'database.c',
    'dead_letters.c',
    'delayed.c',
    'doctor.c',
    'finding.c',
    'growth.c',
    'instances.c',
    'kafka.c', 'kafka_consumers.c', 'kafka_sending.c',
    'keys.c',
    'lanes.c',
    'losses.c',
    'outbox.c',
    'partitions.c',
    'picture.c',
    'progress.c',
    'reports.c',
    'schema.c',
    'subjects.c',
    'tenants.c',
    'view.c',
  ), doctor_fixes,
  include_directories : [include_public, include_modules], dependencies : doctor_rooms)
dep_doctor = declare_dependency(link_with : lib_doctor, include_directories : [include_public, include_modules],
  dependencies : doctor_rooms)
