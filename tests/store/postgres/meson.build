# A PostgreSQL server is needed: TRILHA_TEST_POSTGRES_URL's, or each program starts its own; where there is none they are skipped.
postgres_test_fixture = static_library('postgres_test_fixture', 'postgres_fixture.c', 'relay.c',
  dependencies : [dep_store_postgres, dep_pq, dep_cmocka])
foreach name : ['url', 'migrate', 'append', 'order', 'passwords', 'plans', 'pooler', 'sharing', 'wait']
  test('store-postgres-' + name,
    executable('test_store_postgres_' + name, 'test_' + name + '.c', link_with : postgres_test_fixture,
      dependencies : [dep_store_postgres, dep_pq, dep_postgres_queries, dep_cmocka]),
    protocol : 'tap', suite : ['store', 'threads'] + (name == 'plans' ? ['gcc'] : []), timeout : 180,
    env : ['CMOCKA_MESSAGE_OUTPUT=TAP', 'TRILHA_SOURCE_ROOT=' + meson.project_source_root()]
      + (name in ['migrate', 'append', 'plans'] ? own_server : []))
endforeach
test('store-postgres-growth', executable('test_store_postgres_growth', 'test_growth.c', dependencies : [dep_store_postgres, dep_cmocka]),
  protocol : 'tap', suite : 'store', env : ['CMOCKA_MESSAGE_OUTPUT=TAP'])
