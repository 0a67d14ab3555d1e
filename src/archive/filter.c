/* archive/filter: a query's conditions, applied to archived rows as the stores apply them in SQL. */
#include "archive/archive_internal.h"

_Static_assert(sizeof(void *) != 8 || sizeof(trilha_event_filter) == 96,
               "a new member of trilha_event_filter must be handled in this file");

static bool text_matches(trilha_text wanted, trilha_text value) {
  return wanted.data == NULL || (value.data != NULL && trilha_text_equal(wanted, value));
}

bool trilha_archive_filter_matches(const trilha_event_filter *f, const trilha_event_row *row) {
  return text_matches(f->tipo, row->tipo) && text_matches(f->origem, row->origem) &&
         (!f->has_correlacao_id || (row->has_correlacao_id && memcmp(f->correlacao_id, row->correlacao_id, 16) == 0)) &&
         (!f->has_timestamp_inicio || row->timestamp_us >= f->timestamp_inicio_us) &&
         (!f->has_timestamp_fim || row->timestamp_us <= f->timestamp_fim_us) &&
         (!f->has_sequence_inicio || row->sequence_number >= f->sequence_inicio) &&
         (!f->has_sequence_fim || row->sequence_number <= f->sequence_fim);
}

bool trilha_archive_filter_needs_rows(const trilha_event_filter *f) {
  return f->origem.data != NULL;
}

bool trilha_archive_search_matches(const trilha_archive_search *s, const trilha_event_row *row) {
  return text_matches(s->tenant_id, row->tenant_id) && text_matches(s->aggregate_type, row->aggregate_type) &&
         text_matches(s->aggregate_key, row->aggregate_key) && trilha_archive_filter_matches(&s->filter, row);
}

bool trilha_archive_search_needs_rows(const trilha_archive_search *s) {
  return s->tenant_id.data != NULL || s->aggregate_type.data != NULL || s->aggregate_key.data != NULL ||
         trilha_archive_filter_needs_rows(&s->filter);
}
