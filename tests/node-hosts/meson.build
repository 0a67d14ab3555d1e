# Read after bindings/node/meson.build, which defines the addon. They bring their own Node, so they are not in the suite `node`.
if get_option('tests')
  foreach hosts : ['oldest', 'newest']
    # The ambient libraries come last, since one patches TypeORM.
    foreach topic, names : {'clients' : 'clients,effects', 'results' : 'results', 'joining' : 'joining', 'application' : 'application,monitoring,ambient'} + (
        hosts == 'newest' ? {'joining' : 'joining,newest', 'typed' : 'typed', 'results' : 'results,mikro-orm'} : {'joining' : 'joining,jest'})
      test('node-hosts-@0@-@1@'.format(hosts, topic), find_program('run'), args : [hosts, names, node_addon], protocol : 'tap',
        suite : ['processes', 'plain'], timeout : 600)
    endforeach
  endforeach
endif
