/* cli/service/passwords: see passwords.h. */
#include "cli/service/passwords.h"

#include "base/diagnostics.h"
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
static bool apply(const char *url, const char *name, bool with_password, const trilha_diagnostics *sink) {
  if (url == NULL) return true;
  trilha_url_pairs pairs = {0};
  trilha_status status = trilha_url_split(trilha_text_of(url), &pairs, NULL);
  if (status == TRILHA_OK && (password_of(&pairs) != NULL) == with_password)
    status = trilha_password_try(url, password_of(&pairs), NULL);
  trilha_fields fields = {0};
  trilha_fields_string(&fields, "database", name);
  if (status == TRILHA_DENIED)
    trilha_emit(
        sink, TRILHA_WARNING, "serve.password_refused",
        "the server refuses the new password: connections fall back to the previous one, but a restart will not",
        &fields);
  trilha_url_pairs_done(&pairs);
  return status != TRILHA_NO_MEMORY;
}

static bool apply_all(const trilha_config *config, bool with_password, const trilha_diagnostics *sink) {
  static const trilha_setting logs[] = {TRILHA_SETTING_ERASURE_LEDGER, TRILHA_SETTING_KEY_DATABASE,
                                        TRILHA_SETTING_STORE};
  size_t count = 0;
  const trilha_config_source *sources = trilha_config_outboxes(config, &count);
  bool applied =
      apply(trilha_node_text(trilha_config_section(config, "archive"), "store"), "archive.store", with_password, sink);
  for (size_t i = 0; applied && i < count; i++)
    applied = apply(sources[i].store.data, sources[i].name.data, with_password, sink);
  for (size_t i = 0; applied && i < sizeof logs / sizeof logs[0]; i++)
    if (trilha_config_origin(config, logs[i]) == TRILHA_ORIGIN_FILE) /* a flag or variable cannot have changed */
      applied = apply(trilha_config_text(config, logs[i]).data, trilha_setting_name(logs[i]), with_password, sink);
  return applied;
}

/* Strings without a password go first: they forget that of an earlier reload, but not one that this file gives. */
trilha_status trilha_apply_passwords(const trilha_config *config, const trilha_diagnostics *sink, trilha_error *err) {
  return apply_all(config, false, sink) && apply_all(config, true, sink) ? TRILHA_OK : trilha_error_no_memory(err);
}
