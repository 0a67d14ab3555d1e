/* seal/ledger: the ledger's lines, and reading and appending them wherever it is kept.
 *
 * Every line has the members of an erasure. Those of a header name a key store that does not exist. So do those of a
 * detached copy's erasure, whose real names are in members of their own. An erasure of mentions is an ordinary line
 * with two more members. */
#include "seal/ledger.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/store_url.h"

#define FORMAT       "trilha-erasures/2"
#define REJECTS      "rejects"
#define LINES_A_PAGE 5000
#define QUOTED_(x)   #x
#define QUOTED(x)    QUOTED_(x)

trilha_status trilha_ledger_need(const trilha_sealer *sealer, trilha_error *err) {
  if (sealer->ledger != NULL) return TRILHA_OK;
  return trilha_error_set(
      err, TRILHA_USAGE, "ERASURE_LEDGER_MISSING",
      "no erasure ledger is named, so a restore or a failover would undo erasures: give every process "
      "the same erasure_ledger (TRILHA_ERASURE_LEDGER), a file on a shared volume or the URL of "
      "another database. If a file KEYRING" TRILHA_LEDGER_SUFFIX " lies beside the keyring, that is the ledger");
}

/* --- lines ------------------------------------------------------------------------------------------------- */

static bool copy_id(trilha_text id, char out[17]) {
  if (id.size == 0 || id.size > 16) return false;
  (void)snprintf(out, 17, "%.*s", (int)id.size, id.data);
  return true;
}

/* A positive number in a string. An absent one leaves *ret_number as it is. */
static bool parse_number(trilha_text text, int64_t *ret_number) {
  char digits[17], *end = NULL;
  if (!copy_id(text, digits)) return text.data == NULL;
  *ret_number = strtoll(digits, &end, 10);
  return *end == '\0' && *ret_number > 0;
}

static bool parse_mention(const trilha_json_value *object, trilha_mention *ret_mention) {
  const trilha_text digest = trilha_json_member_string(object, "mention");
  if (!parse_number(trilha_json_member_string(object, "mention_size"), &ret_mention->size)) return false;
  return ret_mention->size == 0 ? digest.data == NULL : trilha_subject_id_parse(digest, ret_mention->digest);
}

static bool parse_header(const trilha_json_value *object, trilha_ledger_entry *header) {
  const trilha_text id = trilha_json_member_string(object, "ledger_id");
  header->rejects = trilha_json_member_string(object, REJECTS).data != NULL;
  if (header->rejects && !trilha_key_name_parse(trilha_json_member_string(object, "titular_id"),
                                                trilha_json_member_string(object, "key_id"), &header->name))
    return false;
  return (id.data == NULL || copy_id(id, header->ledger_id)) &&
         copy_id(trilha_json_member_string(object, "of"), header->key_store);
}

trilha_status trilha_ledger_parse(trilha_json_reader *reader, trilha_text line, trilha_ledger_entry *ret_entry) {
  static const char bom[] = "\xEF\xBB\xBF";
  const trilha_json_document *document = NULL;
  if (line.size >= strlen(bom) && memcmp(line.data, bom, strlen(bom)) == 0)
    line = (trilha_text){line.data + strlen(bom), line.size - strlen(bom)};
  const trilha_status status = trilha_json_read(reader, line, &TRILHA_JSON_LIMITS, NULL, &document, NULL, NULL);
  if (status != TRILHA_OK) return status == TRILHA_NO_MEMORY ? status : TRILHA_INVALID;
  const trilha_json_value *object = document->values;
  const trilha_text format = trilha_json_member_string(object, "format");
  *ret_entry = (trilha_ledger_entry){.erased_ms = trilha_seal_time_ms(trilha_json_member_string(object, "erased_at")),
                                     .tenant_id = trilha_json_member_string(object, "tenant_id"),
                                     .is_header = format.data != NULL,
                                     .kid = trilha_json_member_string(object, "kid"),
                                     .wrapped = trilha_json_member_string(object, "wrapped"),
                                     .log_since = trilha_json_member_string(object, "log_since")};
  if (!parse_number(trilha_json_member_string(object, "copy_depth"), &ret_entry->copy_depth)) return TRILHA_INVALID;
  if (ret_entry->is_header)
    return trilha_text_is(format, FORMAT) && parse_header(object, ret_entry) ? TRILHA_OK : TRILHA_INVALID;
  const bool of_copy = ret_entry->copy_depth != 0;
  const bool ok =
      trilha_key_name_parse(trilha_json_member_string(object, of_copy ? "copy_titular_id" : "titular_id"),
                            trilha_json_member_string(object, of_copy ? "copy_key_id" : "key_id"), &ret_entry->name) &&
      copy_id(trilha_json_member_string(object, of_copy ? "of" : "key_store"), ret_entry->key_store) &&
      ret_entry->erased_ms != 0 && parse_mention(object, &ret_entry->mention);
  return ok ? TRILHA_OK : TRILHA_INVALID;
}

static void add_member(trilha_buffer *out, const char *name, trilha_text value) {
  if (value.data == NULL) return;
  trilha_buffer_add_format(out, ",\"%s\":", name);
  trilha_json_write_string(out, value);
}

void trilha_ledger_format(trilha_buffer *lines, const trilha_ledger_entry *entry) {
  trilha_key_name_text name = trilha_key_name_format(&entry->name);
  const bool of_copy = entry->copy_depth != 0;
  char erased_at[TRILHA_TIMESTAMP_SIZE];
  trilha_timestamp_format(entry->erased_ms * 1000, erased_at);
  trilha_buffer_add_char(lines, '{');
  if (entry->is_header) trilha_buffer_add_format(lines, "\"format\":\"" FORMAT "\",\"of\":\"%s\",", entry->key_store);
  if (of_copy) trilha_buffer_add_format(lines, "\"copy_depth\":\"%" PRId64 "\",", entry->copy_depth);
  if (of_copy && !entry->is_header) {
    trilha_buffer_add_format(lines, "\"of\":\"%s\",\"copy_titular_id\":\"%s\",\"copy_key_id\":\"%s\",",
                             entry->key_store, name.subject, name.id);
    name = trilha_key_name_format(&(trilha_key_name){0});
  }
  trilha_buffer_add_format(lines, "\"erased_at\":\"%s\",\"titular_id\":\"%s\",\"key_id\":\"%s\",\"key_store\":\"%s\"",
                           erased_at, name.subject, name.id, entry->is_header || of_copy ? "none" : entry->key_store);
  add_member(lines, "tenant_id", entry->tenant_id);
  if (entry->mention.size != 0) {
    char digest[TRILHA_SUBJECT_ID_SIZE];
    trilha_hex(entry->mention.digest, sizeof entry->mention.digest, digest);
    trilha_buffer_add_format(lines, ",\"mention\":\"%s\",\"mention_size\":\"%" PRId64 "\"", digest,
                             entry->mention.size);
  }
  if (entry->rejects) add_member(lines, REJECTS, TRILHA_TEXT("erasure"));
  if (entry->ledger_id[0] != '\0') add_member(lines, "ledger_id", trilha_text_of(entry->ledger_id));
  add_member(lines, "log_since", entry->log_since);
  add_member(lines, "kid", entry->kid);
  add_member(lines, "wrapped", entry->wrapped);
  trilha_buffer_add_string(lines, "}\n");
}

/* --- marks ------------------------------------------------------------------------------------------------- */

static trilha_ledger_mark mark_of(int64_t position, trilha_text line) {
  unsigned char hash[TRILHA_SHA256_SIZE];
  trilha_ledger_mark mark = {.position = position};
  trilha_sha256(line, hash);
  for (size_t i = 0; i < sizeof mark.digest; i++) mark.digest = mark.digest << 8 | hash[i];
  return mark;
}

trilha_ledger_mark trilha_ledger_mark_parse(trilha_text text) {
  char copy[48] = "", *end = NULL;
  if (text.size != 0 && text.size < sizeof copy) memcpy(copy, text.data, text.size);
  const int64_t position = strtoll(copy, &end, 10);
  if (*end != ':' || position < 0) return (trilha_ledger_mark){0};
  return (trilha_ledger_mark){position, strtoull(end + 1, NULL, 16)};
}

trilha_status trilha_ledger_mark_get(trilha_store *store, const char *name, trilha_ledger_mark *ret_mark,
                                     trilha_error *err) {
  TRILHA_BUFFER_SCOPED text = {0};
  const trilha_sql_state_get_params params = {.name = trilha_text_of(name)};
  const trilha_statement_call call = trilha_sql_state_get_into(&params, &text);
  const trilha_status status = trilha_statement_run(store, call, err);
  *ret_mark = trilha_ledger_mark_parse(trilha_buffer_text(&text));
  return status;
}

trilha_status trilha_ledger_mark_put(trilha_store *store, const char *name, trilha_ledger_mark mark,
                                     trilha_error *err) {
  char text[48];
  (void)snprintf(text, sizeof text, "%" PRId64 ":%" PRIx64, mark.position, mark.digest);
  const trilha_sql_state_put_params params = {.name = trilha_text_of(name), .value = trilha_text_of(text)};
  const trilha_statement_call call = trilha_sql_state_put(&params);
  return trilha_statement_run(store, call, err);
}

/* --- a ledger in a database -------------------------------------------------------------------------------- */

static bool is_database(const trilha_sealer *sealer) {
  return trilha_store_url_kind(trilha_text_of(sealer->ledger)) != TRILHA_STORE_KIND_UNKNOWN;
}

const char *trilha_ledger_name(trilha_sealer *sealer) {
  const trilha_store *store = atomic_load(&sealer->ledger_store);
  if (sealer->ledger == NULL || !is_database(sealer)) return sealer->ledger;
  return store == NULL ? "(a database)" : store->op->display_url(store);
}

/* Refuses a database with subject keys or sealed events, whose restore would take the ledger back too. */
static trilha_status open_database(trilha_sealer *sealer, trilha_store **ret_store, trilha_error *err) {
  static const trilha_key_name nobody = {0};
  TRILHA_BUFFER_SCOPED bound = {0}, rows = {0};
  trilha_status status = trilha_sealer_open_store(sealer, sealer->ledger, &sealer->ledger_store, ret_store, err);
  if (status == TRILHA_OK && atomic_load(&sealer->ledger_is_separate)) return TRILHA_OK;
  if (status == TRILHA_OK) status = trilha_statement_run(*ret_store, trilha_sql_key_store_bound_into(&bound), err);
  if (status == TRILHA_OK) status = trilha_key_rows_of(*ret_store, &nobody, &rows, err);
  if (status != TRILHA_OK) {
    trilha_error_while(err, "opening the database of the erasure ledger");
    return status;
  }
  if (bound.size != 0 || rows.size != 0)
    return trilha_error_set(err, TRILHA_USAGE, "ERASURE_LEDGER_NOT_SEPARATE",
                            "the erasure ledger %s is a log or a key database, and would be restored with it: run "
                            "`trilha init --store URL` on a database of its own, and set erasure_ledger to that",
                            trilha_ledger_name(sealer));
  atomic_store(&sealer->ledger_is_separate, true);
  return TRILHA_OK;
}

typedef struct page {
  trilha_ledger_line_visit visit;
  void *user;
  int64_t next, count;
} page;

static trilha_status visit_row(void *user, const trilha_sql_ledger_lines_row *row, trilha_error *err) {
  page *p = user;
  int64_t number = 0;
  for (size_t i = 0; i < row->line_number.size; i++) number = number * 10 + (row->line_number.data[i] - '0');
  p->next = number + 1;
  p->count++;
  return p->visit(p->user, number, row->line, true, err);
}

static trilha_status read_database(trilha_sealer *sealer, page p, trilha_error *err) {
  trilha_store *store = NULL;
  trilha_status status = open_database(sealer, &store, err);
  for (p.count = LINES_A_PAGE; status == TRILHA_OK && p.count == LINES_A_PAGE;) {
    char first[24];
    (void)snprintf(first, sizeof first, "%" PRId64, p.next);
    const trilha_sql_ledger_lines_params params = {.first = trilha_text_of(first),
                                                   .limit = TRILHA_TEXT(QUOTED(LINES_A_PAGE))};
    const trilha_statement_call call = trilha_sql_ledger_lines(&params, visit_row, &p);
    p.count = 0;
    status = trilha_statement_run(store, call, err);
  }
  return status;
}

static trilha_status append_database(trilha_sealer *sealer, trilha_text lines, trilha_error *err) {
  TRILHA_BUFFER_SCOPED array = {0};
  trilha_store *store = NULL;
  for (const char *end; (end = trilha_text_find(lines, '\n')) != NULL;) {
    const size_t size = (size_t)(end - lines.data);
    trilha_buffer_add_char(&array, array.size == 0 ? '[' : ',');
    trilha_json_write_string(&array, (trilha_text){lines.data, size});
    lines = (trilha_text){end + 1, lines.size - size - 1};
  }
  trilha_buffer_add_char(&array, ']');
  const trilha_sql_ledger_append_params params = {.lines = trilha_buffer_text(&array)};
  const trilha_statement_call call = trilha_sql_ledger_append(&params);
  trilha_status status = trilha_buffer_check(&array, err);
  if (status == TRILHA_OK) status = open_database(sealer, &store, err);
  return status == TRILHA_OK ? trilha_statement_run(store, call, err) : status;
}

/* --- reading and appending --------------------------------------------------------------------------------- */

typedef struct scan {
  trilha_sealer *sealer;
  trilha_ledger_reading *reading;
  trilha_json_reader *reader;
  bool seeks_mark;    /* the next line must be reading->after */
  int64_t copy_depth; /* of this key store; -1 until a line needs it */
  /* A rejection follows its erasure, so the scan stops at the first erasure, and looks ahead for them. */
  int64_t first_erasure;    /* its position; -1 until it is met */
  trilha_buffer rejections; /* sorted */
} scan;

typedef struct rejection {
  trilha_key_name name;
  int64_t erased_ms, position;
} rejection;

static trilha_status parse_line(scan *s, trilha_text line, trilha_ledger_entry *ret_entry) {
  const trilha_status status = s->reader != NULL ? TRILHA_OK : trilha_json_reader_new(&s->reader, NULL);
  return status == TRILHA_OK ? trilha_ledger_parse(s->reader, line, ret_entry) : status;
}

/* The main scan reports a damaged line. */
static trilha_status note_rejection(void *user, int64_t position, trilha_text line, bool whole, trilha_error *err) {
  static const char member[] = "\"" REJECTS "\"";
  scan *s = user;
  trilha_ledger_entry entry;
  if (memmem(line.data, line.size, member, strlen(member)) == NULL) return TRILHA_OK;
  const trilha_status status = parse_line(s, line, &entry);
  if (status == TRILHA_NO_MEMORY) return trilha_error_no_memory(err);
  if (status == TRILHA_OK && entry.rejects)
    trilha_buffer_append(&s->rejections, &(rejection){entry.name, entry.erased_ms, position}, sizeof(rejection));
  return trilha_buffer_check(&s->rejections, err);
}

/* A rejection covers only earlier lines, so a rebuild can put back an erasure that was rejected by mistake. */
static bool is_rejected(const scan *s, const trilha_ledger_entry *erasure, int64_t position) {
  size_t count = 0;
  const rejection *found = trilha_items_of_subject(&s->rejections, sizeof *found, &erasure->name, &count);
  for (size_t i = 0; i < count; i++)
    if (found[i].position >= position && found[i].erased_ms == erasure->erased_ms &&
        trilha_key_name_equal(&found[i].name, &erasure->name))
      return true;
  return false;
}

static bool is_blank(trilha_text line) {
  for (size_t i = 0; i < line.size; i++)
    if (line.data[i] != ' ' && line.data[i] != '\t' && line.data[i] != '\r') return false;
  return true;
}

/* Lines that were joined are not the remains of one write. */
static bool has_several_entries(trilha_text line) {
  const char *end = trilha_text_find(line, '}');
  return end != NULL && memmem(end, line.size - (size_t)(end - line.data), "\"erased_at\":", 12) != NULL;
}

static trilha_status visit_line(void *user, int64_t position, trilha_text line, bool whole, trilha_error *err) {
  scan *s = user;
  trilha_ledger_reading *r = s->reading;
  trilha_ledger_entry entry;
  if (s->seeks_mark) {
    if (!trilha_ledger_mark_equal(mark_of(position, line), r->after)) return TRILHA_CANCELLED;
    s->seeks_mark = false;
    r->continued = true;
    r->last = r->after;
    return TRILHA_OK;
  }
  if (is_blank(line)) return TRILHA_OK;
  trilha_status status = parse_line(s, line, &entry);
  if (status == TRILHA_NO_MEMORY) return trilha_error_no_memory(err);
  r->cut = status != TRILHA_OK && !whole && !has_several_entries(line); /* by a crash, or it is being written */
  if (r->cut) return TRILHA_OK;
  if (status != TRILHA_OK)
    return trilha_error_set(err, TRILHA_CORRUPT, "ERASURE_LEDGER_INVALID",
                            "the line at %s %" PRId64
                            " of the erasure ledger %s is damaged or from a newer release: "
                            "repair it from a copy, or upgrade. A ledger is UTF-8, with one entry on each line",
                            is_database(s->sealer) ? "number" : "byte", position, trilha_ledger_name(s->sealer));
  if (!entry.is_header && s->first_erasure < 0) {
    s->first_erasure = position;
    return TRILHA_CANCELLED;
  }
  r->last = mark_of(position, line);
  /* A rejection that was appended after the look ahead is still unknown, and its erasure was visited. */
  if (entry.rejects && s->first_erasure >= 0 && !is_rejected(s, &entry, position))
    return trilha_error_set(err, TRILHA_UNAVAILABLE, "STORE_BUSY", "the erasure ledger changed while it was read");
  if (entry.rejects || (!entry.is_header && is_rejected(s, &entry, position))) return TRILHA_OK;
  if (entry.copy_depth != 0 && s->copy_depth < 0) status = trilha_sealer_copy_depth(s->sealer, &s->copy_depth, err);
  if (status != TRILHA_OK) return status;
  if (entry.copy_depth == 0 || entry.copy_depth <= s->copy_depth) return r->visit(r->user, &entry, err);
  r->skipped_copy = true;
  return TRILHA_OK;
}

static trilha_status read_from(scan *s, int64_t position, trilha_ledger_line_visit visit, trilha_error *err) {
  if (!is_database(s->sealer))
    return trilha_ledger_file_read(s->sealer->ledger, position, visit, s, &s->reading->exists, err);
  s->reading->exists = true;
  return read_database(s->sealer, (page){.visit = visit, .user = s, .next = position}, err);
}

trilha_status trilha_ledger_read(trilha_sealer *sealer, trilha_ledger_reading *reading, trilha_error *err) {
  scan s = {.sealer = sealer,
            .reading = reading,
            .seeks_mark = reading->after.digest != 0,
            .copy_depth = reading->of_original ? 0 : -1,
            .first_erasure = -1};
  reading->continued = reading->cut = reading->skipped_copy = false;
  reading->last = (trilha_ledger_mark){0};
  trilha_status status = read_from(&s, reading->after.position, visit_line, err);
  if (s.seeks_mark && reading->exists && (status == TRILHA_OK || status == TRILHA_CANCELLED)) {
    s.seeks_mark = false;
    status = read_from(&s, 0, visit_line, err);
  }
  if (s.first_erasure >= 0) {
    status = read_from(&s, s.first_erasure, note_rejection, err);
    trilha_items_sort(&s.rejections, sizeof(rejection));
    if (status == TRILHA_OK) status = read_from(&s, s.first_erasure, visit_line, err);
  }
  trilha_json_reader_free(s.reader);
  trilha_buffer_done(&s.rejections);
  return status;
}

static trilha_status stop_at_erasure(void *reader, int64_t position, trilha_text line, bool whole, trilha_error *err) {
  trilha_ledger_entry entry;
  return trilha_ledger_parse(reader, line, &entry) == TRILHA_OK && !entry.is_header ? TRILHA_CANCELLED : TRILHA_OK;
}

bool trilha_ledger_may_have_erasures(const char *ledger) {
  trilha_json_reader *reader = NULL;
  bool exists = false;
  if (ledger == NULL) return false;
  if (trilha_store_url_kind(trilha_text_of(ledger)) != TRILHA_STORE_KIND_UNKNOWN) return true;
  if (trilha_json_reader_new(&reader, NULL) != TRILHA_OK) return true;
  const trilha_status status = trilha_ledger_file_read(ledger, 0, stop_at_erasure, reader, &exists, NULL);
  trilha_json_reader_free(reader);
  return status == TRILHA_CANCELLED;
}

trilha_status trilha_ledger_append(trilha_sealer *sealer, const trilha_buffer *lines, trilha_error *err) {
  if (lines->failed != TRILHA_OK || lines->size == 0) return trilha_buffer_check(lines, err);
  if (is_database(sealer)) return append_database(sealer, trilha_buffer_text(lines), err);
  return trilha_ledger_file_append(sealer->ledger, trilha_buffer_text(lines), err);
}
