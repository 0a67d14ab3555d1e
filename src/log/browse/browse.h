/* browse: bounded searches of the log, newest first. The contracts are in trilha/browse.h. */
#ifndef TRILHA_BROWSE_BROWSE_H
#define TRILHA_BROWSE_BROWSE_H

#include "store/store.h"
#include "trilha/browse.h"

trilha_status trilha_browse_events(trilha_store *store, const trilha_events_browse_filter *filter,
                                   trilha_event_handler visit, void *user, int64_t *ret_next, int64_t *ret_newest,
                                   trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_browse_audit(trilha_store *store, const trilha_audit_browse_filter *filter,
                                  trilha_audit_record_visit visit, void *user, int64_t *ret_next,
                                  trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_browse_audit_actions(trilha_store *store, trilha_audit_action_visit visit, void *user,
                                          trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_browse_dead_letters(trilha_store *store, const trilha_dead_letters_browse_filter *filter,
                                         trilha_dead_letter_record_visit visit, void *user, int64_t *ret_next,
                                         trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_browse_groups(trilha_store *store, const trilha_dead_letter_groups_filter *filter,
                                   trilha_text error, trilha_text status, trilha_dead_letter_group_visit visit,
                                   void *user, trilha_error *err) TRILHA_MUST_USE;

#endif
