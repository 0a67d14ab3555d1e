kafka_member = executable('kafka_member', 'member.c', dependencies : [dep_trilha_static, dep_pq, dep_sqlite, dep_threads])
# One test, so that all cases share one broker; it runs their groups in parallel.
# It runs alone: Linux divides the processors among sessions, so beside other tests all groups would share one test's part.
# librdkafka starts C11 threads, which ThreadSanitizer cannot follow.
test('kafka', find_program('python3'), args : [files('test_kafka.py'), exe_trilha, kafka_member, kafka_conformance, node_addon],
  env : node_env, protocol : 'tap', suite : ['kafka'], timeout : 900, priority : 2, is_parallel : false)
foreach subject : ['first_start', 'identity', 'outages']
  test('kafka-' + subject.replace('_', '-'), find_program('python3'), args : [files('test_' + subject + '.py'), exe_trilha],
    protocol : 'tap', suite : ['kafka'], timeout : 600, priority : 1)
endforeach
test('consumer-feeds', find_program('python3'), args : [files('feeds.py'), exe_trilha, kafka_member],
  protocol : 'tap', suite : ['consumer'], timeout : 300)
test('consumer-retrying', find_program('python3'), args : [files('retrying.py'), exe_trilha, kafka_member],
  protocol : 'tap', suite : ['consumer'], timeout : 300)
test('consumer-concurrent-programs', find_program('python3'), args : [files('concurrency.py'), exe_trilha, kafka_member],
  protocol : 'tap', suite : ['consumer'], timeout : 300)
