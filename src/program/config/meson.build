config_schema = custom_target('config_schema', output : ['config_schema.c', 'config_schema.h'],
  input : files('../../../docs/trilha.schema.json'),
  command : [tool_embed_file, 'trilha_config_schema', '@OUTPUT0@', '@OUTPUT1@', '@INPUT@'])
config_rooms = [dep_base, dep_json, dep_schema, dep_yaml]
lib_config = static_library('trilha_config', files('config.c', 'declared.c', 'kafka.c', 'node.c', 'settings.c', 'sources.c', 'variables.c'), config_schema,
  c_args : hot_arguments, include_directories : [include_public, include_modules], dependencies : config_rooms)
dep_config = declare_dependency(link_with : lib_config, include_directories : [include_public, include_modules],
  dependencies : config_rooms)
