/* relay/limits: derives each destination's rules from the relay's options and its handlers' own settings.
 *
 * A time limit belongs to a handler, and a destination's lease follows the longest. The other settings belong to a
 * name, so its handlers must agree on them. The claim enforces concurrency and rate.
 *
 * During a rename, a name's handlers also run at a former destination. If no other name of this build lives there, it
 * takes their settings, and both destinations count towards one concurrency and one rate. Otherwise it has the settings
 * of its own name, or else the outbox's, because one name's limit must not delay another name's messages. */
#include "relay/limits.h"

#include <stddef.h>
#include <stdio.h>

#include "base/error.h"
#include "json/json.h"
#include "relay/relay_internal.h"
#include "store/operator.h"

enum { TURNS_PER_PERIOD = 16 }; /* a tenant takes at most this part of a shared rate before the next has its turn */

static const struct {
  const char *member, *words;
  size_t offset;
  int64_t max;
} SETTINGS[] = {
    {"timeout_ms", "time limit in ms", offsetof(trilha_limits, timeout_ms), INT32_MAX},
    {"attempts_max", "maximum of attempts", offsetof(trilha_limits, attempts_max), TRILHA_LIMIT_COUNT_MAX},
    {"retry_ms", "retry time in ms", offsetof(trilha_limits, retry_ms), TRILHA_LIMIT_MS_MAX},
    {"backoff_ms", "initial backoff in ms", offsetof(trilha_limits, backoff_ms), TRILHA_LIMIT_MS_MAX},
    {"backoff_max_ms", "maximum backoff in ms", offsetof(trilha_limits, backoff_max_ms), TRILHA_LIMIT_MS_MAX},
    {"concurrency", "concurrency", offsetof(trilha_limits, concurrency), INT32_MAX},
    {"rate", "rate limit", offsetof(trilha_limits, rate), TRILHA_LIMIT_COUNT_MAX},
    {"period_ms", "rate limit's period in ms", offsetof(trilha_limits, period_ms), TRILHA_LIMIT_MS_MAX}};
enum { SETTING_COUNT = sizeof SETTINGS / sizeof SETTINGS[0], FIRST_OF_NAME = 1 };

static int64_t value_of(const trilha_limits *limits, size_t setting) {
  int64_t value = 0;
  memcpy(&value, (const char *)limits + SETTINGS[setting].offset, sizeof value);
  return value;
}

static void set_value(trilha_limits *limits, size_t setting, int64_t value) {
  memcpy((char *)limits + SETTINGS[setting].offset, &value, sizeof value);
}

static int64_t or_else(int64_t own, int64_t inherited) {
  return own != 0 ? own : inherited;
}

/* --- checking ----------------------------------------------------------------------------------------------------- */

typedef struct title {
  char text[200];
} title;

static title title_of(const trilha_limited_handler *h) {
  title t;
  const int size = snprintf(t.text, sizeof t.text, "handler '%.*s'", (int)h->name.size, h->name.data);
  if (h->place.size > 0 && (size_t)size < sizeof t.text)
    (void)snprintf(t.text + size, sizeof t.text - (size_t)size, " (%.*s)", (int)h->place.size, h->place.data);
  return t;
}

static trilha_status check_values(const trilha_limited_handler *h, trilha_error *err) {
  const trilha_limits *l = &h->limits;
  for (size_t i = 0; i < SETTING_COUNT; i++)
    if (value_of(l, i) < 0 || value_of(l, i) > SETTINGS[i].max)
      return trilha_error_set(err, TRILHA_USAGE, "HANDLER_LIMITS",
                              "%s has an invalid %s: give a whole number from 1 to %lld, or leave it out",
                              title_of(h).text, SETTINGS[i].words, (long long)SETTINGS[i].max);
  if ((l->rate == 0) != (l->period_ms == 0) || (l->per_tenant && l->rate == 0))
    return trilha_error_set(err, TRILHA_USAGE, "HANDLER_LIMITS",
                            "%s has an incomplete rate limit: give both its maximum and its period", title_of(h).text);
  return TRILHA_OK;
}

static trilha_status check_agreement(const trilha_limited_handler *a, const trilha_limited_handler *b,
                                     trilha_error *err) {
  const char *differing = NULL;
  if (a->limits.rate != 0 && b->limits.rate != 0 && a->limits.per_tenant != b->limits.per_tenant)
    differing = "rate limit's scope";
  for (size_t i = FIRST_OF_NAME; i < SETTING_COUNT; i++) {
    const int64_t x = value_of(&a->limits, i), y = value_of(&b->limits, i);
    if (x != 0 && y != 0 && x != y) differing = SETTINGS[i].words;
  }
  if (differing != NULL)
    return trilha_error_set(err, TRILHA_USAGE, "HANDLER_LIMITS",
                            "%s and %s differ in their %s, which belongs to their name: give it once, or use two names",
                            title_of(a).text, title_of(b).text, differing);
  if (a->limits.attempts_max != 0 && b->limits.retry_ms != 0)
    return trilha_error_set(err, TRILHA_USAGE, "HANDLER_LIMITS",
                            "%s has a maximum of attempts, and its name also has a retry time: keep one",
                            title_of(a).text);
  return TRILHA_OK;
}

static trilha_status check_handlers(const trilha_relay_limits *all, trilha_error *err) {
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < all->count; i++) status = check_values(&all->handlers[i], err);
  for (size_t i = 0; status == TRILHA_OK && i < all->count * all->count; i++) {
    const trilha_limited_handler *a = &all->handlers[i / all->count], *b = &all->handlers[i % all->count];
    if (trilha_text_equal(a->name, b->name)) status = check_agreement(a, b, err);
  }
  return status;
}

static trilha_status check_retention(const trilha_relay_limits *all, const trilha_relay_rules *rules,
                                     const trilha_limited_handler *h, trilha_error *err) {
  const trilha_policy *p = &rules->policy;
  const int64_t retries_ms = p->attempts_max != 0 ? p->attempts_max * p->backoff_max_ms
                                                  : or_else(p->retry_ms, TRILHA_POLICY_RETRY_MS) + p->backoff_max_ms;
  if (all->inbox_retention_ms <= 0 || all->inbox_retention_ms >= retries_ms + all->restore_window_ms) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_USAGE, "WINDOW_INVALID",
                          "%s retries for up to %lld ms, which the inbox retention (%lld ms) must cover together with "
                          "the restore window (%lld ms): keep the inbox for longer, or retry less",
                          title_of(h).text, (long long)retries_ms, (long long)all->inbox_retention_ms,
                          (long long)all->restore_window_ms);
}

/* --- deriving ----------------------------------------------------------------------------------------------------- */

static bool runs_at(const trilha_limited_handler *h, trilha_text destination) {
  for (size_t i = 0; i < h->runs_at_count; i++)
    if (trilha_text_equal(h->runs_at[i], destination)) return true;
  return trilha_text_equal(h->name, destination);
}

/* A handler of the name whose settings the destination takes. It may be one without settings, which no code declares.
 */
static trilha_limited_handler owner_of(const trilha_relay_limits *all, trilha_text destination) {
  const trilha_limited_handler *moved = NULL;
  bool is_shared = false;
  for (const trilha_limited_handler *h = all->handlers; h < all->handlers + all->count; h++) {
    if (trilha_text_equal(h->name, destination)) return *h;
    if (!runs_at(h, destination)) continue;
    if (moved == NULL) moved = h;
    is_shared |= !trilha_text_equal(h->name, moved->name);
  }
  return moved != NULL && !is_shared ? *moved : (trilha_limited_handler){.name = destination};
}

static trilha_limits limits_of(const trilha_relay_limits *all, trilha_text name) {
  trilha_limits merged = {0};
  for (const trilha_limited_handler *h = all->handlers; h < all->handlers + all->count; h++) {
    if (!trilha_text_equal(h->name, name)) continue;
    for (size_t i = FIRST_OF_NAME; i < SETTING_COUNT; i++)
      set_value(&merged, i, or_else(value_of(&h->limits, i), value_of(&merged, i)));
    merged.per_tenant |= h->limits.per_tenant;
  }
  return merged;
}

static int64_t max_in_flight_of(const trilha_relay *relay, trilha_text destination) {
  for (size_t i = 0; i < relay->options.transport_count; i++)
    if (trilha_text_equal(relay->transports[i].destination, destination)) return relay->transports[i].max_in_flight;
  return 0;
}

static trilha_status set_lease(const trilha_relay *relay, const trilha_relay_limits *all, trilha_text destination,
                               trilha_relay_rules *rules, trilha_error *err) {
  const trilha_relay_options *o = &relay->options;
  const trilha_limited_handler *slowest = NULL;
  for (const trilha_limited_handler *h = all->handlers; h < all->handlers + all->count; h++) {
    const int64_t timeout_ms = or_else(h->limits.timeout_ms, o->timeout_ms);
    if (!runs_at(h, destination) || (slowest != NULL && timeout_ms <= rules->timeout_ms)) continue;
    rules->timeout_ms = timeout_ms;
    slowest = h;
  }
  if (rules->timeout_ms != o->timeout_ms) rules->own.timeout_ms = rules->timeout_ms;
  if (!all->keeps_lease) rules->lease_ms += rules->timeout_ms - o->timeout_ms;
  if (slowest == NULL || rules->lease_ms > rules->timeout_ms + o->margin_ms) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_USAGE, "WINDOW_INVALID",
                          "the lease (%lld ms) must exceed the send timeout (%lld ms) of %s plus the margin (%u ms): "
                          "leave the lease unset, so that it follows each name's time limit",
                          (long long)rules->lease_ms, (long long)rules->timeout_ms, title_of(slowest).text,
                          o->margin_ms);
}

static trilha_status set_retries(const trilha_relay_limits *all, const trilha_limited_handler *h,
                                 trilha_relay_rules *rules, trilha_error *err) {
  const trilha_limits *own = &rules->own;
  trilha_policy *p = &rules->policy;
  if (own->attempts_max + own->retry_ms + own->backoff_ms + own->backoff_max_ms == 0) return TRILHA_OK;
  *p = (trilha_policy){or_else(own->backoff_ms, p->backoff_ms), or_else(own->backoff_max_ms, p->backoff_max_ms),
                       own->retry_ms != 0 ? 0 : or_else(own->attempts_max, p->attempts_max), own->retry_ms};
  rules->crashes_max = or_else(own->attempts_max, rules->crashes_max);
  rules->keeps_backoff = true;
  if (p->backoff_max_ms >= p->backoff_ms) return check_retention(all, rules, h, err);
  return trilha_error_set(err, TRILHA_USAGE, "WINDOW_INVALID",
                          "the maximum backoff (%lld ms) of %s is below its initial backoff (%lld ms): set both",
                          (long long)p->backoff_max_ms, title_of(h).text, (long long)p->backoff_ms);
}

/* A transport's max_in_flight is its name's concurrency, and also caps each other destination of its handlers. */
static trilha_status set_concurrency(const trilha_relay *relay, const trilha_relay_limits *all, trilha_text destination,
                                     const trilha_limited_handler *owner, trilha_relay_rules *rules,
                                     trilha_error *err) {
  const int64_t of_transport = max_in_flight_of(relay, owner->name);
  if (of_transport != 0 && rules->own.concurrency != 0 && rules->own.concurrency != of_transport)
    return trilha_error_set(err, TRILHA_USAGE, "HANDLER_LIMITS",
                            "%s has a concurrency of %lld, and also a maximum of %lld in flight: keep the concurrency",
                            title_of(owner).text, (long long)rules->own.concurrency, (long long)of_transport);
  rules->max_in_flight = rules->own.concurrency = or_else(rules->own.concurrency, of_transport);
  for (const trilha_limited_handler *h = all->handlers; h < all->handlers + all->count; h++) {
    const int64_t cap = runs_at(h, destination) ? max_in_flight_of(relay, h->name) : 0;
    if (cap != 0 && (rules->max_in_flight == 0 || cap < rules->max_in_flight)) rules->max_in_flight = cap;
  }
  return TRILHA_OK;
}

static bool has_own(const trilha_relay_rules *rules) {
  for (size_t i = 0; i < SETTING_COUNT; i++)
    if (value_of(&rules->own, i) != 0) return true;
  return false;
}

/* As sql/postgres/routines/outbox/limits.sql describes it. */
static trilha_status describe(const trilha_relay *relay, trilha_relay_rules *rules, trilha_error *err) {
  trilha_buffer *out = &rules->json;
  size_t sharers = 0;
  trilha_buffer_add_string(out, "{\"destinations\":");
  for (size_t i = 0; i < relay->options.transport_count; i++) {
    if (relay->rules[i].first_of_name != rules->first_of_name) continue;
    trilha_buffer_add_char(out, sharers++ == 0 ? '[' : ',');
    trilha_json_write_string(out, relay->transports[i].destination);
  }
  trilha_buffer_add_char(out, ']');
  for (size_t i = 0; i < SETTING_COUNT; i++)
    if (value_of(&rules->own, i) != 0)
      trilha_buffer_add_format(out, ",\"%s\":%lld", SETTINGS[i].member, (long long)value_of(&rules->own, i));
  if (rules->own.rate != 0)
    trilha_buffer_add_format(out, ",\"per_tenant\":%s", rules->own.per_tenant ? "true" : "false");
  trilha_buffer_add_char(out, '}');
  rules->claim = (trilha_claim_limits){.spans_leases = sharers > 1 && rules->own.concurrency != 0,
                                       .has_rate = rules->own.rate != 0,
                                       .per_tenant = rules->own.per_tenant};
  if (rules->claim.spans_leases || rules->claim.has_rate) rules->claim.json = trilha_buffer_text(out);
  return trilha_buffer_check(out, err);
}

static trilha_status derive(trilha_relay *relay, const trilha_relay_limits *all, size_t at, trilha_error *err) {
  const trilha_text destination = relay->transports[at].destination;
  const trilha_limited_handler owner = owner_of(all, destination);
  trilha_relay_rules *rules = &relay->rules[at];
  for (size_t i = at; i-- > 0;)
    if (trilha_text_equal(owner_of(all, relay->transports[i].destination).name, owner.name)) rules->first_of_name = i;
  rules->own = limits_of(all, owner.name);
  trilha_status status = set_lease(relay, all, destination, rules, err);
  if (status == TRILHA_OK) status = set_retries(all, &owner, rules, err);
  return status == TRILHA_OK ? set_concurrency(relay, all, destination, &owner, rules, err) : status;
}

void trilha_relay_inherit_rules(trilha_relay *relay) {
  for (size_t i = 0; i < relay->options.transport_count; i++)
    relay->rules[i] = (trilha_relay_rules){.timeout_ms = relay->options.timeout_ms,
                                           .lease_ms = relay->options.lease_ms,
                                           .policy = relay->policy,
                                           .crashes_max = relay->options.attempts_max,
                                           .keeps_backoff = relay->policy.attempts_max != 0,
                                           .max_in_flight = relay->transports[i].max_in_flight,
                                           .first_of_name = i,
                                           .own.concurrency = relay->transports[i].max_in_flight};
}

trilha_status trilha_relay_set_limits(trilha_relay *relay, const trilha_relay_limits *limits, trilha_error *err) {
  const size_t count = relay->options.transport_count;
  trilha_status status = check_handlers(limits, err);
  for (size_t i = 0; status == TRILHA_OK && limits->count > 0 && i < count; i++) status = derive(relay, limits, i, err);
  for (size_t i = 0; status == TRILHA_OK && i < count; i++)
    if (has_own(&relay->rules[i])) status = describe(relay, &relay->rules[i], err);
  return status;
}

static trilha_status never_send(void *user, const trilha_envelope *envelope, trilha_error *err) {
  return trilha_error_set(err, TRILHA_INTERNAL, "NEVER_SENT", "a relay that is only checked sends nothing");
}

trilha_transport trilha_relay_unused_transport(trilha_text destination, unsigned max_in_flight) {
  return (trilha_transport){destination, never_send, .guarantee = TRILHA_GUARANTEE_DURABLE,
                            .max_in_flight = max_in_flight};
}

trilha_status trilha_relay_check_limits(const trilha_relay_options *options, const trilha_relay_limits *limits,
                                        trilha_error *err) {
  trilha_relay *relay = NULL;
  trilha_status status = trilha_relay_new(options, &relay, err);
  if (status == TRILHA_OK) status = trilha_relay_set_limits(relay, limits, err);
  trilha_relay_free(relay);
  return status;
}

/* --- running ------------------------------------------------------------------------------------------------------ */

trilha_relay_longest trilha_relay_longest_of(const trilha_relay *relay) {
  trilha_relay_longest longest = {.crashes_max = relay->options.attempts_max};
  for (const trilha_relay_rules *r = relay->rules; r < relay->rules + relay->options.transport_count; r++) {
    if (r->timeout_ms > longest.timeout_ms) longest.timeout_ms = r->timeout_ms;
    if (r->lease_ms > longest.lease_ms) longest.lease_ms = r->lease_ms;
    if (r->crashes_max > longest.crashes_max) longest.crashes_max = r->crashes_max;
  }
  return longest;
}

bool trilha_relay_store_limits(const trilha_relay *relay, trilha_outbox_store *store) {
  TRILHA_BUFFER_SCOPED all = {0};
  for (size_t i = 0; i < relay->options.transport_count; i++) {
    if (relay->rules[i].json.size == 0) continue;
    trilha_buffer_add_char(&all, all.size == 0 ? '{' : ',');
    trilha_json_write_string(&all, relay->transports[i].destination);
    trilha_buffer_add_char(&all, ':');
    trilha_buffer_add_text(&all, trilha_buffer_text(&relay->rules[i].json));
  }
  if (all.size == 0) return all.failed == TRILHA_OK;
  trilha_buffer_add_char(&all, '}');
  const trilha_sql_worker_set_limits_params params = {.worker = trilha_text_of(relay->owner),
                                                      .limits = trilha_buffer_text(&all)};
  return all.failed == TRILHA_OK &&
         trilha_statement_on_outbox(store, trilha_sql_worker_set_limits(&params), NULL) == TRILHA_OK;
}

void trilha_relay_divide_rate(const trilha_relay_round *round, trilha_claim *claim) {
  const trilha_limits *own = &round->rules->own;
  if (own->rate == 0 || own->per_tenant) return;
  const int64_t most = (own->rate + TURNS_PER_PERIOD - 1) / TURNS_PER_PERIOD;
  if (claim->share == 0 || claim->share > most) claim->share = most;
  for (size_t i = 0; i < claim->share_count; i++)
    if (round->shares[i].lanes > most) round->shares[i].lanes = most;
}

size_t trilha_relay_queue_room(const trilha_relay_round *round) {
  const trilha_limits *own = &round->rules->own;
  if (own->rate == 0 || own->per_tenant) return SIZE_MAX;
  int64_t room = own->rate - (int64_t)round->waiting.count;
  for (const trilha_sending *l = round->calls; l != NULL; l = l->older_call) room -= l->queued;
  return room > 0 ? (size_t)room : 0;
}

/* A lane that waits for a move or a handler is leased again and again, and would use up a small rate. If the statement
 * fails, the rate is only lower. */
void trilha_relay_refund_rate(const trilha_sending *lane) {
  const trilha_relay_round *round = lane->round;
  const bool was_called = lane->begun_ns != 0 && (!lane->unhandled || lane->refused);
  if (!round->rules->claim.has_rate || was_called) return;
  const trilha_sql_rate_refund_params params = {
      .destination = round->transport->destination,
      .tenant = round->rules->claim.per_tenant ? lane->lease->tenant_id : TRILHA_TEXT(""),
      .claimed_us = lane->claimed_us};
  (void)!trilha_statement_on_outbox(round->worker->store, trilha_sql_rate_refund(&params), NULL);
}

/* A claim that has visited every tenant begins again at the first, and one that the limit has cut short begins after
 * the tenant that got too little. Under a limit, either would favour the same tenants in every period. */
trilha_text trilha_relay_next_tenant_after(const trilha_relay_round *round, const trilha_relay_group *group,
                                           trilha_text after) {
  if (!trilha_relay_is_limited(round) || group->count == 0) return after;
  const trilha_lane_lease *first = group->leases, *last = first + group->count - 1;
  size_t of_first = 0, of_last = 0;
  for (const trilha_lane_lease *l = first; l <= last; l++) {
    of_first += trilha_text_equal(l->tenant_id, first->tenant_id);
    of_last += trilha_text_equal(l->tenant_id, last->tenant_id);
  }
  if (after.size > 0 && !trilha_text_equal(after, last->tenant_id)) return after;
  return of_last < of_first ? (last - of_last)->tenant_id : last->tenant_id;
}

bool trilha_relay_goes_first(const trilha_relay_round *other, const trilha_relay_round *round) {
  return round->rules->claim.json.data != NULL && other->rules->first_of_name == round->rules->first_of_name &&
         other->served_ns < round->served_ns && other->route_pause_ms == 0 &&
         trilha_claim_schedule_due_ns(&round->schedule, round->gate.any_throttled) <= trilha_clock_monotonic_ns();
}
