foreach store : stores_of_tests
  foreach name, file : {'seal-' : 'test_sealed.py', 'seal-subjects-' : 'test_subjects.py', 'seal-copies-' : 'test_key_copies.py',
      'seal-time-' : 'test_erasure_time.py', 'seal-places-' : 'test_places.py', 'seal-canaries-' : 'test_canaries.py'}
    # The canaries search the server's whole WAL.
    foreach suffix, part : parts[name == 'seal-time-' ? 2 : 1]
      test(name + store + suffix, python, args : [files(file), exe_trilha], protocol : 'tap', suite : 'seal', depends : exe_trilha,
        env : part + ['TRILHA_TEST_STORE=' + store] + (store == 'postgresql' and name == 'seal-canaries-' ? own_server : []), timeout : 600)
    endforeach
  endforeach
endforeach
