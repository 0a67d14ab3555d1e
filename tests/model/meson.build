# Exhaustive walks of the outbox protocol: README.md. No code of ours runs here, so no sanitizer has anything to see.
test('model_outbox', python, args : files('test_outbox.py'), protocol : 'tap', suite : ['model', 'processes'], timeout : 300, priority : 2)
