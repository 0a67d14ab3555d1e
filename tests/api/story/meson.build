foreach store : ['sqlite', 'postgresql']
  test('story-' + store, python, args : [files('test_story.py'), exe_trilha], protocol : 'tap', depends : exe_trilha,
    suite : store == 'postgresql' ? ['serve'] : ['serve', 'plain'], env : ['TRILHA_TEST_STORE=' + store], timeout : 300)
endforeach
