/* registry/typescript_internal: what the files of the TypeScript generator share. Private header. */
#ifndef TRILHA_REGISTRY_TYPESCRIPT_INTERNAL_H
#define TRILHA_REGISTRY_TYPESCRIPT_INTERNAL_H

#include "base/table.h"
#include "redaction/explain.h"

#define TRILHA_TS_ANY_OBJECT "{ [key: string]: unknown }"
#define TRILHA_TS_NO_MEMBERS "{ [key: string]: never }"

/* The file that is being written. Running out of memory sets `no_memory`, and makes texts empty. */
typedef struct trilha_ts_module {
  trilha_buffer *out;
  trilha_arena arena;   /* holds the names */
  trilha_table names;   /* how often each was claimed */
  trilha_table members; /* of the type whose versions are being listed */
  bool no_memory;
} trilha_ts_module;

/* --- typescript_text.c --- */

void trilha_ts_add_string(trilha_buffer *out, trilha_text text);
/* A property's name, in quotes unless it is an identifier. */
void trilha_ts_add_key(trilha_buffer *out, trilha_text name);
/* To TypeScript, an object that lacks a member of this name has the function that it inherits. */
bool trilha_ts_is_inherited(trilha_text name);
/* The type whose only value is `value`. */
void trilha_ts_add_literal(trilha_buffer *out, const trilha_json_value *value);
/* A documentation comment and a line break; nothing for an empty text. */
void trilha_ts_add_comment(trilha_buffer *out, const char *indent, trilha_text text);
/* Appends a type's text with its further lines indented by one level. */
void trilha_ts_add_indented(trilha_buffer *out, const char *text);
/* Appends the words of `text` in PascalCase. */
void trilha_ts_add_words(trilha_buffer *out, trilha_text text);
/* Returns `wanted`, with a number after it if the module has that name already. */
const char *trilha_ts_claim_name(trilha_ts_module *module, const trilha_buffer *wanted);

/* --- typescript_types.c --- */

/* Declares the type `published` of the schema's payloads, `stored` of the same after redaction, and those that they
 * refer to. */
void trilha_ts_declare(trilha_ts_module *module, const trilha_schema *schema, const trilha_explanation *explanation,
                       trilha_text description, const char *published, const char *stored);

#endif
