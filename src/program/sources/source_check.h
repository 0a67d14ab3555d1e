/* sources/source_check: whether a registered source is as it must be, for the API and the program alike. Room: sources.
 * Corridor header. */
#ifndef TRILHA_SOURCES_SOURCE_CHECK_H
#define TRILHA_SOURCES_SOURCE_CHECK_H

#include "config/config.h"
#include "trilha/purge.h"
#include "trilha/relay.h"

/* The source's windows as the relay and the purge take them; where it is stays untouched. */
void trilha_source_relay(const trilha_config_source *source, trilha_relay_options *options);
void trilha_source_purge(const trilha_config_source *source, trilha_purge_options *retention);
/* USAGE (WINDOW_INVALID) with the numbers, unless those of the relay fit together. */
trilha_status trilha_source_check_delivery(const trilha_config_source *source, trilha_error *error) TRILHA_MUST_USE;
/* USAGE (WINDOW_INVALID) with the numbers, unless those of the purge fit together. */
trilha_status trilha_source_check_retention(const trilha_config_source *source, trilha_error *error) TRILHA_MUST_USE;

/* text: what is wrong and what mends it; "": nothing is. Borrowed for the call. */
typedef void (*trilha_source_finding)(void *user, const char *check, trilha_text text);

typedef struct trilha_source_check {
  const trilha_config_source *source;
  trilha_source_finding tell;
  void *user;
  unsigned lock_timeout_ms; /* 0: the default of an outbox */
  bool may_name_places;     /* else an error of the store is told by its code alone */
} trilha_source_check;

/* On a connection of its own; changes nothing. A check that an earlier one makes pointless is left out. */
void trilha_source_check_run(const trilha_source_check *check);

#endif
