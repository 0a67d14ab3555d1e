/* cli/core/newest: finds the last page of an ascending list. */
#include "cli/core/newest.h"

/* The rows belong to a page that the caller owns; only the library's type calls them constant. */
static void reverse(const void *rows, size_t count, size_t size) {
  unsigned char *bytes = (unsigned char *)(uintptr_t)rows;
  for (size_t row = 0; row < count / 2; row++)
    for (size_t i = 0; i < size; i++) {
      unsigned char *a = bytes + row * size + i, *b = bytes + (count - 1 - row) * size + i, kept = *a;
      *a = *b;
      *b = kept;
    }
}

/* Reads the page after an id, and returns its last id if it is full, or else 0. */
typedef trilha_status (*page_probe)(trilha *handle, void *filter, int64_t *ret_next, trilha_error *error);

/* Bisects for the largest `*after`, a member of the filter, whose page is full: at most 64 indexed reads. */
static trilha_status find_last_page(trilha *handle, void *filter, int64_t *after, page_probe probe,
                                    trilha_error *error) {
  const int64_t first = *after;
  int64_t low = first, high = INT64_MAX;
  while (low < high) {
    int64_t next = 0;
    trilha_status status = probe(handle, filter, &next, error);
    if (status != TRILHA_OK) return status;
    if (next == 0)
      high = *after;
    else
      low = *after + 1;
    *after = low + (high - low) / 2;
  }
  if (*after > first) --*after;
  return TRILHA_OK;
}

static trilha_status probe_audit(trilha *handle, void *filter, int64_t *ret_next, trilha_error *error) {
  trilha_audit_records *records = NULL;
  trilha_status status = trilha_audit_list(handle, filter, &records, error);
  if (status == TRILHA_OK) *ret_next = records->next_after;
  trilha_audit_records_free(records);
  return status;
}

trilha_status trilha_cli_newest_audit(trilha *handle, trilha_audit_filter filter, trilha_audit_records **ret_records,
                                      trilha_error *error) {
  trilha_status status = find_last_page(handle, &filter, &filter.after_id, probe_audit, error);
  if (status == TRILHA_OK) status = trilha_audit_list(handle, &filter, ret_records, error);
  if (status != TRILHA_OK) return status;
  reverse((*ret_records)->items, (*ret_records)->count, sizeof(trilha_audit_record));
  (*ret_records)->next_after = 0;
  return TRILHA_OK;
}

static trilha_status probe_dead_letters(trilha *handle, void *filter, int64_t *ret_next, trilha_error *error) {
  trilha_dead_letters *dead_letters = NULL;
  trilha_status status = trilha_dead_letters_query(handle, filter, &dead_letters, error);
  if (status == TRILHA_OK) *ret_next = dead_letters->next_after;
  trilha_dead_letters_free(dead_letters);
  return status;
}

trilha_status trilha_cli_newest_letters(trilha *handle, trilha_dead_letters_filter filter,
                                        trilha_dead_letters **ret_dead_letters, trilha_error *error) {
  trilha_status status = find_last_page(handle, &filter, &filter.after_id, probe_dead_letters, error);
  if (status == TRILHA_OK) status = trilha_dead_letters_query(handle, &filter, ret_dead_letters, error);
  if (status != TRILHA_OK) return status;
  reverse((*ret_dead_letters)->items, (*ret_dead_letters)->count, sizeof(trilha_dead_letter));
  (*ret_dead_letters)->next_after = 0;
  return TRILHA_OK;
}

trilha_status trilha_cli_newest_events(trilha *handle, trilha_events_filter filter, trilha_events_page **ret_page,
                                       trilha_error *error) {
  trilha_status status = trilha_events_query(handle, &filter, ret_page, error);
  if (status != TRILHA_OK || (*ret_page)->count == 0) return status;
  /* The page from the other end has as many rows. Appends in between do not move it. */
  const trilha_events_page first = **ret_page;
  trilha_events_page_free(*ret_page);
  *ret_page = NULL;
  filter.limite = (int64_t)first.count;
  filter.deslocamento = first.total - first.deslocamento - filter.limite;
  filter.without_total = true;
  status = trilha_events_query(handle, &filter, ret_page, error);
  if (status != TRILHA_OK) return status;
  trilha_events_page *page = *ret_page;
  reverse(page->linhas, page->count, sizeof(trilha_event));
  page->total = first.total;
  page->limite = first.limite;
  page->deslocamento = first.deslocamento;
  page->more = first.more;
  return TRILHA_OK;
}
