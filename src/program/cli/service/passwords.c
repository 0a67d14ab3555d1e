/* cli/service/passwords: see passwords.h. */
#include "cli/service/passwords.h"

#include "base/url_pairs.h"
#include "config/node.h"
#include "trilha/password.h"

/* NULL: there is none. */
static const char *password_of(const trilha_url_pairs *pairs) {
  const char *password = "";
  for (trilha_url_pair pair = {0}; trilha_url_next_pair(pairs, &pair);)
    if (trilha_url_is_password(pair.name)) password = pair.value;
  return *password == '\0' ? NULL : password;
}

static bool next_except_password(const trilha_url_pairs *pairs, trilha_url_pair *pair) {
  while (trilha_url_next_pair(pairs, pair))
    if (!trilha_url_is_password(pair->name)) return true;
  return false;
}

static bool equal_except_password(const trilha_url_pairs *a, const trilha_url_pairs *b) {
  trilha_url_pair of_a = {0}, of_b = {0};
  while (next_except_password(a, &of_a))
    if (!next_except_password(b, &of_b) || strcmp(of_a.name, of_b.name) != 0 || strcmp(of_a.value, of_b.value) != 0)
      return false;
  return !next_except_password(b, &of_b) && a->dialect == b->dialect;
}

bool trilha_only_password_differs(trilha_text before, trilha_text after) {
  trilha_url_pairs a = {0}, b = {0};
  const bool only = trilha_url_split(before, &a, NULL) == TRILHA_OK && trilha_url_split(after, &b, NULL) == TRILHA_OK &&
                    password_of(&b) != NULL && equal_except_password(&a, &b);
  trilha_url_pairs_done(&a);
  trilha_url_pairs_done(&b);
  return only;
}

/* False: out of memory. */
static bool apply(const char *url, bool with_password) {
  if (url == NULL) return true;
  trilha_url_pairs pairs = {0};
  trilha_status status = trilha_url_split(trilha_text_of(url), &pairs, NULL);
  if (status == TRILHA_OK && (password_of(&pairs) != NULL) == with_password)
    status = trilha_password_set(url, password_of(&pairs), NULL);
  trilha_url_pairs_done(&pairs);
  return status != TRILHA_NO_MEMORY;
}

static bool apply_all(const trilha_config *config, bool with_password) {
  static const trilha_setting logs[] = {TRILHA_SETTING_ERASURE_LEDGER, TRILHA_SETTING_KEY_DATABASE,
                                        TRILHA_SETTING_STORE};
  size_t count = 0;
  const trilha_config_source *sources = trilha_config_outboxes(config, &count);
  bool applied = apply(trilha_node_text(trilha_config_section(config, "archive"), "store"), with_password);
  for (size_t i = 0; applied && i < count; i++) applied = apply(sources[i].store.data, with_password);
  for (size_t i = 0; applied && i < sizeof logs / sizeof logs[0]; i++)
    if (trilha_config_origin(config, logs[i]) == TRILHA_ORIGIN_FILE) /* a flag or variable cannot have changed */
      applied = apply(trilha_config_text(config, logs[i]).data, with_password);
  return applied;
}

/* Strings without a password go first: they forget that of an earlier reload, but not one that this file gives. */
trilha_status trilha_apply_passwords(const trilha_config *config, trilha_error *err) {
  return apply_all(config, false) && apply_all(config, true) ? TRILHA_OK : trilha_error_no_memory(err);
}
