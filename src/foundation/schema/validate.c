/* The fast pass. */
#define RUN_MODE 1
#include "schema/run_template.h"

static trilha_verdict run_fast(const trilha_schema *schema, const schema_program *program,
                               const trilha_json_document *document, const trilha_json_keys *keys,
                               trilha_schema_scratch *scratch) {
  schema_run run;
  if (trilha_schema_run_start(&run, schema, program, document, keys, scratch) == NULL) {
    return TRILHA_VERDICT_UNDECIDED;
  }
  switch (run_blocks(&run, program->root)) {
    case RESULT_PASS:
      return run.steps < 0 ? TRILHA_VERDICT_UNDECIDED : TRILHA_VERDICT_VALID;
    case RESULT_FAIL:
      return TRILHA_VERDICT_INVALID;
    default:
      return TRILHA_VERDICT_UNDECIDED;
  }
}

trilha_verdict trilha_schema_validate(const trilha_schema *schema, const trilha_json_document *document,
                                      const trilha_json_keys *keys, trilha_schema_scratch *scratch) {
  if (schema->standard_fast.root != NULL) {
    trilha_verdict verdict = run_fast(schema, &schema->standard_fast, document, keys, scratch);
    if (verdict != TRILHA_VERDICT_INVALID) return verdict;
  }
  return run_fast(schema, &schema->fast, document, keys, scratch);
}

const schema_program *trilha_schema_plain_for(const trilha_schema *schema, const trilha_json_document *document,
                                              const trilha_json_keys *keys, trilha_schema_scratch *scratch) {
  bool standard = schema->standard_fast.root != NULL &&
                  run_fast(schema, &schema->standard_fast, document, keys, scratch) != TRILHA_VERDICT_INVALID;
  return standard ? &schema->standard_plain : &schema->plain;
}
