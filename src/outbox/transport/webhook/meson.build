transport_webhook_rooms = [dep_base, dep_access, dep_relay, dep_transport_wire, dep_fetch, dep_threads]
lib_transport_webhook = static_library('trilha_transport_webhook',
  files(
    'drive.c',
    'guard.c',
    'proxy.c',
    'request.c',
    'settings.c',
    'webhook.c',
  ),
  include_directories : [include_public, include_modules], dependencies : transport_webhook_rooms)
dep_transport_webhook = declare_dependency(link_with : lib_transport_webhook, include_directories : [include_public, include_modules],
  dependencies : transport_webhook_rooms)
