/* redaction/sealing: redaction with sealed fields and per-type options. The redaction pass finds the values to seal and
 * their data subjects; the caller encrypts and stores them. */
#ifndef TRILHA_REDACTION_SEALING_H
#define TRILHA_REDACTION_SEALING_H

#include "redaction/redaction.h"

/* The keyword at a schema's root that holds the options of a type version. */
#define TRILHA_TYPE_OPTIONS_KEYWORD "x-trilha"

typedef struct trilha_type_options {
  int64_t sealed_ttl_s;     /* "validade_selados": lifetime of sealed values in seconds; 0: they never expire */
  trilha_text salt_subject; /* "hash_por_titular": pointer to the subject whose salt goes into hashes; or absent */
  bool require_compatible;  /* "compatibilidade": "exigir" */
} trilha_type_options;

/* Reads the options of a schema's root. Texts are borrowed from it. Returns INVALID, code SCHEMA_OPTION_INVALID, for an
 * unknown or malformed option; the well-formed ones are set in either case. */
trilha_status trilha_type_options_read(const trilha_json_value *root, trilha_type_options *ret_options,
                                       trilha_error *err);

/* Works like trilha_redaction_check(), with the checks that only a new version must pass: its options, and near misses
 * of the keyword (REDACTION_KEYWORD_MISSPELT). */
trilha_status trilha_redaction_check_new(const trilha_json_document *schema, trilha_error *err) TRILHA_MUST_USE;

/* The "forma" of a rule: which spellings of a value are one subject. */
typedef enum trilha_subject_form {
  TRILHA_FORM_EXACT = 0, /* except for the case of a UUID */
  TRILHA_FORM_DIGITS,
  TRILHA_FORM_LOWER_CASE,
  TRILHA_FORM_ALPHANUMERIC,
  TRILHA_FORMS
} trilha_subject_form;

/* A data subject as a payload and its rule name it. */
typedef struct trilha_subject_ref {
  const trilha_json_value *value; /* a non-empty string or a number */
  trilha_text kind;               /* the rule's "categoria"; may be absent */
  trilha_subject_form form;
} trilha_subject_ref;

/* One value to seal. Everything is borrowed for the duration of the callback. */
typedef struct trilha_sealed_value {
  trilha_text pointer;            /* JSON Pointer with real indexes; "" for the whole payload */
  const trilha_json_value *value; /* a leaf, object or array */
  trilha_subject_ref subject;
  bool container; /* it is an object or array, or a null where the schema describes one */
} trilha_sealed_value;

enum { TRILHA_SUBJECT_SALT_SIZE = 32 };

typedef struct trilha_redaction_request {
  const trilha_schema *schema;
  const trilha_json_document *document;
  const trilha_json_keys *keys;
  trilha_schema_scratch *scratch;
  trilha_text tipo;
  const trilha_keyring *keyring;
  trilha_text salt_subject; /* of trilha_type_options */

  void *user;                       /* first argument of the callbacks */
  trilha_redaction_unruled unruled; /* may be NULL */
  /* Called in document order, for outermost sealed values only. A status other than OK ends the pass. */
  trilha_status (*seal)(void *user, const trilha_sealed_value *sealed, trilha_error *err);
  /* Called for each hashed leaf when salt_subject is set. */
  trilha_status (*salt)(void *user, const trilha_subject_ref *subject, unsigned char ret_salt[TRILHA_SUBJECT_SALT_SIZE],
                        trilha_error *err);
} trilha_redaction_request;

/* Works like trilha_redact(). The parent of each sealed value is present in the output, and arrays on the way to it
 * keep their positions, so setting the value at its pointer restores it.
 *
 * Also returns INVALID with REDACTION_SUBJECT_MISSING when the payload names no subject for a sealed or salted value,
 * and with REDACTION_SEAL_UNAVAILABLE when a callback is needed and is NULL. */
trilha_status trilha_redact_request(const trilha_redaction_request *request, trilha_buffer *out,
                                    trilha_redaction_counts *ret_counts, trilha_error *err) TRILHA_MUST_USE;

#endif
