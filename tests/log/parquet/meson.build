test('parquet', executable('test_parquet', 'test_parquet.c', dependencies : [dep_parquet, dep_cmocka]), protocol : 'tap', suite : 'parquet',
  env : ['CMOCKA_MESSAGE_OUTPUT=TAP'], timeout : 300)
