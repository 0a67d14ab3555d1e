/* person/mentions: finds a subject's value as a whole word in a message that no rule attributes to it.
 *
 * An erased mention has only the value's size and hash. So every search asks for the words of one size. */
#include <strings.h>

#include "person/person_internal.h"
#include "redaction/subjects.h"

enum {
  DISTINCT_DIGITS = 9, /* a number this long, such as a tax id or a phone number, is not met by chance */
  DISTINCT_BYTES = 32, /* nor is an id this long, such as a UUID, whatever punctuation joins to it */
};

/* --- words ------------------------------------------------------------------------------------------------- */

static bool is_digit(char c) {
  return c >= '0' && c <= '9';
}

static bool is_continuation(char c) {
  return ((unsigned char)c & 0xc0) == 0x80;
}

/* Whether the character that has the byte `at` is a letter, a digit or "_". The letters beyond ASCII are those from
 * U+00C0 to U+1FFF. After them come punctuation, symbols, and scripts that put no spaces between words. */
static bool is_letter(trilha_text text, size_t at) {
  while (at > 0 && is_continuation(text.data[at])) at--;
  const unsigned char c = (unsigned char)text.data[at];
  return is_digit((char)c) || c == '_' || ((c | 0x20) >= 'a' && (c | 0x20) <= 'z') || (c >= 0xc3 && c <= 0xe1);
}

static bool is_number(trilha_text text) {
  for (size_t i = 0; i < text.size; i++)
    if (!is_digit(text.data[i])) return false;
  return true;
}

static bool is_one_of(char c, const char *list) {
  return c != '\0' && strchr(list, c) != NULL;
}

/* Whether `word` goes on in `text` beyond its byte `edge`, in the direction `step`. Punctuation can join too: 17 is
 * not in c-17 or in 10:17, c-17 is not in c-17-2, and ana@x.org is not in maria.ana@x.org. */
static bool goes_on(trilha_text text, trilha_text word, size_t edge, int step) {
  const size_t next = edge + (size_t)step, beyond = next + (size_t)step; /* they wrap around before the text */
  if (next >= text.size || !is_letter(text, edge)) return false;
  /* The "n" of an escape, in a text that is itself JSON. */
  if (step < 0 && beyond < text.size && text.data[beyond] == '\\' && is_one_of(text.data[next], "nrt")) return false;
  if (word.size >= DISTINCT_BYTES && is_one_of(text.data[next], "_-.") && trilha_text_find(word, '@') == NULL)
    return false;
  if (is_letter(text, next)) return true;
  if (beyond >= text.size || !is_letter(text, beyond)) return false;
  const bool between_digits = is_digit(text.data[edge]) && is_digit(text.data[beyond]);
  if (is_one_of(text.data[next], "-.")) return between_digits || is_number(word) || trilha_text_find(word, '@') != NULL;
  return between_digits && is_one_of(text.data[next], ",:/") && is_number(word);
}

typedef struct search {
  const trilha_person *p;
  size_t size;
  trilha_mention_search *erased; /* NULL: it looks for the request's subject */
  bool in_anothers;              /* the message is attributed to other subjects */
  bool found;
} search;

static trilha_status try_word(search *s, trilha_text word, bool is_whole_text, trilha_error *err) {
  /* In another person's message, a short number is far more often an amount or a house than this person. */
  if (s->in_anothers && word.size < DISTINCT_DIGITS && is_number(word)) return TRILHA_OK;
  if (s->erased == NULL) {
    s->found = trilha_mention_words_equal(word, s->p->request->subject);
    return TRILHA_OK;
  }
  trilha_sealer *sealer = trilha_bus_sealer(s->p->parts->bus);
  trilha_status status = trilha_mention_search_try(sealer, s->erased, word, true, err);
  if (status == TRILHA_OK && is_whole_text && !s->in_anothers)
    status = trilha_mention_search_try(sealer, s->erased, word, false, err);
  s->found = s->erased->found;
  return status;
}

static trilha_status search_text(search *s, trilha_text text, trilha_error *err) {
  trilha_status status = TRILHA_OK;
  for (size_t at = 0; status == TRILHA_OK && !s->found && at + s->size <= text.size; at++) {
    const trilha_text word = {text.data + at, s->size};
    if (!goes_on(text, word, at, -1) && !goes_on(text, word, at + s->size - 1, 1))
      status = try_word(s, word, word.size == text.size, err);
  }
  return status;
}

/* --- messages ---------------------------------------------------------------------------------------------- */

/* Any amount may equal a numeric subject, so a number counts only under a name that ends in "id". */
static bool is_numeric_id(const trilha_json_value *value) {
  const trilha_json_value *key = value - 1;
  return value->type == TRILHA_JSON_NUMBER && key->type == TRILHA_JSON_STRING && key->size >= 2 &&
         strncasecmp(key->u.text + key->size - 2, "id", 2) == 0;
}

typedef struct own_id {
  const trilha_json_value *value;
  bool found;
} own_id;

static trilha_status compare_id(void *user, const trilha_subject_ref *subject, trilha_error *err) {
  own_id *id = user;
  id->found |= subject->value == id->value;
  return TRILHA_OK;
}

/* The id of a message's own subject may be spelled like the person's, and be of another kind. */
static bool names_its_subject(const search *s, const trilha_mention_place *place, const trilha_json_value *value) {
  own_id id = {value, false};
  for (size_t i = 0; i < TRILHA_PERSON_COUNT(trilha_person_rules, &s->p->rules); i++) {
    const trilha_person_rules *rules = &TRILHA_PERSON_ITEMS(const trilha_person_rules, &s->p->rules)[i];
    if (trilha_text_equal(rules->tipo, place->tipo))
      (void)!trilha_redaction_named_subjects(rules->schema, place->root, compare_id, &id, NULL);
  }
  return id.found;
}

static trilha_status search_message(search *s, const trilha_mention_place *place, trilha_error *err) {
  const trilha_json_value *root = place->root, *mark = trilha_json_member(root, TRILHA_ERASED_MEMBER);
  trilha_status status = s->in_anothers ? TRILHA_OK : search_text(s, place->aggregate_key, err);
  /* In a payload that does not parse, an escape may touch the value, so any part counts. */
  for (size_t at = 0; root == NULL && status == TRILHA_OK && !s->found && at + s->size <= place->payload.size; at++)
    status = try_word(s, (trilha_text){place->payload.data + at, s->size}, true, err);
  if (root == NULL) return status;
  for (const trilha_json_value *at = root + 1; status == TRILHA_OK && !s->found && at < trilha_json_next(root); at++) {
    if (at == mark) {
      at = trilha_json_next(mark) - 1;
    } else if (at->type == TRILHA_JSON_STRING || is_numeric_id(at)) {
      status = search_text(s, (trilha_text){at->u.text, at->size}, err);
      if (s->found && s->in_anothers && names_its_subject(s, place, at)) s->found = false;
      if (s->erased != NULL) s->erased->found = s->found;
    }
  }
  return status;
}

bool trilha_person_is_mentioned(const trilha_person *p, const trilha_mention_place *place) {
  search s = {.p = p, .size = p->request->subject.size, .in_anothers = place->is_anothers};
  return s.size != 0 && search_message(&s, place, NULL) == TRILHA_OK && s.found;
}

/* The values of one size are adjacent in the list. */
trilha_status trilha_person_find_erased_mention(const trilha_person *p, const trilha_mention_place *place,
                                                trilha_mention_search *erased, trilha_error *err) {
  search s = {.p = p, .erased = erased, .in_anothers = place->is_anothers};
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && !s.found && i < trilha_targets_mention_count(erased->targets); i++) {
    if (trilha_targets_mention_at(erased->targets, i).value_size == s.size) continue;
    s.size = trilha_targets_mention_at(erased->targets, i).value_size;
    status = search_message(&s, place, err);
  }
  return status;
}
