http_rooms = [dep_base, dep_exchange, dep_threads, dep_late, dep_late_microhttpd, dep_late_gnutls]
lib_http = static_library('trilha_http', files('accept.c', 'headers.c', 'late_gnutls.c', 'late_microhttpd.c', 'loop.c', 'server.c', 'tls.c', 'work.c'),
  include_directories : [include_public, include_modules], dependencies : http_rooms)
dep_http = declare_dependency(link_with : lib_http, include_directories : [include_public, include_modules],
  dependencies : http_rooms)
