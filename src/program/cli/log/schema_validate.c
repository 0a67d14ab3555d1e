/* cli/log/schema_validate: `trilha schema validate`: instances against a schema, without a store. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/error.h"
#include "cli/core/input_messages.h"
#include "cli/core/lines.h"
#include "cli/core/messages.h"
#include "cli/core/record.h"
#include "cli/log/schema_files.h"
#include "schema/schema.h"
#include "yaml/yaml.h"

#define INSTANCE_BYTES_MAX TRILHA_JSON_BYTES_MAX

typedef struct validation {
  trilha_cli *cli;
  trilha_cli_schema_files files;
  trilha_json_document *document; /* the schema's */
  trilha_schema *schema;
  trilha_schema_scratch *scratch;
  trilha_json_reader *reader;
  int64_t valid, invalid;
  bool failed; /* an instance could not be opened or read */
} validation;

/* Where an instance came from; line 0: a file of its own. */
typedef struct place {
  const char *path;
  int64_t line;
} place;

/* --- telling -------------------------------------------------------------------------------------------- */

static void begin_json(trilha_buffer *out, place at, bool valid) {
  trilha_json_put_bool(out, "valid", valid);
  trilha_json_put_string(out, "instance", at.path);
  if (at.line > 0) trilha_json_put_number(out, "line", at.line);
  if (valid) return;
  trilha_json_put_string(out, "keywordLocation", "");
  trilha_json_put_string(out, "instanceLocation", "");
}

static void begin_people(validation *v, place at, bool valid, const char *word) {
  trilha_cli_output *out = &v->cli->out;
  trilha_cli_put_safe(out, trilha_text_of(at.path));
  if (at.line > 0) trilha_cli_putf(out, ":%lld", (long long)at.line);
  trilha_cli_puts(out, ": ");
  trilha_cli_style_set(out, valid ? TRILHA_STYLE_GOOD : TRILHA_STYLE_BAD);
  trilha_cli_puts(out, word);
  trilha_cli_style_set(out, TRILHA_STYLE_PLAIN);
}

static void tell_valid(validation *v, place at) {
  v->valid++;
  if (v->cli->json) {
    TRILHA_CLI_PUT_RECORD(v->cli, begin_json, at, true);
  } else {
    begin_people(v, at, true, trilha_cli_choose(v->cli, (trilha_cli_words){SAY_INSTANCE_VALID}));
    trilha_cli_puts(&v->cli->out, "\n");
  }
}

/* What could not be read, or not be decided. */
static void tell_error(validation *v, place at, const trilha_error *error, const trilha_json_fault *fault) {
  trilha_cli_output *out = &v->cli->out;
  v->invalid++;
  if (!v->cli->json) {
    begin_people(v, at, false, "");
    trilha_cli_put_error(v->cli, out, error);
    trilha_cli_puts(out, "\n");
    return;
  }
  TRILHA_BUFFER_SCOPED json = {0};
  begin_json(&json, at, false);
  trilha_json_put_string(&json, "error", error->text);
  trilha_json_put_string(&json, "code", error->code);
  if (fault != NULL && fault->line > 0) {
    trilha_json_put_number(&json, "errorLine", fault->line);
    trilha_json_put_number(&json, "errorColumn", fault->column);
  }
  trilha_cli_put_members(v->cli, &json);
}

/* One unit of the flat list of 2020-12 core, section 12.4.2. */
static void put_unit(trilha_buffer *out, const trilha_violation *violation) {
  trilha_json_put_bool(out, "valid", false);
  trilha_json_put_text(out, "keywordLocation", violation->schema_pointer);
  bool absolute = violation->schema_location.size > 0 && violation->schema_location.data[0] != '#';
  if (absolute) trilha_json_put_text(out, "absoluteKeywordLocation", violation->schema_location);
  trilha_json_put_text(out, "instanceLocation", violation->instance_pointer);
  trilha_json_put_text(out, "keyword", violation->keyword);
  trilha_json_put_text(out, "error", violation->text);
}

/* The same as a unit of the later drafts' "list" format, for tools that know that one. */
static void put_detail(trilha_buffer *out, const trilha_violation *violation) {
  trilha_json_put_bool(out, "valid", false);
  trilha_json_put_text(out, "evaluationPath", violation->schema_pointer);
  trilha_json_put_text(out, "schemaLocation", violation->schema_location);
  trilha_json_put_text(out, "instanceLocation", violation->instance_pointer);
  trilha_json_put_name(out, "errors");
  trilha_json_open(out);
  trilha_json_put_item(out, violation->keyword);
  trilha_buffer_add_char(out, ':');
  trilha_json_put_item(out, violation->text);
  trilha_json_close(out);
}

static void put_line_for_people(trilha_cli *cli, const trilha_violation *violation) {
  trilha_cli_output *out = &cli->out;
  trilha_cli_puts(out, "    ");
  trilha_cli_style_set(out, TRILHA_STYLE_BOLD);
  trilha_cli_put_safe(out, violation->instance_pointer.size == 0 ? TRILHA_TEXT("\"\"") : violation->instance_pointer);
  trilha_cli_style_set(out, TRILHA_STYLE_PLAIN);
  trilha_cli_puts(out, "  ");
  trilha_cli_put_reason(cli, out, violation->text);
  trilha_cli_style_set(out, TRILHA_STYLE_DIM);
  trilha_cli_puts(out, "  (");
  trilha_cli_put_safe(out, violation->keyword);
  trilha_cli_puts(out, ": ");
  trilha_cli_put_safe(out, violation->schema_pointer);
  trilha_cli_puts(out, ")");
  trilha_cli_style_set(out, TRILHA_STYLE_PLAIN);
  trilha_cli_puts(out, "\n");
}

static void tell_violations(validation *v, place at, const trilha_violations *found) {
  trilha_cli_output *out = &v->cli->out;
  v->invalid++;
  if (v->cli->json) {
    TRILHA_BUFFER_SCOPED json = {0};
    begin_json(&json, at, false);
    trilha_json_put_number(&json, "errorCount", (int64_t)found->total);
    trilha_json_open_array(&json, "errors");
    for (size_t i = 0; i < found->count; i++) TRILHA_JSON_PUT_OBJECT(&json, put_unit, &found->items[i]);
    trilha_json_close_array(&json);
    trilha_json_open_array(&json, "details");
    for (size_t i = 0; i < found->count; i++) TRILHA_JSON_PUT_OBJECT(&json, put_detail, &found->items[i]);
    trilha_json_close_array(&json);
    trilha_cli_put_members(v->cli, &json);
    return;
  }
  begin_people(v, at, false, trilha_cli_choose(v->cli, (trilha_cli_words){SAY_INSTANCE_INVALID}));
  trilha_cli_puts(out, "\n");
  for (size_t i = 0; i < found->count; i++) put_line_for_people(v->cli, &found->items[i]);
  if (found->total > found->count) {
    trilha_cli_tell(v->cli, SAY_MORE_ERRORS, found->total - found->count);
    trilha_cli_puts(out, "\n");
  }
}

/* --- validating ------------------------------------------------------------------------------------------ */

static void validate_text(validation *v, place at, trilha_text text) {
  const trilha_json_document *document = NULL;
  trilha_json_fault fault = {0};
  trilha_error error = {0};
  trilha_violations found = {0};
  const trilha_json_keys *keys = trilha_schema_keys(v->schema);
  if (trilha_json_read(v->reader, text, &TRILHA_JSON_LIMITS, keys, &document, &fault, &error) != TRILHA_OK) {
    tell_error(v, at, &error, &fault);
    return;
  }
  trilha_verdict verdict = trilha_schema_validate(v->schema, document, keys, v->scratch);
  if (verdict == TRILHA_VERDICT_VALID) {
    tell_valid(v, at);
    return;
  }
  if (verdict == TRILHA_VERDICT_INVALID &&
      trilha_schema_report(v->schema, document, keys, false, v->scratch, &found, &error) == TRILHA_OK &&
      found.verdict == TRILHA_VERDICT_INVALID) {
    tell_violations(v, at, &found);
    return;
  }
  (void)trilha_error_set(&error, TRILHA_LIMIT, "INSTANCE_UNDECIDED", "validation exceeded its work limit");
  tell_error(v, at, &error, NULL);
}

static void cannot_read(validation *v, place at, const trilha_error *error) {
  v->failed = true;
  tell_error(v, at, error, NULL);
}

static void validate_lines(validation *v, const char *path, int fd) {
  trilha_records records;
  trilha_records_init(&records, INSTANCE_BYTES_MAX, false);
  while (v->cli->out.os_errno == 0) {
    trilha_error error = {0};
    trilha_text record;
    if (trilha_records_next(&records, &record, &error) != TRILHA_OK) {
      tell_error(v, (place){path, records.line}, &error, NULL);
    } else if (record.data != NULL) {
      validate_text(v, (place){path, records.line}, record);
    } else if (records.ended) {
      break;
    } else if (trilha_cli_read_records(fd, &records, &error) != TRILHA_OK) {
      cannot_read(v, (place){path, 0}, &error);
      break;
    }
    trilha_cli_progress_show(v->cli, v->valid + v->invalid, (trilha_cli_words){SAY_LINES});
  }
  trilha_records_done(&records);
}

/* Each of several documents is reported with the line at which it starts. */
static trilha_status validate_yaml(validation *v, const char *path, trilha_text yaml, trilha_error *error) {
  TRILHA_BUFFER_SCOPED json = {0};
  trilha_yaml_map map = {0};
  trilha_status status = trilha_yaml_documents_to_json(yaml, &json, &map, error);
  for (size_t at = 0; status == TRILHA_OK && at < json.size;) {
    size_t size = strcspn(json.data + at, "\n");
    place document = {path, size == json.size ? 0 : trilha_yaml_map_find(&map, at).line};
    validate_text(v, document, (trilha_text){json.data + at, size});
    at += size + 1;
  }
  trilha_yaml_map_done(&map);
  return status;
}

static void validate_json(validation *v, const char *path, trilha_text json) {
  int64_t invalid = v->invalid;
  validate_text(v, (place){path, 0}, json);
  if (v->invalid == invalid || json.size == 0 || json.data[0] != '{' || !trilha_records_are_several(json)) return;
  trilha_cli_flush(&v->cli->out);
  trilha_cli_hint(v->cli, SAY_USE_JSONL);
}

static void validate_document(validation *v, const char *path) {
  TRILHA_BUFFER_SCOPED text;
  trilha_error error = {0};
  place at = {path, 0};
  bool yaml = trilha_input_is_yaml(path);
  if (strcmp(path, "-") == 0 && isatty(STDIN_FILENO) == 1) trilha_cli_hint(v->cli, SAY_READING_TERMINAL);
  trilha_status status = trilha_cli_read_file(path, yaml ? TRILHA_YAML_BYTES_MAX : INSTANCE_BYTES_MAX, &text, &error);
  if (status == TRILHA_OK && yaml)
    status = validate_yaml(v, path, trilha_buffer_text(&text), &error);
  else if (status == TRILHA_OK)
    validate_json(v, path, trilha_buffer_text(&text));
  if (status == TRILHA_LIMIT || status == TRILHA_INVALID)
    tell_error(v, at, &error, NULL);
  else if (status != TRILHA_OK)
    cannot_read(v, at, &error);
}

static bool holds_lines(const char *path) {
  return trilha_input_has_extension(path, ".jsonl") || trilha_input_has_extension(path, ".ndjson");
}

static void validate_file(validation *v, const char *path, bool lines) {
  if (!lines && !holds_lines(path)) {
    validate_document(v, path);
    return;
  }
  bool standard = strcmp(path, "-") == 0;
  int fd = standard ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC);
  if (fd < 0) {
    trilha_error error = {0};
    (void)trilha_error_set_errno(&error, TRILHA_IO, "FILE_OPEN", errno, "cannot open %s", path);
    cannot_read(v, (place){path, 0}, &error);
    return;
  }
  validate_lines(v, path, fd);
  if (!standard) close(fd);
}

/* --- the schema ------------------------------------------------------------------------------------------- */

static trilha_status read_folders(validation *v, const trilha_cli_args *args, trilha_error *error) {
  size_t count = 0;
  trilha_text *folders = trilha_cli_values(args, "ref-dir", &count);
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < count; i++)
    status = trilha_cli_schema_files_add(&v->files, folders[i], error);
  free(folders);
  return status;
}

static trilha_status read_schema(validation *v, const trilha_cli_args *args, trilha_error *error) {
  TRILHA_BUFFER_SCOPED text;
  const char *path = trilha_cli_value(args, "schema");
  trilha_status status = trilha_cli_read_json_file(path, TRILHA_CLI_SCHEMA_FILE_BYTES_MAX, &text, error);
  if (status == TRILHA_OK)
    status = trilha_json_parse(trilha_buffer_text(&text), &TRILHA_JSON_LIMITS, &v->document, NULL, error);
  if (status != TRILHA_OK) return status;
  trilha_schema_options options = {.assert_format = trilha_cli_has(args, "assert-format"),
                                   .check_metaschema = true,
                                   .inherit_dialect = true,
                                   .base_uri = trilha_cli_schema_files_uri_of(&v->files, path),
                                   .resolve = trilha_cli_schema_files_resolve,
                                   .resolve_user = &v->files};
  return trilha_schema_compile(v->document, &options, &v->schema, error);
}

static trilha_status prepare(validation *v, const trilha_cli_args *args, trilha_error *error) {
  trilha_status status = read_folders(v, args, error);
  if (status == TRILHA_OK) status = read_schema(v, args, error);
  if (status == TRILHA_OK) status = trilha_schema_scratch_new(&v->scratch, error);
  if (status == TRILHA_OK) status = trilha_json_reader_new(&v->reader, error);
  return status;
}

static void done(validation *v) {
  trilha_json_reader_free(v->reader);
  trilha_schema_scratch_free(v->scratch);
  trilha_schema_free(v->schema);
  trilha_json_document_free(v->document);
  trilha_cli_schema_files_done(&v->files);
}

/* What a reference may have been meant to reach. */
static void explain_unresolved(validation *v, const trilha_error *error) {
  if (strcmp(error->code, "SCHEMA_REF_UNRESOLVED") != 0) return;
  if (v->files.count == 0) trilha_cli_hint(v->cli, SAY_USE_REF_DIR);
  for (size_t i = 0; i < v->files.count; i++) {
    const trilha_cli_schema_file *file = &v->files.list[i];
    if (file->document == NULL) trilha_cli_hint(v->cli, SAY_LEFT_OUT, file->path, file->error.text);
  }
}

static int trilha_cli_run_schema_validate(trilha_cli *cli, const trilha_cli_args *args) {
  validation v = {.cli = cli};
  trilha_error error = {0};
  if (!trilha_cli_has(args, "schema")) return trilha_cli_usage(cli, SAY_OPTION_MISSING, "schema");
  int exit_status = TRILHA_EXIT_USAGE;
  if (prepare(&v, args, &error) != TRILHA_OK) {
    (void)trilha_cli_fail(cli, &error);
    explain_unresolved(&v, &error);
    if (error.status == TRILHA_NO_MEMORY) exit_status = TRILHA_EXIT_FAILED;
  } else {
    trilha_cli_progress_begin(cli);
    for (size_t i = 0; i < args->operand_count; i++)
      validate_file(&v, args->operands[i], trilha_cli_has(args, "jsonl"));
    trilha_cli_progress_hide(cli);
    exit_status = v.failed ? TRILHA_EXIT_FAILED : v.invalid > 0 ? TRILHA_EXIT_REFUSED : TRILHA_EXIT_OK;
  }
  done(&v);
  return exit_status;
}

/* clang-format off */
static const trilha_cli_option schema_validate_options[] = {
    {"schema",
     'S',
     TRILHA_CLI_FILE,
     false,
     0,
     "FILE",
     {"the schema, JSON Schema 2020-12 or draft-07 (required)", "o schema, JSON Schema 2020-12 ou draft-07 (obrigatório)"}},
    {"assert-format",
     0,
     TRILHA_CLI_FLAG,
     false,
     0,
     NULL,
     {"validate `format`; by default it is only an annotation",
      "validar `format`; por padrão ele é só uma anotação"}},
    {"ref-dir",
     0,
     TRILHA_CLI_TEXT,
     true,
     0,
     "BASE=DIR",
     {"resolve $ref to the files under DIR, by BASE plus their path or by their $id; may be repeated",
      "resolver $ref com os arquivos de DIR, por BASE mais o caminho ou pelo $id; pode ser repetida"}},
    {"jsonl",
     0,
     TRILHA_CLI_FLAG,
     false,
     0,
     NULL,
     {"read every INSTANCE as one JSON document per line, whatever its extension",
      "ler toda INSTANCE como um documento JSON por linha, seja qual for a extensão"}},
    TRILHA_CLI_OPTIONS_END,
};

const trilha_cli_verb trilha_cli_verb_schema_validate =
  {.noun = "schema",
   .name = "validate",
   .summary = {"check JSON documents against a schema", "conferir documentos JSON com um schema"},
   .explains =
       {"Validates documents against a JSON Schema 2020-12 or draft-07; no store is needed. Each error gives its "
        "location in the document, the problem and the schema keyword, and never the value.\n\n'-' "
        "is standard input. A .jsonl or .ndjson file has one document per line. Documents and "
        "schemas may also be YAML. Nothing is fetched from the network: a $ref must point into the "
        "schema, to a metaschema or under a --ref-dir. --json prints one line per document, in JSON "
        "Schema's list output format.\n\nExit status 0: all valid, 3: some are not, 2: wrong usage "
        "or no usable schema, 1: a file could not be read.",
        "Valida documentos com um JSON Schema 2020-12 ou draft-07; não precisa de banco. Cada erro traz a "
        "posição no documento, o problema e a palavra-chave do schema, e nunca o valor.\n\n'-' é a "
        "entrada padrão. Um arquivo .jsonl ou .ndjson tem um documento por linha. Documentos e "
        "schemas também podem ser YAML. Nada é buscado na rede: um $ref deve apontar para o próprio "
        "schema, para um metaschema ou para um --ref-dir. --json mostra uma linha por documento, no "
        "formato de lista do JSON Schema.\n\nCódigo de saída 0: todos válidos, 3: algum não é, 2: "
        "uso errado ou schema inutilizável, 1: um arquivo não pôde ser lido."},
   .manual = "The schema is first checked against its metaschema. In --ref-dir, the first = separates BASE from DIR.\n"
             "With --json, each line has valid and, for an invalid document, errors: keywordLocation, "
             "absoluteKeywordLocation, instanceLocation, error and keyword. details has the same errors in the list "
             "format of later drafts: evaluationPath, schemaLocation, instanceLocation and errors by keyword. Beyond "
             "the standard, instance names the file, line its line, and errorCount the number of errors, of which at "
             "most 1,000 are listed. A document that is not JSON, or cannot be decided within the limits, has error "
             "and code instead of errors, and errorLine and errorColumn where they are known.",
   .operands = "INSTANCE…",
   .operand_kind = TRILHA_CLI_FILE,
   .operands_min = 1,
   .operands_max = TRILHA_CLI_OPERANDS_ANY,
   .shared = TRILHA_CLI_JSON,
   .options = schema_validate_options,
   .examples =
       {{"trilha schema validate --schema pedido.schema.json pedido.json", {"one document", "um documento"}},
        {"trilha schema validate --schema pedido.schema.json --assert-format --json pedidos.jsonl",
         {"many documents, with format validation and JSON output", "vários documentos, com validação de formatos e saída JSON"}},
        {"trilha schema validate --schema a.json --ref-dir https://example.org/schemas/=./schemas - < a-doc.json",
         {"references into a folder, the document from standard input",
          "referências a uma pasta, o documento da entrada padrão"}}},
   .run = trilha_cli_run_schema_validate};
/* clang-format on */
