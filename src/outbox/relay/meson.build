relay_rooms = [dep_base, dep_json, dep_store, dep_threads]
lib_relay = static_library('trilha_relay',
  files(
    'answers.c',
    'batch.c',
    'breaker.c',
    'claim.c',
    'floors.c',
    'grant.c',
    'in_flight.c',
    'outage.c',
    'presence.c',
    'promote.c',
    'relay.c',
    'send.c',
    'senders.c',
    'sending.c',
    'settle.c',
    'window.c',
    'work.c',
  ),
  include_directories : [include_public, include_modules], dependencies : relay_rooms)
dep_relay = declare_dependency(link_with : lib_relay, include_directories : [include_public, include_modules],
  dependencies : relay_rooms)
