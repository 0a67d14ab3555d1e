demo_types = custom_target('demo_types', output : ['demo_types.c', 'demo_types.h'],
  input : files('../../examples/types/demanda.recebida-1.0.0.json', '../../examples/types/demanda.recebida-1.1.0.json',
                '../../examples/types/demanda.normalizada-1.0.0.json', '../../examples/types/demanda.categorizada-1.0.0.json'),
  command : [tool_embed_file, 'trilha_demo_type', '@OUTPUT0@', '@OUTPUT1@', '@INPUT@'])

lib_cli = static_library('trilha_cli',
  files('arguments.c', 'audit.c', 'completion.c', 'config.c', 'consume.c', 'delivery_options.c', 'demo.c', 'demo_data.c', 'demo_delivery.c', 'demo_scan.c', 'dev.c', 'dlq.c',
        'dlq_reprocess.c', 'errors.c', 'errors_verbs.c', 'events.c', 'exec.c', 'guarantees.c', 'help.c', 'init.c', 'interrupt.c',
        'json_output.c', 'inbox.c', 'keyring.c', 'lines.c', 'notify.c', 'options.c', 'outbox.c', 'outbox_ask.c', 'outbox_moving.c', 'outbox_operate.c', 'outbox_options.c', 'outcome.c', 'output.c', 'progress.c', 'publish.c', 'purge.c',
        'publish_stream.c', 'reasons.c', 'relays.c', 'registry.c', 'registry_files.c', 'replay.c', 'request.c', 'run.c', 'say.c',
        'schema_files.c', 'schema_validate.c', 'serve.c', 'service.c', 'show.c', 'source.c', 'sources.c', 'stop.c', 'store.c', 'suggest.c', 'table.c', 'token.c', 'verbs.c', 'version.c', 'worker.c', 'worker_list.c', 'worker_webhook.c'), demo_types,
  include_directories : [include_public, include_rooms], dependencies : [dep_base, dep_json, dep_schema, dep_config, dep_access, dep_sources, dep_serve, dep_transport_exec, dep_utf8proc])
dep_cli = declare_dependency(link_with : lib_cli, include_directories : [include_public, include_rooms], dependencies : [dep_base])
