/* redaction: one payload. The annotation pass marks values with their rules in an array indexed by position; one walk
 * over the flat document then writes what stays. Work and memory follow the size of the document, whatever its shape:
 * no recursion, one allocation for marks and frames.
 *
 * A container in which nothing stays is taken back, unless the schema stores something inside it: an empty object under
 * an unlisted name would still reveal the name, which may be somebody's CPF. explain.c mirrors these decisions. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/error.h"
#include "json/number.h"
#include "redaction/position.h"
#include "redaction/redaction_internal.h"
#include "redaction/sealing.h"

/* A mark: the rule in the low five bits, 0 for none. */
enum { MARK_RULE = 31, MARK_UNLISTED = 64 };

typedef struct frame {
  size_t at, end;             /* its value and the first one behind it */
  size_t key;                 /* the key it stands under, or SIZE_MAX in an array and for the root */
  size_t out_start;           /* size of the output before it */
  bool any;                   /* something inside was stored or sealed */
  bool written;               /* it has a member or item in the output, if only a placeholder */
  bool keeps;                 /* leaves without a rule stay: it is inside a container that is kept whole */
  uint32_t index;             /* members or items before the current one */
  trilha_subject_ref subject; /* of the sealed value that it is or lies in; without one, its value is NULL */
  trilha_position *position;
  bool positioned; /* `position` was looked up */
} frame;

typedef struct redaction {
  const trilha_json_value *values;
  const trilha_json_keys *schema_keys;
  bool keys_are_schemas; /* the document was read with schema_keys: keys carry their numbers */
  uint8_t *marks;
  frame *frames;
  size_t depth;
  const trilha_json_value **seals;    /* by value: its rule with "selar"; NULL until there is one */
  const trilha_json_value *salt_rule; /* names the kind and form of salt_subject, once it was looked up */
  bool salt_rule_known;
  const trilha_redaction_request *request;
  trilha_positions *positions; /* borrowed when the first is needed */
  bool no_positions;           /* for lack of memory */
  bool root_keeps;             /* the root says "manter" */
  trilha_token_work work;
  trilha_buffer pointer;
  trilha_buffer *out;
  trilha_redaction_counts counts;
} redaction;

/* --- marking ---------------------------------------------------------------------------------------------- */

static trilha_text subject_pointer(const redaction *r, size_t at) {
  return r->seals == NULL || r->seals[at] == NULL ? (trilha_text){NULL, 0} : trilha_rule_subject(r->seals[at]);
}

/* Several subschemas that agree are one rule; any that disagree remove. */
static trilha_status mark(void *user, const trilha_annotation *annotation) {
  redaction *r = user;
  size_t at = (size_t)(annotation->instance - r->values);
  uint8_t rule = trilha_rule_of(annotation->rule);
  if (rule == TRILHA_RULE_NONE) rule = TRILHA_RULE_REMOVE; /* refused at registration; raw SQL may have stored it */
  if (at == 0 && (rule == TRILHA_RULE_KEEP || rule == TRILHA_RULE_WHOLE)) {
    r->root_keeps = true;
    return TRILHA_OK;
  }
  uint8_t *m = &r->marks[at];
  uint8_t before = *m & MARK_RULE;
  trilha_text subject = {NULL, 0};
  if (annotation->rule->type == TRILHA_JSON_OBJECT) subject = trilha_rule_subject(annotation->rule);
  if (before != TRILHA_RULE_NONE)
    rule = trilha_text_equal(subject, subject_pointer(r, at)) ? trilha_rule_merge(before, rule) : TRILHA_RULE_REMOVE;
  *m = (uint8_t)((*m & ~MARK_RULE) | rule | (annotation->unlisted ? MARK_UNLISTED : 0));
  if (subject.data == NULL) return TRILHA_OK;
  if (r->seals == NULL) r->seals = calloc(r->request->document->count, sizeof(const trilha_json_value *));
  if (r->seals == NULL) return TRILHA_NO_MEMORY;
  r->seals[at] = annotation->rule;
  return TRILHA_OK;
}

/* The rule in effect for a value of the innermost open container, or for the root. */
static uint8_t rule_at(const redaction *r, size_t at) {
  uint8_t rule = r->marks[at] & MARK_RULE;
  bool unlisted = (r->marks[at] & MARK_UNLISTED) != 0;
  if (r->depth == 0 ? r->root_keeps : r->frames[r->depth - 1].keeps) {
    if (rule == TRILHA_RULE_NONE || rule == TRILHA_RULE_KEEP || rule == TRILHA_RULE_WHOLE) return TRILHA_RULE_WHOLE;
  }
  return unlisted ? TRILHA_RULE_REMOVE : rule;
}

/* The schema's place for an open container or, at r->depth, for the current value under `key`. */
static trilha_position *position_at(redaction *r, size_t depth, size_t key) {
  trilha_position *at = NULL;
  if (r->positions == NULL) r->positions = trilha_positions_borrow(r->request->schema);
  r->no_positions |= r->positions == NULL;
  if (r->positions == NULL) return NULL;
  for (size_t i = 0; i <= depth; i++) {
    frame *f = i < r->depth ? &r->frames[i] : NULL;
    size_t step = f == NULL ? key : f->key;
    trilha_text name = step == SIZE_MAX ? (trilha_text){NULL, 0} : trilha_json_text(&r->values[step]);
    if (f != NULL && f->positioned)
      at = f->position;
    else
      at = i == 0 ? trilha_position_root(r->positions)
                  : trilha_position_step(r->positions, at, name, r->frames[i - 1].index);
    if (f == NULL) break;
    f->position = at;
    f->positioned = true;
  }
  return at;
}

static bool schema_stores(redaction *r, size_t key, bool itself) {
  trilha_position *at = position_at(r, r->depth, key);
  return trilha_position_stores(r->positions, at, itself);
}

static bool can_round(const trilha_json_value *leaf) {
  char room[TRILHA_DECIMAL_TEXT_MAX + 2];
  return leaf->type == TRILHA_JSON_NUMBER || trilha_leaf_decimal(leaf, room).data != NULL;
}

/* A coordinate stays only when its partner in the same object is rounded alike: branches may have given the two
 * different rules, which registration cannot see. */
static bool coordinate_alone(const redaction *r, size_t key, uint8_t rule) {
  trilha_text name = trilha_json_text(&r->values[key]);
  if (name.size == 0 || (name.data[0] | 0x20) != 'l' || trilha_coordinate_partner(name, 0).data == NULL) return false;
  const frame *object = &r->frames[r->depth - 1];
  bool ruled = (r->marks[key + 1] & MARK_RULE) != TRILHA_RULE_NONE;
  const trilha_json_value *at = &r->values[object->at + 1], *end = &r->values[object->end];
  for (; at < end; at = trilha_json_next(at + 1)) {
    if (at[1].type >= TRILHA_JSON_ARRAY) continue;
    if (at[1].type == TRILHA_JSON_NULL && trilha_rule_rounds(rule)) continue;
    for (size_t n = 0;; n++) {
      trilha_text partner = trilha_coordinate_partner(name, n);
      if (partner.data == NULL) break;
      if (!trilha_coordinate_names_equal(trilha_json_text(at), partner)) continue;
      size_t other = (size_t)(at + 1 - r->values);
      bool other_ruled = (r->marks[other] & MARK_RULE) != TRILHA_RULE_NONE;
      if (!ruled && !other_ruled) continue; /* kept whole on purpose */
      if (!trilha_rule_rounds(rule) || rule_at(r, other) != rule) return true;
    }
  }
  return false;
}

/* --- pointers ---------------------------------------------------------------------------------------------- */

static void add_step(redaction *r, size_t key, bool masked) {
  trilha_buffer_add_char(&r->pointer, '/');
  if (key == SIZE_MAX) {
    trilha_buffer_add_char(&r->pointer, '*');
    return;
  }
  const trilha_json_value *name = &r->values[key];
  bool listed = true;
  if (masked)
    listed =
        r->keys_are_schemas ? name->key != 0 : trilha_json_keys_find(r->schema_keys, name->u.text, name->size) != 0;
  if (listed)
    trilha_json_pointer_add(&r->pointer, trilha_json_text(name));
  else
    trilha_buffer_add_char(&r->pointer, '*');
}

/* The path of a leaf in the innermost open container; array positions are "*". */
static trilha_text pointer_of(redaction *r, size_t key, bool masked) {
  trilha_buffer_clear(&r->pointer);
  for (size_t i = 1; i < r->depth; i++) add_step(r, r->frames[i].key, masked);
  add_step(r, key, masked);
  return trilha_buffer_text(&r->pointer);
}

/* --- data subjects ----------------------------------------------------------------------------------------- */

/* The value at `depth` (1: a member of the root) on the way to the current value `at`. */
static const trilha_json_value *on_the_way(const redaction *r, size_t depth, size_t at) {
  return &r->values[depth < r->depth ? r->frames[depth].at : at];
}

/* Follows a subject pointer. In an array, the token "*" selects the item that holds the current value `at`. */
static trilha_status find_subject(const redaction *r, trilha_text pointer, size_t at,
                                  const trilha_json_value **ret_subject, trilha_error *err) {
  const trilha_json_value *value = r->values;
  for (size_t begin = 0, depth = 0; value != NULL && begin < pointer.size; depth++) {
    size_t end = begin + 1;
    while (end < pointer.size && pointer.data[end] != '/') end++;
    trilha_text step = {pointer.data + begin, end - begin};
    if (value->type != TRILHA_JSON_ARRAY || !trilha_text_is(step, "/*"))
      value = trilha_json_pointer_find(value, step);
    else
      value = depth < r->depth && value == on_the_way(r, depth, at) ? on_the_way(r, depth + 1, at) : NULL;
    begin = end;
  }
  if (value == NULL || (value->type != TRILHA_JSON_STRING && value->type != TRILHA_JSON_NUMBER) || value->size == 0)
    return trilha_error_set(err, TRILHA_INVALID, "REDACTION_SUBJECT_MISSING",
                            "the payload names no data subject at \"%.*s\": send a non-empty string or a number there",
                            (int)pointer.size, pointer.data);
  *ret_subject = value;
  return TRILHA_OK;
}

static trilha_status no_key_store(trilha_error *err) {
  return trilha_error_set(err, TRILHA_INVALID, "REDACTION_SEAL_UNAVAILABLE",
                          "the type seals fields or salts hashes, and this publisher has no subject keys");
}

/* The current value's pointer with real indexes. */
static trilha_text exact_pointer(redaction *r, size_t key) {
  trilha_buffer_clear(&r->pointer);
  for (size_t i = 1; i <= r->depth; i++) {
    size_t step = i < r->depth ? r->frames[i].key : key;
    if (step == SIZE_MAX)
      trilha_buffer_add_format(&r->pointer, "/%u", (unsigned)r->frames[i - 1].index);
    else
      add_step(r, step, false);
  }
  return r->depth == 0 ? TRILHA_TEXT("") : trilha_buffer_text(&r->pointer);
}

/* The subject of the sealed value that holds the current one, if there is any. */
static trilha_subject_ref outer_subject(const redaction *r) {
  return r->depth == 0 ? (trilha_subject_ref){0} : r->frames[r->depth - 1].subject;
}

static trilha_status hand_over(redaction *r, size_t key, trilha_sealed_value *sealed, trilha_error *err) {
  if (r->request->seal == NULL) return no_key_store(err);
  sealed->pointer = exact_pointer(r, key);
  const trilha_status status = trilha_buffer_check(&r->pointer, err);
  if (r->depth != 0) r->frames[r->depth - 1].any = true;
  return status == TRILHA_OK ? r->request->seal(r->request->user, sealed, err) : status;
}

/* Hands the value to the caller if its rule seals it. *ret_subject: whose data it is; no value when it is not sealed.
 */
static trilha_status seal(redaction *r, size_t at, size_t key, trilha_subject_ref *ret_subject, trilha_error *err) {
  const trilha_json_value *subject = NULL;
  *ret_subject = outer_subject(r);
  if (r->seals == NULL || r->seals[at] == NULL || ret_subject->value != NULL || rule_at(r, at) == TRILHA_RULE_REMOVE)
    return TRILHA_OK;
  const trilha_status status = find_subject(r, subject_pointer(r, at), at, &subject, err);
  if (status != TRILHA_OK) return status;
  *ret_subject = trilha_rule_subject_ref(r->seals[at], subject);
  trilha_sealed_value sealed = {
      .value = &r->values[at], .subject = *ret_subject, .container = r->values[at].type >= TRILHA_JSON_ARRAY};
  return hand_over(r, key, &sealed, err);
}

/* A null is sealed like a value, also where only a sibling branch has the rule, as in anyOf [string, null]. If the
 * payload names no subject, it is nobody's data and stays. */
static trilha_status seal_null(redaction *r, size_t at, size_t key, trilha_subject_ref *ret_subject,
                               trilha_error *err) {
  const uint8_t own = rule_at(r, at);
  const trilha_json_value *subject = NULL;
  trilha_sealed_value sealed = {.value = &r->values[at]};
  *ret_subject = outer_subject(r);
  if (ret_subject->value != NULL || (own != TRILHA_RULE_NONE && own != TRILHA_RULE_SEAL)) return TRILHA_OK;
  const trilha_json_value *rule = trilha_position_seal(position_at(r, r->depth, key), &sealed.container);
  if (own == TRILHA_RULE_SEAL) rule = r->seals[at];
  if (rule == NULL || find_subject(r, trilha_rule_subject(rule), at, &subject, NULL) != TRILHA_OK) return TRILHA_OK;
  sealed.subject = *ret_subject = trilha_rule_subject_ref(rule, subject);
  return hand_over(r, key, &sealed, err);
}

/* Prefers a rule that applies to this payload, because branches may name different kinds. */
static const trilha_json_value *find_salt_rule(const redaction *r) {
  const trilha_text pointer = r->request->salt_subject;
  const trilha_json_value *root = trilha_outline_root(r->request->schema), *rule = NULL;
  for (size_t at = 0; r->seals != NULL && at < r->request->document->count; at++)
    if (r->seals[at] != NULL && trilha_text_equal(subject_pointer(r, at), pointer)) return r->seals[at];
  do rule = trilha_rule_next_seal(root, rule);
  while (rule != NULL && !trilha_text_equal(trilha_rule_subject(rule), pointer));
  return rule;
}

static trilha_status find_salt_subject(redaction *r, size_t at, trilha_subject_ref *ret_subject, trilha_error *err) {
  if (!r->salt_rule_known) r->salt_rule = find_salt_rule(r);
  r->salt_rule_known = true;
  *ret_subject = trilha_rule_subject_ref(r->salt_rule, NULL);
  return find_subject(r, r->request->salt_subject, at, &ret_subject->value, err);
}

/* --- writing ----------------------------------------------------------------------------------------------- */

static void begin_item(redaction *r, size_t key) {
  if (r->frames[r->depth - 1].written) trilha_buffer_add_char(r->out, ',');
  if (key == SIZE_MAX) return;
  trilha_json_write_string(r->out, trilha_json_text(&r->values[key]));
  trilha_buffer_add_char(r->out, ':');
}

/* Ends a value of the innermost container. An item that was left out becomes null, so that the others stay in place. */
static void end_item(redaction *r, size_t key, bool stored) {
  frame *f = &r->frames[r->depth - 1];
  if (stored) {
    f->any = f->written = true;
  } else if (key == SIZE_MAX) {
    trilha_buffer_add_string(r->out, f->written ? ",null" : "null");
    f->written = true;
  }
  f->index++;
}

static trilha_status write_hashed(redaction *r, size_t at, size_t key, trilha_subject_ref subject, trilha_error *err) {
  const trilha_redaction_request *request = r->request;
  const trilha_json_value *leaf = &r->values[at];
  if (leaf->type == TRILHA_JSON_STRING && trilha_token_is(trilha_json_text(leaf))) { /* never hashed twice */
    trilha_json_write(r->out, leaf);
    return TRILHA_OK;
  }
  if (request->keyring == NULL)
    return trilha_error_set(err, TRILHA_INVALID, "REDACTION_KEY_MISSING",
                            "a field has the rule hash, but no keyring was given: open with a keyring");
  unsigned char bytes[TRILHA_SUBJECT_SALT_SIZE];
  trilha_text salt = {NULL, 0};
  trilha_status status = TRILHA_OK;
  if (request->salt_subject.data != NULL) {
    if (request->salt == NULL) return no_key_store(err);
    if (subject.value == NULL) status = find_salt_subject(r, at, &subject, err);
    if (status == TRILHA_OK) status = request->salt(request->user, &subject, bytes, err);
    salt = (trilha_text){(const char *)bytes, sizeof bytes};
  }
  trilha_buffer_add_char(r->out, '"');
  trilha_text pointer = pointer_of(r, key, false);
  if (status == TRILHA_OK) status = trilha_buffer_check(&r->pointer, err);
  if (status == TRILHA_OK)
    status = trilha_token_write(&r->work, trilha_keyring_newest(request->keyring), pointer, leaf, salt, r->out, err);
  if (salt.data != NULL) explicit_bzero(bytes, sizeof bytes);
  trilha_buffer_add_char(r->out, '"');
  return status;
}

/* A decimal in a string stays a string. */
static trilha_status write_rounded(redaction *r, const trilha_json_value *leaf, uint8_t rule, trilha_error *err) {
  char room[TRILHA_DECIMAL_TEXT_MAX + 2];
  if (leaf->type == TRILHA_JSON_STRING) trilha_buffer_add_char(r->out, '"');
  trilha_status status =
      trilha_number_write_rounded(r->out, trilha_leaf_decimal(leaf, room), (unsigned)(rule - TRILHA_RULE_ROUND), err);
  if (leaf->type == TRILHA_JSON_STRING) trilha_buffer_add_char(r->out, '"');
  return status;
}

static void count_removed(redaction *r, size_t at, size_t key, bool sealed) {
  r->counts.removed++;
  if ((r->marks[at] & MARK_RULE) != TRILHA_RULE_NONE || sealed) return;
  r->counts.removed_without_rule++;
  if (r->request->unruled != NULL) r->request->unruled(r->request->user, pointer_of(r, key, true));
}

/* What is stored of a leaf: KEEP, HASH, a rounding or REMOVE. */
static uint8_t leaf_rule(redaction *r, size_t at, size_t key, bool sealed) {
  const trilha_json_value *leaf = &r->values[at];
  uint8_t rule = rule_at(r, at);
  if (leaf->type == TRILHA_JSON_NULL) {
    if (sealed && (rule == TRILHA_RULE_SEAL || (rule == TRILHA_RULE_NONE && outer_subject(r).value == NULL)))
      return TRILHA_RULE_REMOVE;
    if (rule == TRILHA_RULE_NONE && !schema_stores(r, key, true)) return TRILHA_RULE_REMOVE;
    return rule == TRILHA_RULE_REMOVE ? TRILHA_RULE_REMOVE : TRILHA_RULE_KEEP;
  }
  if (rule == TRILHA_RULE_NONE || rule == TRILHA_RULE_SEAL || rule == TRILHA_RULE_REMOVE) return TRILHA_RULE_REMOVE;
  if (trilha_rule_rounds(rule) && !can_round(leaf)) return TRILHA_RULE_REMOVE;
  if (key != SIZE_MAX && coordinate_alone(r, key, rule)) return TRILHA_RULE_REMOVE;
  return rule == TRILHA_RULE_WHOLE ? TRILHA_RULE_KEEP : rule;
}

static trilha_status redact_leaf(redaction *r, size_t at, size_t key, trilha_error *err) {
  const trilha_json_value *leaf = &r->values[at];
  trilha_subject_ref subject = {0};
  trilha_status status = TRILHA_OK;
  if (leaf->type == TRILHA_JSON_NULL)
    status = seal_null(r, at, key, &subject, err);
  else if (r->seals != NULL)
    status = seal(r, at, key, &subject, err);
  if (status != TRILHA_OK) return status;
  uint8_t rule = leaf_rule(r, at, key, subject.value != NULL);
  if (rule != TRILHA_RULE_KEEP && subject.value == NULL) r->counts.lost++;
  if (rule != TRILHA_RULE_REMOVE) begin_item(r, key);
  if (rule == TRILHA_RULE_REMOVE) {
    count_removed(r, at, key, subject.value != NULL);
  } else if (rule == TRILHA_RULE_KEEP) {
    r->counts.kept++;
    trilha_json_write(r->out, leaf);
  } else if (rule == TRILHA_RULE_HASH) {
    r->counts.hashed++;
    status = write_hashed(r, at, key, subject, err);
  } else {
    r->counts.rounded++;
    status = write_rounded(r, leaf, rule, err);
  }
  end_item(r, key, rule != TRILHA_RULE_REMOVE);
  return status;
}

/* --- containers -------------------------------------------------------------------------------------------- */

static trilha_status open_container(redaction *r, size_t at, size_t key, trilha_error *err) {
  frame f = {.at = at, .end = at + (size_t)r->values[at].u.extent, .key = key, .out_start = r->out->size};
  f.keeps = rule_at(r, at) == TRILHA_RULE_WHOLE;
  trilha_status status = seal(r, at, key, &f.subject, err);
  if (r->depth != 0) begin_item(r, key);
  r->frames[r->depth++] = f;
  trilha_buffer_add_char(r->out, r->values[at].type == TRILHA_JSON_OBJECT ? '{' : '[');
  return status;
}

static void close_container(redaction *r) {
  const frame *f = &r->frames[--r->depth];
  bool stored = f->any || f->keeps || r->depth == 0 || schema_stores(r, f->key, false);
  if (stored) {
    trilha_buffer_add_char(r->out, r->values[f->at].type == TRILHA_JSON_OBJECT ? '}' : ']');
  } else if (r->out->failed == TRILHA_OK) {
    r->out->size = f->out_start;
    r->out->data[f->out_start] = '\0';
  }
  if (!stored && f->subject.value == NULL) r->counts.lost++;
  if (r->depth != 0) end_item(r, f->key, stored);
}

/* A container that goes whole, because a rule on it says so. Keys are values of the flat document, but no leaves. */
static void remove_container(redaction *r, size_t at) {
  const trilha_json_value *v = &r->values[at], *end = trilha_json_next(v);
  uint64_t scalars = 0, keys = 0;
  for (; v < end; v++) {
    scalars += v->type < TRILHA_JSON_ARRAY;
    keys += v->type == TRILHA_JSON_OBJECT ? v->size : 0;
  }
  r->counts.removed += (uint32_t)(scalars - keys);
  if (outer_subject(r).value == NULL) r->counts.lost++;
}

static bool container_goes(const redaction *r, size_t at) {
  return (r->marks[at] & MARK_RULE) != TRILHA_RULE_NONE && rule_at(r, at) == TRILHA_RULE_REMOVE;
}

static trilha_status walk(redaction *r, trilha_error *err) {
  trilha_status status = open_container(r, 0, SIZE_MAX, err);
  size_t at = 1;
  while (status == TRILHA_OK && r->depth != 0 && r->out->failed == TRILHA_OK) {
    const frame *top = &r->frames[r->depth - 1];
    if (at == top->end) {
      close_container(r);
      continue;
    }
    size_t key = r->values[top->at].type == TRILHA_JSON_OBJECT ? at++ : SIZE_MAX;
    if (r->values[at].type < TRILHA_JSON_ARRAY) {
      status = redact_leaf(r, at++, key, err);
    } else if (container_goes(r, at)) {
      remove_container(r, at);
      end_item(r, key, false);
      at += (size_t)r->values[at].u.extent;
    } else {
      status = open_container(r, at++, key, err);
    }
  }
  return status == TRILHA_OK ? trilha_buffer_check(r->out, err) : status;
}

/* The root counts as the payload itself: "remover" there leaves an empty object. */
static trilha_status write_redacted(redaction *r, trilha_error *err) {
  if (!container_goes(r, 0)) return walk(r, err);
  remove_container(r, 0);
  trilha_buffer_add_string(r->out, r->values[0].type == TRILHA_JSON_OBJECT ? "{}" : "[]");
  return trilha_buffer_check(r->out, err);
}

static trilha_status run(redaction *r, trilha_error *err) {
  const trilha_redaction_request *request = r->request;
  size_t frames = ((size_t)request->document->depth + 1) * sizeof(frame);
  char *memory = calloc(1, frames + request->document->count);
  if (memory == NULL) return trilha_error_no_memory(err);
  r->frames = (frame *)(void *)memory;
  r->marks = (uint8_t *)memory + frames;
  trilha_status status =
      trilha_schema_annotate(request->schema, request->document, request->keys, request->scratch, mark, r, err);
  if (status == TRILHA_NO_MEMORY) status = trilha_error_no_memory(err);
  if (status == TRILHA_OK) status = write_redacted(r, err);
  if (r->positions != NULL) {
    r->no_positions |= r->positions->analysis.no_memory;
    trilha_positions_return(r->positions);
  }
  if (status == TRILHA_OK && r->no_positions) status = trilha_error_no_memory(err);
  free((void *)r->seals);
  free(memory);
  return status;
}

trilha_status trilha_redact_request(const trilha_redaction_request *request, trilha_buffer *out,
                                    trilha_redaction_counts *ret_counts, trilha_error *err) {
  const trilha_json_document *document = request->document;
  TRILHA_ASSERT(document->count != 0);
  if (document->values[0].type < TRILHA_JSON_ARRAY)
    return trilha_error_set(err, TRILHA_INVALID, "PAYLOAD_NOT_OBJECT", "only an object or array can be redacted");
  redaction r = {
      .values = document->values, .schema_keys = trilha_schema_keys(request->schema), .request = request, .out = out};
  r.keys_are_schemas = request->keys != NULL && request->keys == r.schema_keys;
  trilha_token_work_init(&r.work, request->tipo);
  size_t before = out->size, bound = out->max, ceiling = before + TRILHA_REDACTED_BYTES_MAX;
  out->max = bound == 0 || bound > ceiling ? ceiling : bound;
  trilha_status status = run(&r, err);
  out->max = bound;
  trilha_token_work_done(&r.work);
  trilha_buffer_done(&r.pointer);
  if (status == TRILHA_OK && ret_counts != NULL) *ret_counts = r.counts;
  return status;
}

trilha_status trilha_redact(const trilha_schema *schema, const trilha_json_document *document,
                            const trilha_json_keys *keys, trilha_schema_scratch *scratch, trilha_text tipo,
                            const trilha_keyring *keyring, trilha_buffer *out, trilha_redaction_counts *ret_counts,
                            trilha_redaction_unruled unruled, void *user, trilha_error *err) {
  trilha_redaction_request request = {.schema = schema,
                                      .document = document,
                                      .keys = keys,
                                      .scratch = scratch,
                                      .tipo = tipo,
                                      .keyring = keyring,
                                      .user = user,
                                      .unruled = unruled};
  return trilha_redact_request(&request, out, ret_counts, err);
}
