/* lib/reprocess_audit: see reprocess_audit.h. */
#include "lib/reprocess_audit.h"

#include "base/text.h"

trilha_audit_entry trilha_reprocess_entry(trilha_text colonia, trilha_text user, const trilha_audit_pair *pairs,
                                          size_t pair_count) {
  return (trilha_audit_entry){.entity = TRILHA_TEXT("dead-letter-queue"),
                              .entity_id = colonia,
                              .change_type = TRILHA_TEXT("Updated"),
                              .action = TRILHA_TEXT("trilha.dead-letter-queue.reprocessed"),
                              .user = user,
                              .pairs = pairs,
                              .pair_count = pair_count};
}

trilha_status trilha_reprocess_refuse(trilha *handle, trilha_audit_entry entry, const char *obstacle,
                                      trilha_error *error) {
  TRILHA_BUFFER_SCOPED pairs = {0};
  const trilha_audit_pair outcome = {"outcome", trilha_text_of(obstacle)};
  trilha_buffer_append(&pairs, entry.pairs, entry.pair_count * sizeof outcome);
  trilha_buffer_append(&pairs, &outcome, sizeof outcome);
  entry.action = TRILHA_TEXT("trilha.dead-letter-queue.retry-refused");
  entry.pairs = (const trilha_audit_pair *)(const void *)pairs.data;
  entry.pair_count++;
  const trilha_status status = trilha_buffer_check(&pairs, error);
  return status == TRILHA_OK ? trilha_audit_write(handle, &entry, error) : status;
}
