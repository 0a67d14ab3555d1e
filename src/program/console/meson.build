console_assets = custom_target('console_assets', output : ['console_assets.c', 'console_assets.h'], input : console_files,
  command : [tool_embed_file, 'trilha_console', '@OUTPUT0@', '@OUTPUT1@', '--root', console_root, '@INPUT@'])

console_rooms = [dep_base, dep_json, dep_config, dep_access, dep_http, dep_fetch, dep_threads]
lib_console = static_library('trilha_console',
  files(
    'console.c',
    'oidc.c',
    'origin.c',
    'pages.c',
    'session.c',
    'shared.c',
  ), console_assets,
  include_directories : [include_public, include_modules], dependencies : console_rooms)
dep_console = declare_dependency(link_with : lib_console, include_directories : [include_public, include_modules],
  dependencies : console_rooms)
