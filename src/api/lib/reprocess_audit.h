/* lib/reprocess_audit: what the audit trail gets when somebody asks to run dead letters again. */
#ifndef TRILHA_LIB_REPROCESS_AUDIT_H
#define TRILHA_LIB_REPROCESS_AUDIT_H

#include "trilha/audit.h"

/* The entry refers to `pairs`. */
trilha_audit_entry trilha_reprocess_entry(trilha_text colonia, trilha_text user, const trilha_audit_pair *pairs,
                                          size_t pair_count);
/* Writes that entry as refused, with the obstacle as its outcome. */
trilha_status trilha_reprocess_refuse(trilha *handle, trilha_audit_entry entry, const char *obstacle,
                                      trilha_error *error) TRILHA_MUST_USE;

#endif
