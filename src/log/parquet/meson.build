parquet_rooms = [dep_base, dep_store, dep_late, dep_late_zstd]
lib_parquet = static_library('trilha_parquet', files('batch.c', 'columns.c', 'late_zstd.c', 'read.c', 'summary.c', 'thrift.c', 'write.c'),
  c_args : hot_arguments, include_directories : [include_public, include_modules], dependencies : parquet_rooms)
dep_parquet = declare_dependency(link_with : lib_parquet, include_directories : [include_public, include_modules],
  dependencies : parquet_rooms)
