/* input/records: splits a stream into JSON texts, in linear time and bounded memory.
 *
 * The stream holds one value a line (NDJSON), pretty-printed objects, or one array whose items are the records; its
 * first line decides which. Records are not validated here: a malformed one is returned for the parser to refuse. */
#ifndef TRILHA_INPUT_RECORDS_H
#define TRILHA_INPUT_RECORDS_H

#include "input/input.h"

typedef enum trilha_records_layout {
  TRILHA_RECORDS_UNKNOWN = 0,
  TRILHA_RECORDS_LINES,
  TRILHA_RECORDS_OBJECTS,
  TRILHA_RECORDS_ARRAY
} trilha_records_layout;

/* Where a scan stands within one JSON text. */
typedef struct trilha_records_nesting {
  size_t depth;
  uint64_t objects; /* one bit for each open container, the innermost lowest; set for an object */
  bool in_string, escaped;
  char previous; /* the last character that was not white space */
  bool at_line_start;
} trilha_records_nesting;

/* A line inside a record that begins with a brace. It is a member of that record, or the line after a malformed one. */
typedef struct trilha_records_inner_line {
  enum { TRILHA_INNER_NONE, TRILHA_INNER_SCANNING, TRILHA_INNER_WHOLE_OBJECT } state;
  size_t offset, depth; /* from the record's start; before the brace */
  int64_t line;
} trilha_records_inner_line;

typedef struct trilha_records {
  size_t record_max;
  bool only_objects;
  trilha_input_decoder decoder;
  trilha_buffer text;
  size_t start, scanned; /* in text: the current record's first byte, and the first byte not yet examined */
  trilha_records_layout layout;
  trilha_records_nesting nesting;
  trilha_records_inner_line inner;
  int64_t array_line;    /* where the open array begins */
  bool array_has_commas; /* between its items below its first line, or after an inner line */
  bool in_record, skipping, ended;
  bool after_close, after_cr; /* the text so far ends with } or ], and then with blanks among which is a CR */
  int64_t line;               /* where the record returned last begins, from 1 */
  int64_t scan_line;          /* the line of `scanned` */
} trilha_records;

/* `record_max` bounds one record, in bytes. With `only_objects` an array on one line is a list of records; without, it
 * is one record. */
void trilha_records_init(trilha_records *records, size_t record_max, bool only_objects);
void trilha_records_done(trilha_records *records);
/* Adds the next bytes; empty `bytes` mark the end. Fails as the decoder does.
 */
trilha_status trilha_records_feed(trilha_records *records, trilha_text bytes, trilha_error *err) TRILHA_MUST_USE;
/* Returns the next record, valid until the next feed. It is absent when more bytes are needed or the stream has ended.
 * Both errors concern one record, and the caller may go on: LIMIT (LINE_TOO_LONG) for a record that was skipped,
 * INVALID (JSON_SYNTAX) for an array without its end. */
trilha_status trilha_records_next(trilha_records *records, trilha_text *ret_record, trilha_error *err) TRILHA_MUST_USE;

/* Whether a text that was meant as one value starts with two objects, or with an array of two. For hints. */
bool trilha_records_are_several(trilha_text text);

#endif
