/* cli/newest: --newest-first for lists that the library returns in ascending order. */
#ifndef TRILHA_CLI_CORE_NEWEST_H
#define TRILHA_CLI_CORE_NEWEST_H

#include "cli/core/cli_internal.h"
#include "trilha/audit.h"
#include "trilha/delivery.h"

#define NEWEST_FIRST                                                                       \
  {                                                                                        \
    "newest-first", 0, TRILHA_CLI_FLAG, false, 0, NULL, {                                  \
      "the newest rows, in descending order", "as linhas mais novas, em ordem decrescente" \
    }                                                                                      \
  }

/* Each returns the last page that matches the filter, with its rows reversed and no next page. Free it as usual. */
trilha_status trilha_cli_newest_audit(trilha *handle, trilha_audit_filter filter, trilha_audit_records **ret_records,
                                      trilha_error *error) TRILHA_MUST_USE;
trilha_status trilha_cli_newest_letters(trilha *handle, trilha_dead_letters_filter filter,
                                        trilha_dead_letters **ret_dead_letters, trilha_error *error) TRILHA_MUST_USE;
/* The filter's offset counts from the newest event. */
trilha_status trilha_cli_newest_events(trilha *handle, trilha_events_filter filter, trilha_events_page **ret_page,
                                       trilha_error *error) TRILHA_MUST_USE;

#endif
