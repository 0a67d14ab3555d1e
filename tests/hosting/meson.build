# PostgreSQL as it is hosted. Roles belong to the whole server, so each program starts its own, of the version that it is given.
foreach name, versions : {'rights' : ['default', '18'], 'replication' : ['default', '18'], 'tools' : ['default']}
  foreach version : versions
    foreach suffix, part : parts[name == 'rights' ? 2 : 1]
      test('postgres_' + name + (version == 'default' ? '' : '_' + version) + suffix, python,
        args : [files('test_' + name + '.py'), exe_trilha, version], protocol : 'tap', timeout : 600,
        suite : version == 'default' and name != 'replication' ? 'hosting' : ['hosting', 'plain'], env : part)
    endforeach
  endforeach
endforeach
