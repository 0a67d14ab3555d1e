/* cli/log/type_filter: explains a --type filter that can match nothing. */
#include "cli/log/type_filter.h"

#include <fnmatch.h>

#include "cli/core/input_messages.h"
#include "trilha/registry.h"
#include "trilha/subject.h"

enum { SUGGESTIONS = 5 };

static const char *nth_type(const void *user, size_t i) {
  const trilha_registered_types *types = user;
  return i < types->count ? types->items[i].tipo : NULL;
}

/* The types that `typed` matches as a pattern, or else the nearest in spelling. */
static void suggest(trilha_cli *cli, trilha *handle, const char *typed) {
  trilha_registered_types *types = NULL;
  if (trilha_registry_list(handle, (trilha_text){NULL, 0}, &types, NULL) != TRILHA_OK) return;
  TRILHA_BUFFER_SCOPED names = {0};
  const char *previous = "";
  for (size_t i = 0, listed = 0; i < types->count && listed < SUGGESTIONS; i++) {
    const char *name = types->items[i].tipo;
    if (strcmp(name, previous) == 0 || fnmatch(typed, name, 0) != 0) continue;
    trilha_buffer_add_format(&names, "%s%s", listed++ == 0 ? "" : ", ", name);
    previous = name;
  }
  const char *suggestion = names.size > 0 ? names.data : trilha_input_nearest(typed, nth_type, types);
  if (suggestion != NULL) trilha_cli_hint(cli, SAY_TYPE_FILTER_NEAR, suggestion);
  trilha_registered_types_free(types);
}

void trilha_cli_warn_of_unknown_types(trilha_cli *cli, trilha *handle, const trilha_cli_args *args) {
  for (size_t i = 0; i < args->given_count; i++) {
    const char *typed = args->given[i].value;
    bool registered = false;
    if (strcmp(args->given[i].option->name, "type") != 0 || strcmp(typed, TRILHA_TOMBSTONE_TYPE) == 0) continue;
    if (trilha_registry_has_type(handle, trilha_text_of(typed), &registered, NULL) != TRILHA_OK || registered) continue;
    trilha_cli_say(cli, SAY_TYPE_FILTER_UNKNOWN, typed);
    suggest(cli, handle, typed);
  }
}
