/* redaction/subjects: wrapping keys, the canonical forms of subjects, and the kinds that rules name. */
#include "redaction/subjects.h"

#include <utf8proc.h>

#include "base/error.h"
#include "base/uuid.h"
#include "redaction/redaction_internal.h"

trilha_text trilha_keyring_newest_kid(const trilha_keyring *keyring) {
  return trilha_key_kid(trilha_keyring_newest(keyring));
}

const unsigned char *trilha_keyring_wrapping_key(const trilha_keyring *keyring, trilha_text kid) {
  const trilha_key *key = keyring == NULL ? NULL : trilha_keyring_find(keyring, kid);
  return key == NULL ? NULL : key->wrapping;
}

bool trilha_redaction_seals(const trilha_json_value *schema) {
  return trilha_rule_next_seal(schema, NULL) != NULL;
}

/* --- forms ------------------------------------------------------------------------------------------------- */

/* Subject ids depend on these forms: add one, never edit. Returns false when a letter or a number's sign or point
 * would be dropped, because two different ids would then be one subject. */
static bool convert(const trilha_subject_ref *subject, trilha_text text, trilha_buffer *out) {
  for (size_t at = 0; at < text.size;) {
    const utf8proc_int32_t c = (utf8proc_int32_t)trilha_utf8_next(text.data, text.size, &at);
    const utf8proc_category_t category = utf8proc_category(c);
    const bool separator = category < UTF8PROC_CATEGORY_LU || category > UTF8PROC_CATEGORY_NO;
    utf8proc_uint8_t bytes[4];
    if (subject->form != TRILHA_FORM_LOWER_CASE && separator) {
      if (subject->value->type == TRILHA_JSON_NUMBER) return false;
      continue;
    }
    if (subject->form == TRILHA_FORM_DIGITS && (c < '0' || c > '9')) return false;
    trilha_buffer_append(out, bytes, (size_t)utf8proc_encode_char(utf8proc_tolower(c), bytes));
  }
  return out->size != 0 || out->failed != TRILHA_OK;
}

trilha_status trilha_subject_canonicalize(const trilha_subject_ref *subject, trilha_buffer *out, size_t from,
                                          trilha_error *err) {
  const trilha_text text = {out->data + from, out->size - from};
  unsigned char id[16];
  if (subject->form == TRILHA_FORM_EXACT) {
    if (trilha_uuid_parse(text, id)) trilha_uuid_format(id, out->data + from);
    return TRILHA_OK;
  }
  TRILHA_BUFFER_SCOPED converted = {0};
  if (!convert(subject, text, &converted))
    return trilha_error_set(
        err, TRILHA_INVALID, "REDACTION_SUBJECT_FORM", "the data subject does not fit the form \"%s\" of its rule: %s",
        trilha_subject_form_name(subject->form),
        subject->form == TRILHA_FORM_DIGITS ? "send digits, with or without punctuation, or a whole number"
                                            : "send at least one letter or digit, or a whole number");
  out->size = from;
  trilha_buffer_add_text(out, trilha_buffer_text(&converted));
  return trilha_buffer_check(converted.failed != TRILHA_OK ? &converted : out, err);
}

/* --- kinds ------------------------------------------------------------------------------------------------- */

static trilha_subject_kind *find_kind(const trilha_buffer *kinds, trilha_text name) {
  trilha_subject_kind *all = (trilha_subject_kind *)(void *)kinds->data;
  for (size_t i = 0; i < kinds->size / sizeof *all; i++)
    if (name.size == 0 ? all[i].name[0] == '\0' : trilha_text_is(name, all[i].name)) return &all[i];
  return NULL;
}

unsigned trilha_subject_kinds_forms(const trilha_buffer *kinds, trilha_text kind) {
  const trilha_subject_kind *found = find_kind(kinds, kind);
  return found == NULL ? 0 : found->forms;
}

static bool contains(trilha_text text, const char *part) {
  return text.size != 0 && memmem(text.data, text.size, part, strlen(part)) != NULL;
}

trilha_status trilha_subject_rules_each(trilha_text schema, trilha_subject_rule_visit visit, void *user,
                                        trilha_error *err) {
  trilha_json_document *document = NULL;
  if (!contains(schema, "selar") && !contains(schema, "\\u00")) return TRILHA_OK;
  trilha_status status = trilha_json_parse(schema, &TRILHA_JSON_LIMITS, &document, NULL, NULL);
  if (status != TRILHA_OK) return status == TRILHA_NO_MEMORY ? trilha_error_no_memory(err) : TRILHA_OK;
  const trilha_json_value *rule = NULL;
  while (status == TRILHA_OK && (rule = trilha_rule_next_seal(document->values, rule)) != NULL) {
    const trilha_subject_ref ref = trilha_rule_subject_ref(rule, NULL);
    status = visit(user, trilha_rule_subject(rule), &ref, err);
  }
  trilha_json_document_free(document);
  return status;
}

static trilha_status add_kind(void *kinds, trilha_text pointer, const trilha_subject_ref *ref, trilha_error *err) {
  trilha_subject_kind kind = {.forms = 1U << ref->form}, *known = find_kind(kinds, ref->kind);
  if (ref->kind.size != 0) memcpy(kind.name, ref->kind.data, ref->kind.size);
  if (known != NULL)
    known->forms |= kind.forms;
  else
    trilha_buffer_append(kinds, &kind, sizeof kind);
  return trilha_buffer_check(kinds, err);
}

trilha_status trilha_subject_kinds_add(trilha_buffer *kinds, trilha_text schema, trilha_error *err) {
  return trilha_subject_rules_each(schema, add_kind, kinds, err);
}

/* --- subjects of a payload that may be invalid -------------------------------------------------------------- */

static trilha_text salt_pointer(const trilha_json_value *schema) {
  trilha_type_options options = {0};
  (void)trilha_type_options_read(schema, &options, NULL);
  return options.salt_subject;
}

bool trilha_redaction_has_subjects(const trilha_json_value *schema) {
  return trilha_redaction_seals(schema) || salt_pointer(schema).data != NULL;
}

/* Recurses once for each "*" of the pointer that meets an array. */
// NOLINTNEXTLINE(misc-no-recursion)
static trilha_status visit_at(trilha_subject_ref subject, trilha_text pointer, trilha_subject_visit visit, void *user,
                              trilha_error *err) {
  while (subject.value != NULL && pointer.size != 0) {
    const trilha_json_value *value = subject.value;
    trilha_text step = {pointer.data, 1};
    while (step.size < pointer.size && pointer.data[step.size] != '/') step.size++;
    pointer = (trilha_text){pointer.data + step.size, pointer.size - step.size};
    if (value->type == TRILHA_JSON_ARRAY && trilha_text_is(step, "/*")) {
      trilha_status status = TRILHA_OK;
      for (subject.value = value + 1; status == TRILHA_OK && subject.value < trilha_json_next(value);
           subject.value = trilha_json_next(subject.value))
        status = visit_at(subject, pointer, visit, user, err);
      return status;
    }
    subject.value = trilha_json_pointer_find(value, step);
  }
  const trilha_json_value *value = subject.value;
  if (value == NULL || (value->type != TRILHA_JSON_STRING && value->type != TRILHA_JSON_NUMBER)) return TRILHA_OK;
  return visit(user, &subject, err);
}

trilha_status trilha_redaction_named_subjects(const trilha_json_value *schema, const trilha_json_value *payload,
                                              trilha_subject_visit visit, void *user, trilha_error *err) {
  trilha_text salt = salt_pointer(schema);
  for (const trilha_json_value *rule = NULL; (rule = trilha_rule_next_seal(schema, rule)) != NULL;) {
    const trilha_text pointer = trilha_rule_subject(rule);
    const trilha_status status = visit_at(trilha_rule_subject_ref(rule, payload), pointer, visit, user, err);
    if (status != TRILHA_OK) return status;
    if (trilha_text_equal(pointer, salt)) salt = (trilha_text){0};
  }
  return salt.data == NULL ? TRILHA_OK : visit_at((trilha_subject_ref){.value = payload}, salt, visit, user, err);
}
