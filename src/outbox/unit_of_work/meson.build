unit_of_work_rooms = [dep_base, dep_store]
lib_unit_of_work = static_library('trilha_unit_of_work', files('collector.c', 'leave.c', 'unit_of_work.c'),
  include_directories : [include_public, include_modules], dependencies : unit_of_work_rooms)
dep_unit_of_work = declare_dependency(link_with : lib_unit_of_work, include_directories : [include_public, include_modules],
  dependencies : unit_of_work_rooms)
