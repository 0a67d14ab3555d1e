console_rooms = [dep_base, dep_json, dep_config, dep_access, dep_http, dep_fetch, dep_routes, dep_threads]
lib_console = static_library('trilha_console',
  files(
    'console.c',
    'oidc.c',
    'origin.c',
    'pages.c',
    'session.c',
    'shared.c',
  ),
  include_directories : [include_public, include_modules], dependencies : console_rooms)
dep_console = declare_dependency(link_with : lib_console, include_directories : [include_public, include_modules],
  dependencies : console_rooms)
