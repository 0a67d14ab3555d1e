# private/ is not installed.
install_headers(
  'archive.h', 'async.h', 'audit.h', 'backfill.h', 'backup.h', 'breaker.h', 'browse.h', 'cause.h', 'copy.h',
  'delayed.h', 'delivery.h', 'delivery.hpp', 'diagnostics.h', 'error.h', 'errors.h', 'ids.h', 'inspect.h', 'instances.h', 'kafka.h', 'limits.h',
  'logins.h', 'outbox.h', 'outbox_browse.h', 'partition.h', 'password.h', 'pause.h', 'postgres.h', 'purge.h',
  'reaction.h', 'registry.h', 'relay.h', 'repair.h', 'resend.h', 'restore.h', 'retry.h', 'search.h', 'setup.h',
  'sqlite.h', 'subject.h', 'subject_data.h', 'text.h', 'timeout.h', 'transport.h', 'trilha.h', 'unit_of_work.h',
  'version.h', 'wait.h', 'webhook.h',
  subdir : 'trilha')
