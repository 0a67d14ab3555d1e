story_modules = [dep_base, dep_store, dep_outbox, dep_view]
lib_story = static_library('trilha_story', files('aggregate_name.c', 'events.c', 'ids.c', 'messages.c', 'scan.c', 'spares.c', 'start.c', 'story.c', 'tree.c', 'view.c'),
  include_directories : [include_public, include_modules], dependencies : story_modules)
dep_story = declare_dependency(link_with : lib_story, include_directories : [include_public, include_modules], dependencies : [dep_base, dep_view])
