# Exhaustive walks of the outbox protocol: README.md. No code of ours runs here, so no sanitizer has anything to see.
foreach suffix, part : parts[4]
  test('model_outbox' + suffix, python, args : files('test_outbox.py'), protocol : 'tap', suite : ['model', 'processes'], timeout : 300, env : part)
endforeach
