/* `trilha registry explain|check`, and the warnings of `registry apply`. */
#include "cli/log/registry_review.h"

#include <sys/stat.h>

#include "base/error.h"
#include "cli/core/messages.h"
#include "cli/core/record.h"
#include "json/number.h"
#include "schema/analysis.h"
#include "trilha/registry.h"

enum { REVIEW_BYTES_MAX = 512 << 20 };

static const struct {
  const char *code;
  trilha_cli_words words;
} WORDS[] = {
    {"kept", {"kept", "mantido"}},
    {"hashed", {"hashed", "hash"}},
    {"rounded", {"rounded", "arredondado"}},
    {"dropped", {"dropped", "descartado"}},
    {"fields", {"by field", "por campo"}},
    {"unknown", {"unknown", "desconhecido"}},
    {"rule", {"its rule", "sua regra"}},
    {"inherited", {"inside a value that is kept whole", "dentro de um valor mantido inteiro"}},
    {"whole", {"fields without a rule are kept", "campos sem regra são mantidos"}},
    {"structure", {"each field has its own rule", "cada campo tem sua regra"}},
    {"null", {"null stays null", "null continua null"}},
    {"remover", {"its rule is remover", "sua regra é remover"}},
    {"sealed", {"sealed", "selado"}},
    {"nothing_stored", {"nothing inside it is stored", "nada dentro dele é gravado"}},
    {"no_rule",
     {"no rule, so it is not stored; give it x-redacao (\"remover\" if that is meant)",
      "sem regra, não é gravado; dê-lhe x-redacao (\"remover\" se for a intenção)"}},
    {"unlisted",
     {"names that `properties` does not list are not stored; keep a map with {\"manter\": \"tudo\"}",
      "nomes fora de `properties` não são gravados; mantenha um mapa com {\"manter\": \"tudo\"}"}},
    {"conflict",
     {"its subschemas have different rules, so it is not stored",
      "seus subschemas têm regras diferentes e ele não é gravado"}},
    {"leaf_rule",
     {"its rule does not apply to an object or list; give each leaf a rule, or use {\"manter\": \"tudo\"}",
      "sua regra não vale para objeto ou lista; dê uma regra a cada folha, ou use {\"manter\": \"tudo\"}"}},
    {"not_decimal", {"if it is no decimal, which arredondar needs", "se não for um decimal, que arredondar exige"}},
    {"coordinate",
     {"not stored if the payload also has a partner coordinate that is not rounded alike",
      "não é gravada se o payload também tiver uma coordenada par que não seja arredondada igual"}},
    {"too_complex",
     {"the schema is too complex to explain here; try a sample",
      "o schema é complexo demais para explicar aqui; use uma amostra"}},
    {"partly_readable",
     {"one branch protects it, and another keeps it readable", "um ramo o protege e outro o mantém legível"}},
    {"unreachable", {"this rule applies to no stored field", "esta regra não vale para nenhum campo gravado"}},
    {"no_subject",
     {"the subject pointer names no field of the schema", "o ponteiro do titular não indica um campo do schema"}},
    {"subject_kind",
     {"another kind of person may have the same id, and would be erased too; give selar a \"categoria\"",
      "outra categoria de pessoa pode ter o mesmo id, e seria apagada junto; dê a selar uma \"categoria\""}},
    {"subject_form",
     {"another type has a different \"forma\" for this subject, so one person may be two subjects",
      "outro tipo tem uma \"forma\" diferente para este titular, e uma pessoa pode virar dois titulares"}},
    {"subject", {"belongs to another subject", "passa a ser de outro titular"}},
    {"kind",
     {"has another categoria, so an erasure must name both",
      "tem outra categoria, e um apagamento deve citar as duas"}},
    {"form", {"has another forma, or none", "tem outra forma, ou nenhuma"}},
    {"unsalted",
     {"gets an unsalted hash, which an erasure does not reach", "ganha um hash sem sal, que o apagamento não alcança"}},
    {"expiry", {"expires later, or never", "expira mais tarde, ou nunca"}},
    {"malformed",
     {"malformed: a field with such a rule is not stored, and such an option is ignored",
      "malformado: um campo com essa regra não é gravado, e essa opção é ignorada"}},
    {"nullable",
     {"nullable does not admit null here; use anyOf with {\"type\": \"null\"}",
      "nullable não admite null aqui; use anyOf com {\"type\": \"null\"}"}},
    {"compatible", {"compatible with", "compatível com"}},
    {"breaking", {"breaking against", "incompatível com"}},
    {"undecided", {"undecided against", "indeterminado frente a"}},
    {"required", {"is now required", "agora é obrigatório"}},
    {"type", {"no longer accepts a type that it did", "não aceita mais um tipo que aceitava"}},
    {"enum", {"no longer accepts a value that it did", "não aceita mais um valor que aceitava"}},
    {"false", {"is no longer allowed", "não é mais permitido"}},
    {"", {"is too complex to compare", "é complexo demais para comparar"}},
};

/* NULL for a code without words. */
static const char *words_of(const trilha_cli *cli, const trilha_json_value *object, const char *member) {
  for (size_t i = 0; i < sizeof WORDS / sizeof WORDS[0]; i++)
    if (trilha_json_is(trilha_json_member(object, member), WORDS[i].code))
      return trilha_cli_choose(cli, WORDS[i].words);
  return NULL;
}

static void put_member(trilha_cli_output *to, const char *before, const trilha_json_value *object, const char *name) {
  trilha_text text = trilha_json_member_string(object, name);
  trilha_cli_puts(to, before);
  trilha_cli_put_safe(to, text.size == 0 && strcmp(name, "pointer") == 0 ? TRILHA_TEXT("/") : text);
}

static void put_version(const trilha_cli *cli, trilha_cli_output *to, const trilha_json_value *version) {
  if (to == &cli->err)
    trilha_cli_puts(to, trilha_cli_choose(cli, (trilha_cli_words){"trilha: warning: ", "trilha: aviso: "}));
  put_member(to, "", version, "tipo");
  put_member(to, "@", version, "versao");
}

static void put_value(trilha_cli_output *to, const char *label, const trilha_json_value *value) {
  TRILHA_BUFFER_SCOPED json = {0};
  trilha_json_write(&json, value);
  trilha_cli_puts(to, label);
  /* Without a label the line is JSON for a program. */
  (*label == '\0' ? trilha_cli_put_json : trilha_cli_put_safe)(to, trilha_buffer_text(&json));
  trilha_cli_puts(to, "\n");
}

static size_t put_warnings(trilha_cli *cli, const trilha_json_value *version) {
  const trilha_json_value *warnings = trilha_json_member(version, "warnings");
  TRILHA_EACH_ITEM(warning, warnings) {
    put_version(cli, &cli->err, version);
    put_member(&cli->err, ": ", warning, "pointer");
    trilha_cli_putf(&cli->err, ": %s\n", words_of(cli, warning, "reason"));
  }
  return warnings == NULL ? 0 : warnings->size;
}

static bool is_warning(const trilha_json_value *erasure_finding) {
  const trilha_json_value *change = trilha_json_member(erasure_finding, "change");
  return !trilha_json_is(change, "kind") && !trilha_json_is(change, "form");
}

static bool passes(const trilha_json_value *comparison, bool strict) {
  TRILHA_EACH_ITEM(field, trilha_json_member(comparison, "erasure")) {
    if (strict || !is_warning(field)) return false;
  }
  return trilha_json_is(trilha_json_member(comparison, "result"), "compatible") &&
         trilha_json_member(comparison, "readable")->size == 0;
}

static void put_comparison(trilha_cli *cli, trilha_cli_output *to, const trilha_json_value *version,
                           const trilha_json_value *comparison) {
  put_version(cli, to, version);
  trilha_cli_putf(to, ": %s", words_of(cli, comparison, "result"));
  put_member(to, " ", comparison, "versao");
  trilha_cli_puts(to, "\n");
  TRILHA_EACH_ITEM(difference, trilha_json_member(comparison, "differences")) {
    const char *words = words_of(cli, difference, "keyword");
    put_member(to, "  ", difference, "pointer");
    trilha_cli_putf(
        to, " %s",
        words != NULL ? words
                      : trilha_cli_choose(cli, (trilha_cli_words){"has a new or changed", "tem um novo ou alterado"}));
    if (words == NULL) put_member(to, " ", difference, "keyword");
    trilha_cli_puts(to, "\n");
    const trilha_json_value *example = trilha_json_member(difference, "example");
    if (example->type != TRILHA_JSON_NULL)
      put_value(to,
                trilha_cli_choose(
                    cli, (trilha_cli_words){"    valid before, refused now: ", "    válido antes, recusado agora: "}),
                example);
  }
  TRILHA_EACH_ITEM(field, trilha_json_member(comparison, "readable")) {
    put_member(to, "  ", field, "pointer");
    trilha_cli_putf(to, " %s: %s -> %s\n",
                    trilha_cli_choose(cli, (trilha_cli_words){"becomes readable", "fica legível"}),
                    words_of(cli, field, "before"), words_of(cli, field, "after"));
  }
  TRILHA_EACH_ITEM(field, trilha_json_member(comparison, "erasure")) {
    put_member(to, "  ", field, "pointer");
    trilha_cli_putf(to, " %s\n", words_of(cli, field, "change"));
  }
}

static void add_detail(const trilha_cli *cli, trilha_buffer *why, trilha_cli_words label, trilha_text value) {
  if (value.data != NULL)
    trilha_buffer_add_format(why, "; %s %.*s", trilha_cli_choose(cli, label), (int)value.size, value.data);
}

static void add_protection(const trilha_cli *cli, trilha_buffer *why, const trilha_json_value *outcome) {
  static const struct {
    int64_t seconds;
    char unit;
  } units[] = {{86400, 'd'}, {3600, 'h'}, {60, 'm'}, {1, 's'}};
  const trilha_json_value *expiry = trilha_json_member(outcome, "expires_after_s");
  int64_t seconds = 0;
  size_t unit = 0;
  add_detail(cli, why, (trilha_cli_words){"salted for", "com sal de"},
             trilha_json_member_string(outcome, "salted_for"));
  add_detail(cli, why, (trilha_cli_words){"kind", "categoria"}, trilha_json_member_string(outcome, "subject_kind"));
  add_detail(cli, why, (trilha_cli_words){"form", "forma"}, trilha_json_member_string(outcome, "subject_form"));
  if (expiry == NULL || !trilha_number_to_i64(trilha_json_text(expiry), &seconds)) return;
  while (seconds % units[unit].seconds != 0) unit++;
  trilha_buffer_add_format(why, "; %s %lld%c", trilha_cli_choose(cli, (trilha_cli_words){"expires after", "expira em"}),
                           (long long)(seconds / units[unit].seconds), units[unit].unit);
}

/* Whether the outcome is a null that stays only when the payload names no subject. */
static bool is_null_without_subject(const trilha_json_value *field, const trilha_json_value *outcome) {
  if (!trilha_json_is(trilha_json_member(outcome, "reason"), "null")) return false;
  TRILHA_EACH_ITEM(other, trilha_json_member(field, "outcomes")) {
    if (trilha_json_is(trilha_json_member(other, "reason"), "sealed") &&
        trilha_json_is(trilha_json_member(other, "types") + 1, "null"))
      return true;
  }
  return false;
}

static void add_outcome(const trilha_cli *cli, trilha_cli_table *table, const trilha_json_value *field,
                        const trilha_json_value *outcome) {
  TRILHA_BUFFER_SCOPED types = {0}, stored = {0}, why = {0};
  const trilha_json_value *names = trilha_json_member(outcome, "types"),
                          *places = trilha_json_member(outcome, "places");
  TRILHA_EACH_ITEM(name, names) {
    trilha_buffer_add_format(&types, "%s%.*s", types.size == 0 ? "" : ",", (int)name->size, name->u.text);
  }
  trilha_text subject = trilha_json_member_string(outcome, "sealed_for"),
              pointer = trilha_json_member_string(field, "pointer");
  trilha_text same = trilha_json_member_string(field, "same_as");
  bool only_sealed = trilha_json_is(trilha_json_member(outcome, "reason"), "sealed");
  trilha_buffer_add_string(&stored, words_of(cli, outcome, only_sealed ? "reason" : "stored"));
  if (places != NULL) trilha_buffer_add_format(&stored, " (%.*s)", (int)places->size, places->u.text);
  if (!only_sealed)
    trilha_buffer_add_format(&why, "%s%s", words_of(cli, outcome, "reason"), subject.data == NULL ? "" : "; ");
  if (subject.data != NULL)
    trilha_buffer_add_string(
        &why, trilha_cli_choose(cli, (trilha_cli_words){"encrypted for the subject ", "cifrado para o titular "}));
  trilha_buffer_add_text(&why, subject);
  add_protection(cli, &why, outcome);
  if (is_null_without_subject(field, outcome))
    trilha_buffer_add_string(
        &why, trilha_cli_choose(cli, (trilha_cli_words){" if there is no subject", " se não houver titular"}));
  if (same.data != NULL)
    trilha_buffer_add_string(&why, trilha_cli_choose(cli, (trilha_cli_words){"; repeats ", "; repete "}));
  if (same.data != NULL) trilha_buffer_add_text(&why, same.size == 0 ? TRILHA_TEXT("/") : same);
  trilha_cli_table_add(table, pointer.size == 0 ? TRILHA_TEXT("/") : pointer);
  trilha_cli_table_add(table, names->size == 6 ? TRILHA_TEXT("*") : trilha_buffer_text(&types));
  trilha_cli_table_add(table, trilha_buffer_text(&stored));
  trilha_cli_table_add(table, trilha_buffer_text(&why));
}

static void put_explanation(trilha_cli *cli, const trilha_json_value *version) {
  static const trilha_cli_words headings[] = {
      {"FIELD", "CAMPO"}, {"TYPE", "TIPO"}, {"STORED", "GRAVADO"}, {"WHY", "MOTIVO"}};
  put_version(cli, &cli->out, version);
  trilha_cli_puts(&cli->out, "\n");
  trilha_cli_table table;
  const char *chosen[4];
  for (size_t i = 0; i < 4; i++) chosen[i] = trilha_cli_choose(cli, headings[i]);
  trilha_cli_table_init(&table, chosen, 4);
  table.firm[0] = table.firm[2] = true;
  TRILHA_EACH_ITEM(field, trilha_json_member(version, "fields")) {
    TRILHA_EACH_ITEM(outcome, trilha_json_member(field, "outcomes")) add_outcome(cli, &table, field, outcome);
  }
  trilha_cli_table_print(cli, &table);
  trilha_cli_table_done(&table);
  const trilha_json_value *sample = trilha_json_member(version, "sample"),
                          *sealed = trilha_json_member(sample, "sealed");
  if (sample != NULL) {
    put_value(&cli->out, trilha_cli_choose(cli, (trilha_cli_words){"before: ", "antes:  "}),
              trilha_json_member(sample, "before"));
    put_value(&cli->out, trilha_cli_choose(cli, (trilha_cli_words){"after:  ", "depois: "}),
              trilha_json_member(sample, "after"));
    if (sealed->size != 0)
      put_value(&cli->out, trilha_cli_choose(cli, (trilha_cli_words){"sealed: ", "selado: "}), sealed);
  }
  (void)trilha_cli_flush(&cli->out);
  (void)put_warnings(cli, version);
}

/* Parses the library's answer, which may be larger than a payload; NULL sets the error. */
static trilha_json_document *parse_review(trilha_status status, char *take_json, trilha_error *error) {
  trilha_json_document *document = NULL;
  trilha_json_limits limits = TRILHA_JSON_LIMITS;
  limits.bytes_max = REVIEW_BYTES_MAX;
  if (status == TRILHA_OK) status = trilha_json_parse(trilha_text_of(take_json), &limits, &document, NULL, error);
  trilha_free(take_json);
  return status == TRILHA_OK ? document : NULL;
}

static trilha_json_document *review(trilha *handle, const trilha_type_files *files, bool compare, trilha_text sample,
                                    trilha_error *error) {
  char *json = NULL;
  trilha_status status = compare ? trilha_registry_check(handle, files->versions, files->count, false, &json, error)
                                 : trilha_registry_explain(handle, files->versions, files->count, sample, &json, error);
  return parse_review(status, json, error);
}

int trilha_cli_warn_of_types(trilha_cli *cli, trilha *handle, const trilha_type_files *files, bool strict) {
  trilha_error error = {0};
  char *json = NULL;
  const trilha_status status = trilha_registry_check(handle, files->versions, files->count, true, &json, &error);
  trilha_json_document *document = parse_review(status, json, &error);
  if (document == NULL) return trilha_cli_fail(cli, &error);
  size_t warnings = 0;
  TRILHA_EACH_ITEM(version, document->values) {
    warnings += put_warnings(cli, version);
    TRILHA_EACH_ITEM(comparison, trilha_json_member(version, "comparisons")) {
      put_comparison(cli, &cli->err, version, comparison);
      warnings++;
    }
  }
  trilha_json_document_free(document);
  if (strict && warnings != 0)
    trilha_cli_say(cli, "nothing was registered: with --strict, warnings are errors",
                   "nada foi registrado: com --strict, avisos são erros");
  (void)trilha_cli_flush(&cli->err);
  return strict && warnings != 0 ? TRILHA_EXIT_REFUSED : TRILHA_EXIT_OK;
}

/* Prints one version's review. Returns whether it passes. */
static bool put_review(trilha_cli *cli, const trilha_json_value *version, bool strict) {
  const trilha_json_value *error = trilha_json_member(version, "error"),
                          *comparisons = trilha_json_member(version, "comparisons");
  const bool refused = trilha_json_member(version, "refusal") != NULL;
  bool passed = error == NULL && !refused, has_findings = false;
  if (refused && !cli->json) {
    put_member(&cli->err, "trilha: ", version, "tipo");
    put_member(&cli->err, "@", version, "versao");
    put_member(&cli->err, trilha_cli_choose(cli, (trilha_cli_words){" would be refused: ", " seria recusado: "}),
               version, "refusal");
    trilha_cli_puts(&cli->err, "\n");
  }
  TRILHA_EACH_ITEM(comparison, comparisons) {
    passed = passed && passes(comparison, strict);
    has_findings |= !passes(comparison, true);
    if (!cli->json) put_comparison(cli, &cli->out, version, comparison);
  }
  if (cli->json) {
    put_value(&cli->out, "", version);
  } else if (error != NULL) {
    put_member(&cli->err, "trilha: ", version, "tipo");
    put_member(&cli->err, "@", version, "versao");
    put_member(&cli->err, ": ", error, "text");
    put_member(&cli->err, " (", error, "code");
    trilha_cli_puts(&cli->err, ")\n");
  } else if (comparisons == NULL) {
    put_explanation(cli, version);
  } else if (comparisons->size == 0) {
    put_version(cli, &cli->out, version);
    trilha_cli_tell(cli, ": the first of its major version\n", ": a primeira de sua versão principal\n");
  }
  if (passed && has_findings) {
    put_version(cli, &cli->err, version);
    trilha_cli_puts(
        &cli->err,
        trilha_cli_choose(
            cli, (trilha_cli_words){": weakens erasure or expiry; --strict makes this an error\n",
                                    ": enfraquece o apagamento ou a expiração; com --strict, isso é um erro\n"}));
    (void)trilha_cli_flush(&cli->err);
  }
  return passed;
}

/* The registered versions that `TYPE [VERSION]` names. */
static trilha_status take_registered(trilha *handle, const trilha_cli_args *args, trilha_type_files *files,
                                     trilha_registered_types **ret_types, trilha_error *error) {
  trilha_status status = trilha_registry_list(handle, trilha_text_of(args->operands[0]), ret_types, error);
  if (status != TRILHA_OK) return status;
  files->versions = trilha_arena_array(&files->arena, (*ret_types)->count, sizeof *files->versions);
  if (files->versions == NULL) return trilha_error_no_memory(error);
  for (size_t i = 0; i < (*ret_types)->count; i++) {
    const trilha_registered_type *type = &(*ret_types)->items[i];
    if (args->operand_count == 1 || (args->operand_count == 2 && strcmp(type->versao, args->operands[1]) == 0))
      files->versions[files->count++] =
          (trilha_type_version){.tipo = trilha_text_of(type->tipo), .versao = trilha_text_of(type->versao)};
  }
  if (files->count != 0) return TRILHA_OK;
  return trilha_error_set(error, TRILHA_NOT_FOUND, "EVENT_TYPE_NOT_FOUND",
                          "\"%s\" is no file, and no such type or version is registered", args->operands[0]);
}

static bool refers_to_registered(const trilha_type_files *files) {
  for (size_t i = 0; i < files->count; i++) {
    trilha_text schema = files->versions[i].schema;
    if (schema.data == NULL || memmem(schema.data, schema.size, "urn:trilha:", strlen("urn:trilha:")) != NULL)
      return true;
  }
  return false;
}

static int run_review(trilha_cli *cli, const trilha_cli_args *args, bool compare) {
  trilha *handle = NULL;
  trilha_error error = {0};
  trilha_type_files files = {0};
  trilha_registered_types *types = NULL;
  TRILHA_BUFFER_SCOPED sample = {0};
  struct stat about;
  const char *sample_path = compare ? NULL : trilha_cli_value(args, "sample");
  bool from_files = strcmp(args->operands[0], "-") == 0 || stat(args->operands[0], &about) == 0;
  trilha_status status =
      sample_path == NULL ? TRILHA_OK : trilha_cli_read_file(sample_path, TRILHA_TYPE_FILE_BYTES_MAX, &sample, &error);
  for (size_t i = 0; from_files && i < args->operand_count && status == TRILHA_OK; i++)
    status = trilha_cli_read_types(cli, args->operands[i], &files, &error);
  int code = status == TRILHA_OK ? TRILHA_EXIT_OK : trilha_cli_fail(cli, &error);
  if (code == TRILHA_EXIT_OK && (compare || !from_files || refers_to_registered(&files)))
    code = trilha_cli_open(cli, &handle);
  if (code == TRILHA_EXIT_OK && !from_files && take_registered(handle, args, &files, &types, &error) != TRILHA_OK)
    code = trilha_cli_fail(cli, &error);
  if (code == TRILHA_EXIT_OK) {
    trilha_json_document *document = review(
        handle, &files, compare, sample_path == NULL ? (trilha_text){NULL, 0} : trilha_buffer_text(&sample), &error);
    const trilha_json_value *versions = document == NULL ? NULL : document->values;
    if (document == NULL) code = trilha_cli_fail(cli, &error);
    TRILHA_EACH_ITEM(version, versions) {
      if (!put_review(cli, version, compare && trilha_cli_has(args, "strict"))) code = TRILHA_EXIT_REFUSED;
    }
    trilha_json_document_free(document);
  }
  trilha_registered_types_free(types);
  trilha_close(handle);
  trilha_type_files_done(&files);
  return code;
}

static int run_explain(trilha_cli *cli, const trilha_cli_args *args) {
  return run_review(cli, args, false);
}

static int run_check(trilha_cli *cli, const trilha_cli_args *args) {
  return run_review(cli, args, true);
}

/* clang-format off */
static const trilha_cli_option explain_options[] = {
  {.name = "sample", .kind = TRILHA_CLI_FILE, .argument = "FILE",
   .help = {"a payload to show before and after redaction", "um payload a mostrar antes e depois da redação"}},
  TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_registry_explain =
  {.noun = "registry",
   .name = "explain",
   .summary = {"what is stored of each field, and why", "o que é gravado de cada campo, e por quê"},
   .explains = {"Shows what redaction does to each field of the versions in type files, or of a registered type "
                "(TYPE [VERSION]). A sample's tokens are made with an example key. Nothing is written.",
                "Mostra o que a redação faz com cada campo das versões em arquivos de tipos, ou de um tipo registrado "
                "(TYPE [VERSION]). Os tokens de uma amostra usam uma chave de exemplo. Nada é gravado."},
   .operands = "PATH…",
   .operand_kind = TRILHA_CLI_FILE,
   .operands_min = 1,
   .operands_max = TRILHA_CLI_OPERANDS_ANY,
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = explain_options,
   .examples = {{"trilha registry explain demanda.recebida 1.1.0", {"a registered version", "uma versão registrada"}}},
   .run = run_explain};

static const trilha_cli_option check_options[] = {
  {.name = "strict",
   .help = {"also fail if a version weakens erasure or expiry",
            "falhar também se uma versão enfraquecer o apagamento ou a expiração"}},
  TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_registry_check =
  {.noun = "registry",
   .name = "check",
   .summary = {"compare a version with earlier ones", "comparar uma versão com as anteriores"},
   .explains = {"Compares the versions in type files, or of a registered type (TYPE [VERSION]), with all earlier ones "
                "of their major version. A version is compatible if it accepts every payload that they accept. The "
                "exit status is 3 if one is breaking or undecided, makes a field readable, "
                "changes a categoria or forma, or would not be registered in the store. A field that leaves an erasure's reach, or is kept longer, "
                "gets a warning.",
                "Compara as versões em arquivos de tipos, ou de um tipo registrado (TYPE [VERSION]), com todas as "
                "anteriores da mesma versão principal. Uma versão é compatível se aceita todo payload que elas "
                "aceitam. O status de saída é 3 se alguma for incompatível ou indeterminada, tornar um campo legível, "
                "mudar uma categoria ou forma, ou não puder ser registrada. Um campo que sai do alcance de um apagamento, ou é guardado por "
                "mais tempo, gera um aviso."},
   .operands = "PATH…",
   .operand_kind = TRILHA_CLI_FILE,
   .operands_min = 1,
   .operands_max = TRILHA_CLI_OPERANDS_ANY,
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = check_options,
   .examples = {{"trilha registry check types/", {"before registering them", "antes de registrá-los"}}},
   .run = run_check};
/* clang-format on */
