/* config/declared: the destinations and consumers that the file declares.
 *
 * Everything lives as long as the configuration. A list is empty unless its section was loaded. */
#ifndef TRILHA_CONFIG_DECLARED_H
#define TRILHA_CONFIG_DECLARED_H

#include "config/node.h"

typedef struct trilha_config_destination {
  const char *name;
  const char *const *types; /* patterns of its routes; none: the file does not manage its routes */
  size_t type_count;
  const char *formerly;     /* its previous name; may be NULL */
  const char *from;         /* "start" or a time, from which it gets stored messages; may be NULL */
  const char *credential;   /* for service grants; may be NULL */
  bool inherits_credential; /* a subcommand took it from the file, and may have another login than the service */
  int64_t max_in_flight;    /* 0: no limit */
  int64_t timeout_ms, max_attempts, retry_for_ms, initial_backoff_ms, max_backoff_ms, concurrency; /* 0: not set */
  const trilha_config_node *rate_limit;                                                            /* may be NULL */
  const trilha_config_node *transport; /* the entry's one object; its name is the kind, such as "webhook" */
  const trilha_config_node *node;      /* the whole entry */
} trilha_config_destination;

typedef struct trilha_config_consumer {
  const char *colony, *group, *name; /* the group and the handler's name may be NULL */
  const char *const *types;
  size_t type_count;
  const char *const *command; /* ended by NULL */
  bool each, from_start, require_full;
  int64_t from_sequence; /* only a flag gives one; 0: not set */
  int64_t timeout_ms, lease_ms, batch;
  int64_t retry_attempts, retry_delay_ms, retry_max_delay_ms; /* 0: not set */
  int64_t concurrency, window;                                /* 0: not set */
  const char *order_by;                                       /* may be NULL */
  const trilha_config_node *node;                             /* the whole entry */
} trilha_config_consumer;

/* Whether a consumer's order_by may have this value. */
bool trilha_config_is_order_key(const char *key);

const trilha_config_destination *trilha_config_destinations(const trilha_config *config, size_t *ret_count);
/* Whether the destination receives messages from this source. */
bool trilha_config_destination_serves(const trilha_config_destination *destination, const trilha_config_source *source);
/* Whether both have the same kind of transport, and the same URL or command. */
bool trilha_config_same_receiver(const trilha_config_destination *a, const trilha_config_destination *b);
const trilha_config_consumer *trilha_config_consumers(const trilha_config *config, size_t *ret_count);
/* The source's entry in the file. */
const trilha_config_node *trilha_config_source_node(const trilha_config *config, const trilha_config_source *source);
/* Gives a configuration that has no sources those of another. Call it before other threads read `config`. */
void trilha_config_adopt_sources(trilha_config *config, trilha_config *take_other);

#endif
