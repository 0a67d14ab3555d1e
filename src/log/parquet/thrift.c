/* parquet/thrift: the part of Thrift's compact protocol that archive files use. */
#include "base/assert.h"
#include "parquet/parquet_internal.h"

enum { LONG_LIST = 15 }; /* in place of a count that needs more than four bits */

void trilha_thrift_put_varint(trilha_buffer *out, uint64_t value) {
  for (; value >= 0x80; value >>= 7) trilha_buffer_add_char(out, (char)(value | 0x80));
  trilha_buffer_add_char(out, (char)value);
}

static void put_field(trilha_thrift_writer *w, int id, trilha_thrift_type type) {
  if (id == 0) return;
  int delta = id - w->last_id[w->depth];
  TRILHA_ASSERT(delta > 0 && delta < 16);
  trilha_buffer_add_char(w->out, (char)(delta << 4 | (int)type));
  w->last_id[w->depth] = id;
}

static uint64_t zigzag(int64_t value) {
  return (uint64_t)value << 1 ^ (value < 0 ? UINT64_MAX : 0);
}

void trilha_thrift_put_bool(trilha_thrift_writer *w, int id, bool value) {
  put_field(w, id, value ? TRILHA_THRIFT_TRUE : TRILHA_THRIFT_FALSE);
}

void trilha_thrift_put_i32(trilha_thrift_writer *w, int id, int64_t value) {
  put_field(w, id, TRILHA_THRIFT_I32);
  trilha_thrift_put_varint(w->out, zigzag(value));
}

void trilha_thrift_put_i64(trilha_thrift_writer *w, int id, int64_t value) {
  put_field(w, id, TRILHA_THRIFT_I64);
  trilha_thrift_put_varint(w->out, zigzag(value));
}

void trilha_thrift_put_binary(trilha_thrift_writer *w, int id, trilha_text value) {
  put_field(w, id, TRILHA_THRIFT_BINARY);
  trilha_thrift_put_varint(w->out, value.size);
  trilha_buffer_add_text(w->out, value);
}

void trilha_thrift_put_list(trilha_thrift_writer *w, int id, trilha_thrift_type element, size_t count) {
  put_field(w, id, TRILHA_THRIFT_LIST);
  trilha_buffer_add_char(w->out, (char)((count < LONG_LIST ? count : LONG_LIST) << 4 | (size_t)element));
  if (count >= LONG_LIST) trilha_thrift_put_varint(w->out, count);
}

void trilha_thrift_begin(trilha_thrift_writer *w, int id) {
  put_field(w, id, TRILHA_THRIFT_STRUCT);
  TRILHA_ASSERT(w->depth + 1 < TRILHA_THRIFT_DEPTH_MAX);
  w->last_id[++w->depth] = 0;
}

void trilha_thrift_end(trilha_thrift_writer *w) {
  trilha_buffer_add_char(w->out, TRILHA_THRIFT_STOP);
  w->depth--;
}

/* --- reading ------------------------------------------------------------------------------------------------------ */

void trilha_thrift_fail(trilha_thrift_reader *r) {
  *r = (trilha_thrift_reader){.rest = TRILHA_TEXT(""), .failed = true};
}

trilha_text trilha_thrift_get_bytes(trilha_thrift_reader *r, uint64_t size) {
  if (size > r->rest.size) {
    trilha_thrift_fail(r);
    return r->rest;
  }
  trilha_text bytes = {r->rest.data, size};
  r->rest = (trilha_text){r->rest.data + size, r->rest.size - size};
  return bytes;
}

static unsigned get_byte(trilha_thrift_reader *r) {
  trilha_text byte = trilha_thrift_get_bytes(r, 1);
  return byte.size == 0 ? 0 : (unsigned char)byte.data[0];
}

uint64_t trilha_thrift_get_varint(trilha_thrift_reader *r) {
  uint64_t value = 0;
  for (unsigned shift = 0; shift < 64; shift += 7) {
    unsigned byte = get_byte(r);
    value |= (uint64_t)(byte & 0x7f) << shift;
    if (byte < 0x80) return r->failed ? 0 : value;
  }
  trilha_thrift_fail(r);
  return 0;
}

int64_t trilha_thrift_get_integer(trilha_thrift_reader *r) {
  uint64_t value = trilha_thrift_get_varint(r);
  return (int64_t)(value >> 1 ^ ((value & 1) != 0 ? UINT64_MAX : 0));
}

trilha_text trilha_thrift_get_binary(trilha_thrift_reader *r) {
  return trilha_thrift_get_bytes(r, trilha_thrift_get_varint(r));
}

static size_t get_any_list(trilha_thrift_reader *r, int *ret_element) {
  unsigned head = get_byte(r);
  uint64_t count = head >> 4 == LONG_LIST ? trilha_thrift_get_varint(r) : head >> 4;
  *ret_element = (int)(head & 15);
  if (count > r->rest.size) trilha_thrift_fail(r);
  return r->failed ? 0 : count;
}

size_t trilha_thrift_get_list(trilha_thrift_reader *r, trilha_thrift_type element) {
  int found = 0;
  size_t count = get_any_list(r, &found);
  if (found != (int)element) trilha_thrift_fail(r);
  return r->failed ? 0 : count;
}

bool trilha_thrift_next(trilha_thrift_reader *r, trilha_thrift_field *field) {
  unsigned head = get_byte(r);
  if (head == TRILHA_THRIFT_STOP) return false;
  *field = (trilha_thrift_field){field->id + (int)(head >> 4), (int)(head & 15)};
  if (head >> 4 == 0 || field->id > INT16_MAX) trilha_thrift_fail(r);
  return !r->failed;
}

/* The recursion ends at TRILHA_THRIFT_DEPTH_MAX. */
static void skip(trilha_thrift_reader *r, int type, int depth) {
  const bool may_nest = depth < TRILHA_THRIFT_DEPTH_MAX;
  if (type == TRILHA_THRIFT_I32 || type == TRILHA_THRIFT_I64) {
    trilha_thrift_get_varint(r);
  } else if (type == TRILHA_THRIFT_BINARY) {
    trilha_thrift_get_binary(r);
  } else if (type == TRILHA_THRIFT_LIST && may_nest) {
    int element = 0;
    size_t count = get_any_list(r, &element);
    if (element < TRILHA_THRIFT_I32) trilha_thrift_fail(r);
    for (size_t i = 0; i < count && !r->failed; i++) skip(r, element, depth + 1);
  } else if (type == TRILHA_THRIFT_STRUCT && may_nest) {
    for (trilha_thrift_field field = {0}; trilha_thrift_next(r, &field);) skip(r, field.type, depth + 1);
  } else if (type != TRILHA_THRIFT_TRUE && type != TRILHA_THRIFT_FALSE) {
    trilha_thrift_fail(r);
  }
}

void trilha_thrift_skip(trilha_thrift_reader *r, int type) {
  skip(r, type, 0);
}
