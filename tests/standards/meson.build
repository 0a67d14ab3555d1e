# The program against other people's implementations: identity providers' tokens, OpenTelemetry, webhooks, proxies, containers.
foreach name : ['tokens', 'otel', 'webhooks', 'proxy', 'openapi', 'containers', 'pem_files']
  test('standards_' + name, python, args : [files('test_' + name + '.py'), exe_trilha], protocol : 'tap', timeout : 600,
    suite : name in ['containers', 'openapi'] ? ['standards', 'plain'] : 'standards')
endforeach
