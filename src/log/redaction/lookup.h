/* redaction/lookup: how a schema stores one field, and the tokens by which a value is found there. */
#ifndef TRILHA_REDACTION_LOOKUP_H
#define TRILHA_REDACTION_LOOKUP_H

#include "redaction/redaction.h"

typedef trilha_status (*trilha_lookup_visit)(void *user, trilha_text text, trilha_error *err);

typedef struct trilha_field_lookup {
  const trilha_text *names; /* from the root; each may lead to an array, whose items are then followed */
  size_t name_count;
  trilha_lookup_visit hashed; /* called with each pointer at which the field is hashed */
  void *user;
  bool readable; /* set when a value can be stored as it is, or rounded */
  bool dropped;  /* set when the schema names the field or a parent, and stores nothing of it */
} trilha_field_lookup;

trilha_status trilha_look_up_field(const trilha_schema *schema, trilha_field_lookup *lookup,
                                   trilha_error *err) TRILHA_MUST_USE;
/* Visits the unsalted token of a leaf under each key. */
trilha_status trilha_look_up_tokens(const trilha_keyring *keyring, trilha_text tipo, trilha_text pointer,
                                    const trilha_json_value *leaf, trilha_lookup_visit visit, void *user,
                                    trilha_error *err) TRILHA_MUST_USE;
bool trilha_lookup_is_token(trilha_text text);

#endif
