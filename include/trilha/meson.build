install_headers('archive.h', 'async.h', 'audit.h', 'backup.h', 'breaker.h', 'delivery.h', 'delivery.hpp', 'diagnostics.h', 'error.h', 'errors.h', 'ids.h', 'inspect.h', 'kafka.h', 'outbox.h', 'partition.h', 'postgres.h', 'reaction.h', 'registry.h', 'relay.h', 'restore.h', 'sqlite.h', 'text.h',
  'setup.h', 'subject.h', 'timeout.h', 'transport.h', 'trilha.h', 'unit_of_work.h', 'version.h', 'webhook.h', subdir : 'trilha')
install_headers('browse.h', 'instances.h', 'outbox_browse.h', 'logins.h', 'password.h', 'pause.h', subdir : 'trilha')
install_headers('cause.h', 'copy.h', 'delayed.h', 'purge.h', 'repair.h', 'resend.h', 'retry.h', 'search.h', 'subject_data.h', subdir : 'trilha')
