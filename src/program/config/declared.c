/* config/declared: reads `destinations` and `consumers`, and checks what the schema cannot express. */
#include "config/declared.h"

#include "base/clock.h"
#include "base/error.h"
#include "config/config_internal.h"

static bool is_listed(const char *const *words, trilha_text word) {
  for (; *words != NULL; words++)
    if (trilha_text_is(word, *words)) return true;
  return false;
}

bool trilha_config_destination_serves(const trilha_config_destination *destination,
                                      const trilha_config_source *source) {
  const char *const *named = trilha_node_words(destination->node, "sources", NULL);
  if (named[0] != NULL) return is_listed(named, source->name);
  for (size_t i = 0; i < source->destination_count; i++)
    if (trilha_text_is(source->destinations[i], destination->name)) return true;
  return source->destination_count == 0;
}

static trilha_status take_transport(trilha_config_destination *d, trilha_error *err) {
  for (size_t i = 0; i < d->node->count; i++) {
    const trilha_config_node *member = &d->node->children[i];
    if (member->text != NULL || member->words != NULL || member == d->rate_limit) continue;
    if (d->transport != NULL)
      return trilha_error_set(err, TRILHA_INVALID, "CONFIG_INVALID", "destination %s has both %s and %s: keep one",
                              d->name, d->transport->name, member->name);
    d->transport = member;
  }
  if (d->transport != NULL) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_INVALID, "CONFIG_INVALID",
                          "destination %s has no transport: add one, such as webhook, exec or log", d->name);
}

/* A name may occur twice only for different sources. */
static trilha_status check_sources(const trilha_config *config, const trilha_config_destination *d, trilha_error *err) {
  for (const char *const *name = trilha_node_words(d->node, "sources", NULL); *name != NULL; name++)
    if (trilha_config_outbox(config, trilha_text_of(*name)) == NULL)
      return trilha_error_set(err, TRILHA_INVALID, "CONFIG_INVALID",
                              "destination %s names the source %s, which is not in `sources`", d->name, *name);
  bool served = false;
  for (size_t i = 0; i < config->source_count; i++) {
    const trilha_config_source *source = &config->sources[i];
    if (!trilha_config_destination_serves(d, source)) continue;
    served = true;
    for (const trilha_config_destination *other = config->destinations; other < d; other++)
      if (strcmp(other->name, d->name) == 0 && trilha_config_destination_serves(other, source))
        return trilha_error_set(err, TRILHA_INVALID, "CONFIG_INVALID",
                                "destination %s is declared twice for the source %s", d->name, source->name.data);
  }
  if (served) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_INVALID, "CONFIG_INVALID",
                          "no source sends to destination %s: add a source, or add the name to a source's destinations",
                          d->name);
}

bool trilha_config_same_receiver(const trilha_config_destination *a, const trilha_config_destination *b) {
  const char *const *word = trilha_node_words(a->transport, "command", NULL);
  const char *const *other = trilha_node_words(b->transport, "command", NULL);
  for (; *word != NULL && *other != NULL && strcmp(*word, *other) == 0; word++) other++;
  const char *url = trilha_node_text(a->transport, "url"), *other_url = trilha_node_text(b->transport, "url");
  return strcmp(a->transport->name, b->transport->name) == 0 && *word == NULL && *other == NULL &&
         (url == NULL || other_url == NULL || strcmp(url, other_url) == 0);
}

static bool share_source(const trilha_config *config, const trilha_config_destination *a,
                         const trilha_config_destination *b) {
  for (const trilha_config_source *s = config->sources; s < config->sources + config->source_count; s++)
    if (trilha_config_destination_serves(a, s) && trilha_config_destination_serves(b, s)) return true;
  return false;
}

static const char *mistake_in_history(const trilha_config *config, const trilha_config_destination *d) {
  int64_t unused = 0;
  if ((d->formerly != NULL || d->from != NULL) && d->type_count == 0)
    return "formerly and from change its routes, so list them in `types`";
  if (d->from != NULL && strcmp(d->from, "start") != 0 && !trilha_timestamp_parse(trilha_text_of(d->from), &unused))
    return "from must be start, or a time with its zone, such as 2026-03-01T00:00:00Z";
  if (d->formerly == NULL) return NULL;
  if (strcmp(d->formerly, d->name) == 0) return "formerly must be its previous name, and not its present one";
  for (size_t i = 0; i < config->destination_count; i++) {
    const trilha_config_destination *other = &config->destinations[i];
    if (other == d || !share_source(config, d, other)) continue;
    if (other->formerly != NULL && strcmp(other->formerly, d->formerly) == 0 && !trilha_config_same_receiver(d, other))
      return "a destination with another receiver has the same formerly: keep the line in one of them";
    if (strcmp(other->name, d->formerly) != 0) continue;
    if (other->type_count == 0) return "formerly names a destination of the file that has no types: remove that entry";
    if (!trilha_config_same_receiver(d, other))
      return "formerly names a destination of the file that has another receiver: give both the same URL or command "
             "in this deployment, or remove the line";
  }
  return NULL;
}

static void take_limits(trilha_config_destination *d) {
  d->max_in_flight = trilha_node_number(d->node, "max_in_flight");
  d->timeout_ms = trilha_node_number(d->node, "timeout_ms");
  d->max_attempts = trilha_node_number(d->node, "max_attempts");
  d->retry_for_ms = trilha_node_number(d->node, "retry_for_ms");
  d->initial_backoff_ms = trilha_node_number(d->node, "initial_backoff_ms");
  d->max_backoff_ms = trilha_node_number(d->node, "max_backoff_ms");
  d->concurrency = trilha_node_number(d->node, "concurrency");
  d->rate_limit = trilha_node_member(d->node, "rate_limit");
}

static trilha_status take_destinations(trilha_config *config, const trilha_config_node *list, trilha_error *err) {
  config->destinations = trilha_arena_array(&config->arena, list->count + 1, sizeof *config->destinations);
  if (config->destinations == NULL) return trilha_error_no_memory(err);
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < list->count; i++) {
    trilha_config_destination *d = &config->destinations[config->destination_count++];
    d->node = &list->children[i];
    d->name = trilha_node_text(d->node, "name");
    d->types = trilha_node_words(d->node, "types", &d->type_count);
    d->formerly = trilha_node_text(d->node, "formerly");
    d->from = trilha_node_text(d->node, "from");
    d->credential = trilha_node_text(d->node, "service");
    take_limits(d);
    status = take_transport(d, err);
    if (status == TRILHA_OK) status = check_sources(config, d, err);
  }
  for (size_t i = 0; status == TRILHA_OK && i < list->count; i++) {
    const char *mistake = mistake_in_history(config, &config->destinations[i]);
    if (mistake != NULL)
      status = trilha_error_set(err, TRILHA_INVALID, "CONFIG_INVALID", "destination %s: %s",
                                config->destinations[i].name, mistake);
  }
  return status;
}

bool trilha_config_is_order_key(const char *key) {
  static const char *const names[] = {"aggregate", "correlacao_id", "tenant_id", "none", NULL};
  for (const char *tilde = strchr(key, '~'); tilde != NULL; tilde = strchr(tilde + 1, '~'))
    if (tilde[1] != '0' && tilde[1] != '1') return false;
  return key[0] == '/' || is_listed(names, trilha_text_of(key));
}

static const char *mistake_of(const trilha_config_consumer *c) {
  if (c->retry_attempts == 0 && (c->retry_delay_ms != 0 || c->retry_max_delay_ms != 0))
    return "a retry delay has no effect alone: set retry_attempts too";
  if (c->concurrency == 0 && (c->window != 0 || c->order_by != NULL))
    return "window and order_by have no effect alone: set concurrency too";
  if (c->concurrency > 1 && c->batch > 1) return "concurrency already shares the cursor's commits: remove batch";
  if (c->window != 0 && c->window < c->concurrency) return "window must be at least concurrency";
  if (c->order_by != NULL && !trilha_config_is_order_key(c->order_by))
    return "order_by must be aggregate, correlacao_id, tenant_id, none, or a JSON Pointer such as /order/id";
  return NULL;
}

static trilha_status take_consumers(trilha_config *config, const trilha_config_node *list, trilha_error *err) {
  config->consumers = trilha_arena_array(&config->arena, list->count + 1, sizeof *config->consumers);
  if (config->consumers == NULL) return trilha_error_no_memory(err);
  for (size_t i = 0; i < list->count; i++) {
    const trilha_config_node *node = &list->children[i];
    trilha_config_consumer *c = &config->consumers[config->consumer_count++];
    *c = (trilha_config_consumer){.colony = trilha_node_text(node, "colony"),
                                  .group = trilha_node_text(node, "group"),
                                  .command = trilha_node_words(node, "command", NULL),
                                  .each = trilha_node_flag(node, "each"),
                                  .name = trilha_node_text(node, "name"),
                                  .require_full = trilha_node_flag(node, "require_full"),
                                  .from_start = trilha_text_is(TRILHA_TEXT("start"), trilha_node_text(node, "from")),
                                  .timeout_ms = trilha_node_number(node, "timeout_ms"),
                                  .lease_ms = trilha_node_number(node, "lease_ms"),
                                  .batch = trilha_node_number(node, "batch"),
                                  .retry_attempts = trilha_node_number(node, "retry_attempts"),
                                  .retry_delay_ms = trilha_node_number(node, "retry_delay_ms"),
                                  .retry_max_delay_ms = trilha_node_number(node, "retry_max_delay_ms"),
                                  .concurrency = trilha_node_number(node, "concurrency"),
                                  .window = trilha_node_number(node, "window"),
                                  .order_by = trilha_node_text(node, "order_by"),
                                  .node = node};
    c->types = trilha_node_words(node, "types", &c->type_count);
    const char *mistake = mistake_of(c);
    if (mistake != NULL)
      return trilha_error_set(err, TRILHA_INVALID, "CONFIG_INVALID", "consumer %s: %s", c->colony, mistake);
  }
  return TRILHA_OK;
}

trilha_status trilha_config_take_declared(trilha_config *config, trilha_error *err) {
  const trilha_config_node *destinations = trilha_config_section(config, "destinations");
  const trilha_config_node *consumers = trilha_config_section(config, "consumers");
  trilha_status status = destinations == NULL ? TRILHA_OK : take_destinations(config, destinations, err);
  return status != TRILHA_OK || consumers == NULL ? status : take_consumers(config, consumers, err);
}

const trilha_config_destination *trilha_config_destinations(const trilha_config *config, size_t *ret_count) {
  *ret_count = config->destination_count;
  return config->destinations;
}

const trilha_config_consumer *trilha_config_consumers(const trilha_config *config, size_t *ret_count) {
  *ret_count = config->consumer_count;
  return config->consumers;
}

const trilha_config_node *trilha_config_source_node(const trilha_config *config, const trilha_config_source *source) {
  if (config->sources_owner != NULL) config = config->sources_owner;
  return &trilha_config_section(config, "sources")->children[source - config->sources];
}

void trilha_config_adopt_sources(trilha_config *config, trilha_config *take_other) {
  config->sources_owner = take_other;
  config->sources = take_other->sources;
  config->source_count = take_other->source_count;
}
