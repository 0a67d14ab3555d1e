consumer_rooms = [dep_base, dep_store, dep_eventlog, dep_deadletter, dep_bus, dep_json, dep_cloudevent, dep_kafka]
lib_consumer = static_library('trilha_consumer', files('call.c', 'chores.c', 'chosen.c', 'consumer.c', 'crash.c', 'cursors.c', 'deliver.c', 'pause.c', 'reprocess.c', 'retirement.c', 'retry.c', 'rewind.c', 'limit.c', 'run.c', 'service.c', 'dead_letter_watch.c') +
  files('concurrency.c', 'inherited.c', 'lease_name.c', 'pager.c', 'pool.c', 'progress.c', 'schedule.c', 'takeover.c', 'window.c') +
  files('kafka/assign.c', 'kafka/attach.c', 'kafka/dispatch.c', 'kafka/failures.c', 'kafka/forward.c', 'kafka/forward_holds.c', 'kafka/lag.c', 'kafka/log_reader.c', 'kafka/mapping.c', 'kafka/member.c', 'kafka/read.c') +
  files('kafka/entries.c', 'kafka/forward_queues.c', 'kafka/jobs.c', 'kafka/move.c', 'kafka/pending.c', 'kafka/survey.c', 'kafka/window.c') +
  files('kafka/carry.c', 'kafka/compacted.c', 'kafka/from_log.c', 'kafka/handover.c', 'kafka/history.c', 'kafka/to_log.c', 'kafka/unread.c') +
  files('kafka/anchors.c', 'kafka/first_start.c', 'kafka/position.c', 'kafka/probe.c', 'kafka/repeats.c', 'kafka/seed.c', 'kafka/standby.c'),
  include_directories : [include_public, include_modules], dependencies : consumer_rooms)
dep_consumer = declare_dependency(link_with : lib_consumer, include_directories : [include_public, include_modules],
  dependencies : consumer_rooms)
