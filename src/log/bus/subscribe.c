/* bus/subscribe: who listens. Specification 000, section 4.2; ruling R11. */
#include <stdlib.h>

#include "base/error.h"
#include "bus/live_internal.h"

trilha_status trilha_bus_check_name(trilha_text text, const char *name, size_t max, trilha_error *err) {
  if (text.data == NULL || text.size == 0 || !trilha_utf8_valid(text.data, text.size) ||
      trilha_text_find(text, '\0') != NULL || trilha_utf8_length(text.data, text.size) > max)
    return trilha_error_set(err, TRILHA_INVALID, "FIELD_LENGTH", "%s must have 1 to %zu characters of UTF-8", name,
                            max);
  return TRILHA_OK;
}

/* --- topics and audiences: mutex held ------------------------------------------------------------------------------
 */

/* By the ends of the name, which nobody chooses to make it slow: looked up for every event. */
static trilha_topic **chain_of(trilha_live *live, trilha_text tipo) {
  uint64_t first = 0, last = 0;
  size_t size = tipo.size < sizeof first ? tipo.size : sizeof first;
  if (size == sizeof first) {
    memcpy(&first, tipo.data, sizeof first);
    memcpy(&last, tipo.data + tipo.size - sizeof last, sizeof last);
  } else {
    memcpy(&first, tipo.data, size);
  }
  return &live->chains[((first ^ (last << 1)) + tipo.size) * UINT64_C(0x9E3779B97F4A7C15) >> (64 - TRILHA_TOPIC_BITS)];
}

trilha_topic *trilha_topic_find(trilha_live *live, trilha_text tipo) {
  trilha_topic *topic = *chain_of(live, tipo);
  while (topic != NULL && (topic->tipo_size != tipo.size || memcmp(topic->tipo, tipo.data, tipo.size) != 0))
    topic = topic->next_in_chain;
  return topic;
}

static trilha_audience *audience_of(const trilha_topic *topic, trilha_text colonia) {
  trilha_audience *audience = topic->audiences;
  while (audience != NULL && !trilha_text_is(colonia, audience->mailbox->colonia)) audience = audience->next;
  return audience;
}

trilha_audience *trilha_audience_find(trilha_live *live, trilha_text tipo, trilha_text colonia) {
  const trilha_topic *topic = trilha_topic_find(live, tipo);
  trilha_audience *audience = topic == NULL ? NULL : audience_of(topic, colonia);
  return audience == NULL || audience->listening == 0 ? NULL : audience;
}

static trilha_topic *topic_make(trilha_live *live, trilha_text tipo) {
  trilha_topic *topic = trilha_topic_find(live, tipo), **chain = chain_of(live, tipo), **end = &live->topics;
  if (topic != NULL) return topic;
  topic = calloc(1, sizeof *topic + tipo.size + 1);
  if (topic == NULL) return NULL;
  memcpy(topic->tipo, tipo.data, tipo.size);
  topic->tipo_size = tipo.size;
  topic->next_in_chain = *chain;
  *chain = topic;
  while (*end != NULL) end = &(*end)->next;
  *end = topic;
  return topic;
}

static trilha_audience *audience_make(trilha_topic *topic, trilha_mailbox *mailbox) {
  trilha_audience *audience = audience_of(topic, trilha_text_of(mailbox->colonia)), **end = &topic->audiences;
  if (audience != NULL) return audience;
  audience = calloc(1, sizeof *audience);
  if (audience == NULL) return NULL;
  audience->topic = topic;
  audience->mailbox = mailbox;
  while (*end != NULL) end = &(*end)->next;
  *end = audience;
  return audience;
}

static void topic_free(trilha_live *live, trilha_topic *topic) {
  trilha_topic **at = &live->topics, **in_chain = chain_of(live, trilha_text_of(topic->tipo));
  while (*at != topic) at = &(*at)->next;
  *at = topic->next;
  while (*in_chain != topic) in_chain = &(*in_chain)->next_in_chain;
  *in_chain = topic->next_in_chain;
  free(topic);
}

/* Nobody walks there. */
static void take_out_gone(trilha_audience *audience) {
  _Atomic(trilha_listener *) *at = &audience->first;
  trilha_listener *last = NULL;
  for (trilha_listener *l = atomic_load(at), *next; l != NULL; l = next) {
    next = atomic_load(&l->next);
    if (atomic_load(&l->gone)) {
      atomic_store(at, next);
      free(l);
    } else {
      last = l;
      at = &l->next;
    }
  }
  audience->last = last;
  audience->gone = 0;
}

void trilha_audience_tidy(trilha_live *live, trilha_audience *audience) {
  trilha_topic *topic = audience->topic;
  if (audience->walkers != 0) return;
  if (audience->gone != 0) take_out_gone(audience);
  if (audience->listening != 0 || audience->waiting != 0) return;
  trilha_audience **at = &topic->audiences;
  while (*at != audience) at = &(*at)->next;
  *at = audience->next;
  free(audience);
  if (topic->audiences == NULL) topic_free(live, topic);
}

void trilha_topics_free(trilha_live *live) {
  for (trilha_topic *topic = live->topics, *next_topic; topic != NULL; topic = next_topic) {
    next_topic = topic->next;
    for (trilha_audience *a = topic->audiences, *next; a != NULL; a = next) {
      next = a->next;
      for (trilha_listener *l = atomic_load(&a->first); l != NULL; l = atomic_load(&l->next))
        atomic_store(&l->gone, true);
      take_out_gone(a);
      free(a);
    }
    free(topic);
  }
}

/* --- subscribing ----------------------------------------------------------------------------------------------- */

static trilha_listener *listener_new(const trilha_subscription *s, trilha_error *err) {
  trilha_text nome = s->handler_nome.data == NULL ? TRILHA_TEXT("anônimo") : s->handler_nome;
  trilha_listener *l = calloc(1, sizeof *l + nome.size + 1);
  if (l == NULL) {
    trilha_error_no_memory(err);
    return NULL;
  }
  memcpy(l->nome, nome.data, nome.size);
  l->nome_size = nome.size;
  l->handler = s->handler;
  l->user = s->user;
  return l;
}

/* A turn that walks there may meet it, and passes it over: the event is older. Mutex held. */
static bool add(trilha_live *live, const trilha_subscription *s, trilha_listener *l, size_t *ret_of_type) {
  trilha_mailbox *mailbox = trilha_mailbox_make(live, s->colonia);
  trilha_topic *topic = mailbox == NULL ? NULL : topic_make(live, s->tipo);
  trilha_audience *audience = topic == NULL ? NULL : audience_make(topic, mailbox);
  if (audience == NULL) {
    if (topic != NULL && topic->audiences == NULL) topic_free(live, topic);
    return false;
  }
  l->id = ++live->last_id;
  atomic_store(audience->last == NULL ? &audience->first : &audience->last->next, l);
  audience->last = l;
  audience->listening++;
  *ret_of_type = ++topic->listening;
  return true;
}

void trilha_bus_warn_of_many(const trilha_bus *bus, trilha_text tipo, size_t count) {
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "tipo", tipo);
  trilha_fields_i64(&fields, "listeners", (int64_t)count);
  trilha_emit(&bus->diagnostics, TRILHA_WARNING, "subscription.many_listeners",
              "a type has more than 30 subscriptions: check for a subscription leak", &fields);
}

trilha_status trilha_bus_subscribe(trilha_bus *bus, const trilha_subscription *s, int64_t *ret_id, trilha_error *err) {
  trilha_retry_policy retry;
  trilha_status status = trilha_retry_policy_of(s, &retry, err);
  if (status == TRILHA_OK) status = trilha_bus_check_name(s->tipo, "tipo", TRILHA_TIPO_CHARS_MAX, err);
  if (status == TRILHA_OK) status = trilha_bus_check_name(s->colonia, "colonia", TRILHA_COLONIA_CHARS_MAX, err);
  if (status == TRILHA_OK && s->handler_nome.data != NULL)
    status = trilha_bus_check_name(s->handler_nome, "handler_nome", TRILHA_HANDLER_NOME_CHARS_MAX, err);
  if (status == TRILHA_OK && s->handler == NULL)
    status = trilha_error_set(err, TRILHA_USAGE, "ARGUMENT_MISSING", "the handler must not be NULL");
  if (status == TRILHA_OK && trilha_bus_defers(bus, (trilha_text){0}, s->colonia))
    status = trilha_bus_refuse_mixed(err);
  if (status != TRILHA_OK) return status;
  trilha_listener *l = listener_new(s, err);
  if (l == NULL) return TRILHA_NO_MEMORY;
  l->retry = retry;
  pthread_mutex_lock(&bus->live->mutex);
  size_t count = 0;
  bool ok = add(bus->live, s, l, &count);
  int64_t id = l->id;
  pthread_mutex_unlock(&bus->live->mutex);
  if (!ok) {
    free(l);
    return trilha_error_no_memory(err);
  }
  if (count > TRILHA_LISTENERS_WARN) trilha_bus_warn_of_many(bus, s->tipo, count);
  if (ret_id != NULL) *ret_id = id;
  return TRILHA_OK;
}

/* --- unsubscribing --------------------------------------------------------------------------------------------- */

/* Whether this thread runs a handler: it waits for no other, which could be unsubscribing this one. */
static bool runs_a_handler(const trilha_live *live) {
  for (const struct trilha_delivery *d = live->running; d != NULL; d = d->next)
    if (pthread_equal(d->thread, pthread_self())) return true;
  return false;
}

static bool is_called(const trilha_live *live, int64_t id) {
  for (const struct trilha_delivery *d = live->running; d != NULL; d = d->next)
    if (atomic_load(&d->calling) == id) return true;
  return false;
}

static trilha_listener *find(const trilha_live *live, int64_t id, trilha_audience **ret_audience) {
  for (const trilha_topic *topic = live->topics; topic != NULL; topic = topic->next)
    for (trilha_audience *a = topic->audiences; a != NULL; a = a->next)
      for (trilha_listener *l = atomic_load(&a->first); l != NULL; l = atomic_load(&l->next))
        if (l->id == id && !atomic_load(&l->gone)) {
          *ret_audience = a;
          return l;
        }
  return NULL;
}

trilha_status trilha_bus_unsubscribe(trilha_bus *bus, int64_t id, trilha_error *err) {
  trilha_live *live = bus->live;
  trilha_audience *audience = NULL;
  pthread_mutex_lock(&live->mutex);
  trilha_listener *l = find(live, id, &audience);
  if (l != NULL) {
    atomic_store(&l->gone, true); /* before anybody's call is looked at: see pass_on() */
    audience->gone++;
    audience->listening--;
    audience->topic->listening--;
    trilha_audience_tidy(live, audience);
    if (!runs_a_handler(live))
      while (is_called(live, id)) trilha_live_wait(live);
  }
  pthread_mutex_unlock(&live->mutex);
  if (l != NULL) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_NOT_FOUND, "SUBSCRIPTION_NOT_FOUND", "there is no subscription with this id");
}

/* --- who listens ----------------------------------------------------------------------------------------------- */

bool trilha_bus_listens(trilha_bus *bus, trilha_text tipo, trilha_text colonia) {
  pthread_mutex_lock(&bus->live->mutex);
  bool listens = trilha_audience_find(bus->live, tipo, colonia) != NULL;
  pthread_mutex_unlock(&bus->live->mutex);
  return listens || trilha_bus_defers(bus, tipo, colonia);
}

trilha_status trilha_bus_listened_types(trilha_bus *bus, trilha_text colonia, trilha_arena *arena,
                                        trilha_text **ret_types, size_t *ret_count, trilha_error *err) {
  if (trilha_bus_defers(bus, (trilha_text){0}, colonia))
    return bus->deferred->listened_types(bus->deferred_user, colonia, arena, ret_types, ret_count, err);
  trilha_live *live = bus->live;
  size_t count = 0, most = 0;
  pthread_mutex_lock(&live->mutex);
  for (const trilha_topic *topic = live->topics; topic != NULL; topic = topic->next) most++;
  trilha_text *types = trilha_arena_array(arena, most, sizeof *types);
  bool ok = types != NULL;
  for (const trilha_topic *topic = live->topics; topic != NULL && ok; topic = topic->next) {
    const trilha_audience *audience = audience_of(topic, colonia);
    if (audience == NULL || audience->listening == 0) continue;
    const char *tipo = trilha_arena_copy(arena, trilha_text_of(topic->tipo));
    ok = tipo != NULL;
    if (ok) types[count++] = (trilha_text){tipo, topic->tipo_size};
  }
  pthread_mutex_unlock(&live->mutex);
  if (!ok) return trilha_error_no_memory(err);
  *ret_types = types;
  *ret_count = count;
  return TRILHA_OK;
}

trilha_running trilha_bus_sample_running(trilha_bus *bus, trilha_text colonia, int64_t *ret_failures) {
  if (trilha_bus_defers(bus, (trilha_text){0}, colonia))
    return bus->deferred->sample_running(bus->deferred_user, colonia, ret_failures);
  trilha_running running = {0};
  const int64_t now_ns = trilha_clock_monotonic_ns();
  pthread_mutex_lock(&bus->live->mutex);
  for (struct trilha_delivery *d = bus->live->running; d != NULL; d = d->next) { /* the outermost comes last */
    if (d->sequence_number == 0 || !trilha_text_equal(d->colonia, colonia)) continue;
    if (d->sampled_ns == 0) d->sampled_ns = now_ns;
    running = (trilha_running){d->sequence_number, (now_ns - d->sampled_ns) / 1000000};
  }
  const trilha_mailbox *m = trilha_mailbox_find(bus->live, colonia);
  *ret_failures = m == NULL ? 0 : m->failures;
  pthread_mutex_unlock(&bus->live->mutex);
  return running;
}
