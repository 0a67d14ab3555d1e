# test_hazards.py builds these, and runs them under Wine.
executable('hazards', 'hazards.c', dependencies : dep_base, build_by_default : false)
executable('host', 'host.c', include_directories : include_public, link_with : lib_core, build_by_default : false)
