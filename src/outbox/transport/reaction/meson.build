transport_reaction_rooms = [dep_base, dep_store, dep_relay, dep_threads]
lib_transport_reaction = static_library('trilha_transport_reaction',
  files(
    'call.c',
    'envelopes.c',
    'reaction.c',
    'timed_transport.c',
  ),
  include_directories : [include_public, include_modules], dependencies : transport_reaction_rooms)
dep_transport_reaction = declare_dependency(link_with : lib_transport_reaction, include_directories : [include_public, include_modules],
  dependencies : transport_reaction_rooms)
