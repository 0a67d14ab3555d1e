/* cli/outbox/destination: compares a destination's name with those that the outbox knows. */
#include "cli/outbox/destination.h"

#include <stdio.h>

#include "base/error.h"
#include "cli/core/cli_internal.h"

enum { NAME_SIZE = 64 };

typedef struct known_names {
  char names[TRILHA_OUTBOX_DESTINATIONS_MAX][NAME_SIZE];
  size_t count;
  trilha_text sought;
  bool found;
} known_names;

static trilha_status keep_name(void *user, const trilha_outbox_handler *handler) {
  known_names *known = user;
  trilha_text name = handler->destination;
  known->found = known->found || trilha_text_equal(name, known->sought);
  if (known->count < TRILHA_OUTBOX_DESTINATIONS_MAX)
    snprintf(known->names[known->count++], NAME_SIZE, "%.*s", (int)name.size, name.data);
  return TRILHA_OK;
}

static const char *nth_name(const void *user, size_t i) {
  const known_names *known = user;
  return i < known->count ? known->names[i] : NULL;
}

trilha_status trilha_cli_check_destination(const trilha_outbox_options *where, trilha_text destination,
                                           trilha_error *error) {
  const trilha_outbox_options quiet = {.url = where->url, .schema = where->schema};
  known_names known = {.sought = destination};
  trilha_outbox *outbox = NULL;
  trilha_error unread = {0};
  trilha_status status = trilha_outbox_open(&quiet, &outbox, &unread);
  if (status == TRILHA_OK) status = trilha_outbox_handlers(outbox, keep_name, &known, &unread);
  trilha_outbox_close(outbox);
  if (status != TRILHA_OK || known.found) return TRILHA_OK;
  char name[NAME_SIZE];
  snprintf(name, sizeof name, "%.*s", (int)destination.size, destination.data);
  const char *near = trilha_input_nearest(name, nth_name, &known);
  if (near != NULL)
    return trilha_error_set(error, TRILHA_NOT_FOUND, "DESTINATION_UNKNOWN", "no route goes to %s; did you mean %s?",
                            name, near);
  return trilha_error_set(error, TRILHA_NOT_FOUND, "DESTINATION_UNKNOWN",
                          "no route goes to %s: add one with `trilha outbox route PATTERN %s`", name, name);
}
