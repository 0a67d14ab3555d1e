/* story/ids: a set of ids, as a sorted array of terminated texts. */
#include "story/story_internal.h"

enum { SIZE = TRILHA_UUID_TEXT_SIZE };

size_t trilha_id_set_count(const trilha_id_set *set) {
  return set->sorted.size / SIZE;
}

trilha_text trilha_id_set_at(const trilha_id_set *set, size_t index) {
  return (trilha_text){set->sorted.data + index * SIZE, SIZE - 1};
}

static size_t count_below(const trilha_id_set *set, trilha_text id) {
  size_t low = 0, high = trilha_id_set_count(set);
  while (low < high) {
    const size_t middle = low + (high - low) / 2;
    if (trilha_text_compare(trilha_id_set_at(set, middle), id) < 0)
      low = middle + 1;
    else
      high = middle;
  }
  return low;
}

bool trilha_id_set_has(const trilha_id_set *set, trilha_text id) {
  const size_t index = count_below(set, id);
  return index < trilha_id_set_count(set) && trilha_text_equal(trilha_id_set_at(set, index), id);
}

void trilha_id_set_add(trilha_id_set *set, trilha_text id) {
  if (id.size != SIZE - 1 || trilha_id_set_has(set, id)) return;
  const size_t at = count_below(set, id) * SIZE, moved = set->sorted.size - at;
  trilha_buffer_append(&set->sorted, (const char[SIZE]){0}, SIZE);
  if (set->sorted.failed != TRILHA_OK) return;
  memmove(set->sorted.data + at + SIZE, set->sorted.data + at, moved);
  memcpy(set->sorted.data + at, id.data, id.size);
}

void trilha_id_set_merge(trilha_id_set *set, const trilha_id_set *other) {
  for (size_t i = 0; i < trilha_id_set_count(other); i++) trilha_id_set_add(set, trilha_id_set_at(other, i));
  if (other->sorted.failed != TRILHA_OK) set->sorted.failed = other->sorted.failed;
}

void trilha_id_set_write(const trilha_id_set *set, trilha_buffer *out) {
  trilha_buffer_add_char(out, '[');
  for (size_t i = 0; i < trilha_id_set_count(set); i++)
    trilha_buffer_add_format(out, "%s\"%s\"", i == 0 ? "" : ",", trilha_id_set_at(set, i).data);
  trilha_buffer_add_char(out, ']');
  if (set->sorted.failed != TRILHA_OK) out->failed = set->sorted.failed;
}
