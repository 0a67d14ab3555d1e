/* outbox: generated histories of one destination's classes. */
#include "outbox/declaring.h"

enum { FEATURES = 5, RELEASES_MAX = 8, DEPLOYMENTS = 12, HISTORIES = 12 };

/* A class is a letter, and 0 stands for none. Each array has a feature's value. */
typedef struct release {
  char class[FEATURES], line[FEATURES], fingerprint;
  bool is_retired[FEATURES];
} release;

typedef struct history {
  world *w;
  uint64_t random;
  release releases[RELEASES_MAX];
  size_t count, features, names;
  char lineages[FEATURES][16]; /* in the running build */
  trilha_buffer steps;
} history;

static size_t draw(history *h, size_t choices) {
  h->random = h->random * 6364136223846793005U + 1442695040888963407U;
  return (size_t)(h->random >> 33) % choices;
}

/* Adds, retires, deletes or renames a handler. A rename may reuse the name of any earlier class. */
static void change(history *h, const release *base, release *next, bool may_reuse) {
  const size_t feature = draw(h, h->features);
  if (draw(h, 3) == 0 && h->features < FEATURES) {
    next->class[h->features] = (char)('a' + h->features);
    h->features++;
  } else if (base->class[feature] == 0 || next->class[feature] != base->class[feature]) {
    return;
  } else if (feature == 0 || draw(h, 2) == 0) {
    const char used = h->releases[draw(h, h->count)].class[draw(h, h->features)];
    const bool reuses = may_reuse && used != 0 && memchr(base->class, used, FEATURES) == NULL;
    next->class[feature] = (char)(reuses ? (size_t)used : 'A' + h->names++);
  } else if (base->is_retired[feature]) {
    next->class[feature] = 0;
  } else {
    next->is_retired[feature] = true;
  }
}

/* Replaces the running build, unless the start is refused. */
static bool deploy(history *h, const release *r) {
  trilha_declared items[FEATURES];
  trilha_declaration declaration = {.items = items};
  trilha_buffer_add_format(&h->steps, "\n%c:", r->fingerprint);
  for (size_t f = 0; f < FEATURES; f++) {
    if (r->class[f] == 0) continue;
    trilha_declared *item = &items[declaration.count++];
    *item = (trilha_declared)ITEM(LISTENER, "a", "", INBOX("shop"), .fingerprint = {&r->fingerprint, 1});
    item->place = (trilha_text){&r->class[f], 1};
    if (r->line[f] != 0) item->former_place = (trilha_text){&r->line[f], 1};
    if (r->is_retired[f]) item->role = TRILHA_ROLE_RETIRED;
    trilha_buffer_add_format(&h->steps, " %d=%c%s%.1s%s", (int)f, r->class[f], r -> line[f] != 0 ? " was " : "",
                             &r->line[f], r->is_retired[f] ? " retired" : "");
  }
  trilha_declared_result result;
  trilha_error error = {0};
  if (trilha_outbox_declare(h->w->outbox, &declaration, &h->w->arena, &result, &error) != TRILHA_OK) {
    assert_string_equal(error.code, "HANDLER_AMBIGUOUS");
    trilha_buffer_add_string(&h->steps, " (refused)");
    return false;
  }
  stop(h->w, "replica");
  beat(h->w, "replica", &result, false);
  const char *rest = result.build.data;
  for (size_t f = 0; f < FEATURES; f++) {
    char lineage[16] = "";
    if (r->class[f] != 0) {
      rest = strstr(rest, "\"lineage\":\"") + strlen("\"lineage\":\"");
      snprintf(lineage, sizeof lineage, "%.*s", (int)strcspn(rest, "\""), rest);
      trilha_buffer_add_format(&h->steps, " [%s]", lineage);
    }
    if (lineage[0] != 0 && h->lineages[f][0] != 0 && strcmp(lineage, h->lineages[f]) != 0)
      fail_msg("handler %d became another:%s", (int)f, trilha_buffer_text(&h->steps).data);
    memcpy(h->lineages[f], lineage, sizeof lineage);
  }
  return true;
}

/* Its authors write the lines only after a refusal, and give the release up after a second one. */
static void deploy_new_release(history *h) {
  const release *base = &h->releases[h->count - 1];
  release *next = &h->releases[h->count];
  *next = *base;
  next->fingerprint++;
  memset(next->line, 0, FEATURES);
  for (size_t changes = 1 + draw(h, 2); changes > 0; changes--) change(h, base, next, changes == 1);
  h->count++;
  if (deploy(h, next)) return;
  for (size_t f = 0; f < FEATURES; f++)
    if (base->class[f] != next->class[f]) next->line[f] = base->class[f];
  h->count -= !deploy(h, next);
}

static void a_handler_keeps_its_lineage_through_generated_releases_and_rollbacks(void **state) {
  world w = begin(state);
  for (uint64_t seed = 1; seed <= HISTORIES; seed++) {
    history h = {.w = &w, .random = seed, .releases = {{.class = "ab", .fingerprint = '1'}}, .count = 1, .features = 2};
    trilha_producer_run(&w.p, "DELETE FROM {p}outbox_known_handler");
    assert_true(deploy(&h, h.releases));
    for (int i = 0; i < DEPLOYMENTS; i++)
      if (h.count < RELEASES_MAX && draw(&h, 3) > 0)
        deploy_new_release(&h);
      else if (!deploy(&h, &h.releases[draw(&h, h.count)]))
        fail_msg("a rollback was refused:%s", trilha_buffer_text(&h.steps).data);
    trilha_buffer_done(&h.steps);
  }
  end(&w);
}

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      TEST(a_handler_keeps_its_lineage_through_generated_releases_and_rollbacks),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
