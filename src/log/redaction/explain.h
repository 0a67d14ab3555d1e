/* redaction/explain: what redaction does to each field of a schema, worked out without a payload. */
#ifndef TRILHA_REDACTION_EXPLAIN_H
#define TRILHA_REDACTION_EXPLAIN_H

#include "base/table.h"
#include "redaction/sealing.h"

enum {
  TRILHA_EXPLAIN_FIELDS_MAX = 10000,
  TRILHA_EXPLAIN_DEPTH_MAX = 500,
  TRILHA_EXPLAIN_REPEATS_MAX = 500 /* fields beyond two for each subschema; past it each definition is explained once */
};

/* One thing that can happen to a field. docs/event-log/types.md lists the values of `stored` and `reason`. */
typedef struct trilha_outcome {
  struct trilha_outcome *next;
  const char *stored, *reason;
  unsigned types;                /* TRILHA_TYPES_* that it applies to */
  int places;                    /* of "rounded" */
  trilha_text subject;           /* pointer to the data subject when the value is sealed; or absent */
  bool warns;                    /* the author probably did not mean it */
  const trilha_json_value *seal; /* the rule that names `subject`, or NULL */
} trilha_outcome;

typedef struct trilha_schema_field {
  struct trilha_schema_field *parent, *children, *next;
  const struct trilha_schema_field *same_as;          /* the field whose members and items it has */
  const struct trilha_schema_field *unlisted, *items; /* among the children: "*" for names, and the first item */
  const char *pointer;                                /* "*" stands for any further item or unlisted name */
  trilha_text name;                                   /* absent for items and unlisted names */
  size_t index;                                       /* of a tuple's item; otherwise SIZE_MAX */
  bool is_item;
  trilha_outcome *outcomes;
  uint64_t signature; /* of the subschemas that describe it */
  uint32_t rules;     /* a bit for each rule that its leaves can have */
} trilha_schema_field;

typedef struct trilha_warning {
  struct trilha_warning *next;
  const char *reason;
  const char *pointer; /* of the field; into the schema when it begins with '#' */
  bool is_undeclared;  /* it is about values that the field admits only because it has no type */
} trilha_warning;

/* A data subject that the rules of a schema name. */
typedef struct trilha_explained_subject {
  struct trilha_explained_subject *next, *same_pointer;
  trilha_text pointer;    /* terminated */
  trilha_subject_ref ref; /* without a value */
  bool numeric, uuid;     /* its field admits integers, or has the format uuid */
} trilha_explained_subject;

typedef struct trilha_explanation {
  trilha_schema_field *root;
  trilha_warning *warnings;
  trilha_explained_subject *subjects;
  trilha_type_options options; /* as they apply: without a sealed field there is no salt */
  bool shares;                 /* `same_as` also refers to fields other than ancestors */
  trilha_table index;          /* fields by parent and name or index, subjects by pointer, origins by outcome */
} trilha_explanation;

/* The field that holds the children of `field`. */
static inline const trilha_schema_field *trilha_field_base(const trilha_schema_field *field) {
  return field->same_as != NULL ? field->same_as : field;
}

/* The member of that name, else the field that stands for unlisted names, else NULL. */
static inline const trilha_schema_field *trilha_field_member(const trilha_explanation *explanation,
                                                             const trilha_schema_field *parent, trilha_text name) {
  const trilha_schema_field *base = trilha_field_base(parent);
  const trilha_schema_field *listed = name.data == NULL ? NULL : trilha_table_get(&explanation->index, base, name);
  return listed != NULL ? listed : base->unlisted;
}

/* The item at that index, else the field that stands for further items, else NULL. */
static inline const trilha_schema_field *trilha_field_item(const trilha_explanation *explanation,
                                                           const trilha_schema_field *parent, size_t index) {
  const void *owner = (const void *)&trilha_field_base(parent)->items;
  const size_t further = SIZE_MAX;
  const trilha_schema_field *own = trilha_table_get(&explanation->index, owner, TRILHA_TABLE_KEY(index));
  return own != NULL ? own : trilha_table_get(&explanation->index, owner, TRILHA_TABLE_KEY(further));
}

/* The result is put in `arena` and borrows from the schema. Returns OK or NO_MEMORY. */
trilha_status trilha_explain(const trilha_schema *schema, trilha_arena *arena, trilha_explanation *ret_explanation,
                             trilha_error *err) TRILHA_MUST_USE;

/* Appends the JSON members "fields" and "warnings". */
void trilha_explanation_write(trilha_buffer *out, const trilha_explanation *explanation);
/* Appends the JSON member "warnings". */
void trilha_explanation_write_warnings(trilha_buffer *out, const trilha_explanation *explanation);
/* Appends a JSON array of the fields that `older` protects and `newer` stores readable, or more precisely. */
size_t trilha_explanation_write_exposed(trilha_buffer *out, const trilha_explanation *older,
                                        const trilha_explanation *newer);
/* Appends a JSON array of the fields that an erasure of the same person no longer reaches, or that are kept longer.
 * Sets `*renames_subject` if one of them changes the kind or form of its subject. */
size_t trilha_explanation_write_unerased(trilha_buffer *out, const trilha_explanation *older,
                                         const trilha_explanation *newer, bool *renames_subject);
/* Appends a JSON object: the payload before and after redaction, and the sealed pointers. Tokens are made with a
 * public example key. INVALID, code SCHEMA_MISMATCH, when the schema refuses the payload. */
trilha_status trilha_explain_sample(const trilha_schema *schema, trilha_text tipo, trilha_text payload,
                                    trilha_buffer *out, trilha_error *err) TRILHA_MUST_USE;

#endif
