kafka_member = executable('kafka_member', 'member.c', dependencies : [dep_trilha_static, dep_pq, dep_sqlite, dep_threads])
# Each program starts a broker of its own. librdkafka starts C11 threads, which ThreadSanitizer cannot follow.
foreach group, count : {'sending' : 1, 'refusals' : 1, 'receiving' : 1, 'positions' : 1, 'feeds' : 1, 'concurrency' : 1, 'operating' : 1, 'acting' : 1,
    'deploys' : 3, 'progress' : 2, 'stalls' : 1, 'tokens' : 1}
  foreach suffix, part : parts[count]
    test('kafka-' + group + suffix, python, args : [files('test_kafka.py'), exe_trilha, kafka_member, kafka_conformance, node_addon],
      env : node_env + part + ['TRILHA_TEST_GROUP=' + group], protocol : 'tap', suite : ['kafka'], timeout : 900)
  endforeach
endforeach
foreach subject, count : {'first_start' : 1, 'identity' : 2, 'outages' : 2}
  foreach suffix, part : parts[count]
    test('kafka-' + subject.replace('_', '-') + suffix, python, args : [files('test_' + subject + '.py'), exe_trilha],
      env : part, protocol : 'tap', suite : ['kafka'], timeout : 600)
  endforeach
endforeach
test('consumer-feeds', find_program('python3'), args : [files('feeds.py'), exe_trilha, kafka_member],
  protocol : 'tap', suite : ['consumer'], timeout : 300)
test('consumer-retrying', find_program('python3'), args : [files('retrying.py'), exe_trilha, kafka_member],
  protocol : 'tap', suite : ['consumer'], timeout : 300)
test('consumer-concurrent-programs', find_program('python3'), args : [files('concurrency.py'), exe_trilha, kafka_member],
  protocol : 'tap', suite : ['consumer'], timeout : 300)
