archive_rooms = [dep_base, dep_input, dep_json, dep_store, dep_parquet, dep_fetch, dep_threads]
lib_archive = static_library('trilha_archive',
  files('attachments.c', 'browse.c', 'catalogue.c', 'credentials.c', 'filter.c', 'folder.c', 'move.c', 'objects.c', 'query.c', 'reader.c', 'reads.c', 'restore.c', 's3.c', 's3_errors.c', 'scan.c', 'verify.c'),
  files('adopt.c', 'location.c', 'marker.c', 'place.c', 'recover.c', 's3_list.c'),
  files('expire.c', 'expired.c', 'fingerprint.c', 'repeats.c'),
  include_directories : [include_public, include_modules], dependencies : archive_rooms)
dep_archive = declare_dependency(link_with : lib_archive, include_directories : [include_public, include_modules],
  dependencies : archive_rooms)
