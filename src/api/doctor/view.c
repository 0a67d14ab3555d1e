/* doctor/view: findings as JSON, with the requests that repair them. */
#include "doctor/picture.h"
#include "view/object.h"

const char *trilha_finding_level_name(trilha_finding_level level) {
  static const char *const names[] = {"ok", "skipped", "warning", "problem"};
  return names[level];
}

static bool starts_with(trilha_text text, const char *prefix) {
  return text.size >= strlen(prefix) && memcmp(text.data, prefix, strlen(prefix)) == 0;
}

/* These messages name objects and limits at most. Others may repeat a value or a path. */
static bool is_public_reason(trilha_text cause) {
  static const char *const marks[] = {"(SQLSTATE 25", "(SQLSTATE 28",    "(SQLSTATE 3D",    "(SQLSTATE 3F",
                                      "(SQLSTATE 40", "(SQLSTATE 42501", "(SQLSTATE 42883", "(SQLSTATE 42P01",
                                      "(SQLSTATE 53", "(SQLSTATE 55",    "(SQLSTATE 57"};
  if (!starts_with(cause, "PostgreSQL: ") || trilha_text_find(cause, '/') != NULL) return false;
  for (size_t i = 0; i < sizeof marks / sizeof marks[0]; i++)
    if (memmem(cause.data, cause.size, marks[i], strlen(marks[i])) != NULL) return true;
  return false;
}

/* Trilha writes these messages itself. They name at most a file or a folder, and no stored value. */
static bool is_about_files(trilha_text code) {
  static const char *const codes[] = {"STORE_CANNOT_OPEN",    "STORE_FILE_MISSING",     "STORE_FOLDER_MISSING",
                                      "STORE_LOCK_DENIED",    "STORE_LOCK_UNSUPPORTED", "STORE_SECOND_NAME",
                                      "STORE_WAL_UNSUPPORTED"};
  for (size_t i = 0; i < sizeof codes / sizeof codes[0]; i++)
    if (trilha_text_is(code, codes[i])) return true;
  return false;
}

/* libpq writes "connection to server at HOST failed: REASON" for each host. */
trilha_text trilha_doctor_shown_cause(trilha_text code, trilha_text cause, trilha_causes causes) {
  static const char mark[] = " failed: ";
  if (causes == TRILHA_CAUSES_NONE) return (trilha_text){0};
  if (causes == TRILHA_CAUSES_ALL || !(starts_with(code, "STORE_") || starts_with(code, "OUTBOX_"))) return cause;
  if (is_about_files(code)) return cause;
  for (size_t at = cause.size; starts_with(cause, "PostgreSQL: ") && at-- > 0;) {
    const trilha_text rest = {cause.data + at, cause.size - at};
    if (starts_with(rest, mark) && trilha_text_find(rest, '/') == NULL)
      return (trilha_text){rest.data + sizeof mark - 1, rest.size - (sizeof mark - 1)};
  }
  return is_public_reason(cause) ? cause : (trilha_text){0};
}

/* In a path, S is the source, D the destination, C the colony and I the instance. */
static const struct {
  const char *name, *path;
} ACTIONS[] = {{"start_part", "instances/I/start"},
               {"reload_instance", "instances/I/reload"},
               {"retry_lanes", "outbox/S/retry"},
               {"discard_lanes", "outbox/S/discard"},
               {"probe", "outbox/S/probe"},
               {"resume_destination", "outbox/S/destinations/D/resume"},
               {"resume_consumer", "consumers/C/resume"},
               {"retry_dead_letters", "dead-letters/retry"},
               {"dismiss_dead_letters", "dead-letters/dismiss"},
               {"retire_consumer", "consumers/C/retire"},
               {"pause_tenant", "outbox/S/tenants/pause"},
               {"resume_tenant", "outbox/S/tenants/resume"}};

static void view_action(trilha_buffer *out, const trilha_finding_about *about, size_t action) {
  static const char marks[] = "SDCI";
  const trilha_text operands[] = {about->source, about->destination, about->colonia, about->instance};
  trilha_json_put_string(out, "name", ACTIONS[action].name);
  trilha_json_put_string(out, "method", "POST");
  trilha_buffer_add_string(out, ",\"path\":\"/api/v1/");
  for (const char *at = ACTIONS[action].path; *at != '\0'; at++) {
    const char *mark = strchr(marks, *at);
    if (mark == NULL)
      trilha_buffer_add_char(out, *at);
    else
      trilha_buffer_add_percent_encoded(out, operands[mark - marks], "-._~");
  }
  trilha_buffer_add_char(out, '"');
}

static const char *text_of(const trilha_finding *finding, trilha_finding_style style) {
  return style.portuguese && finding->text_pt != NULL ? finding->text_pt : finding->text;
}

static const char *headline_of(const trilha_finding *finding, trilha_finding_style style) {
  const char *headline = style.portuguese && finding->text_pt != NULL ? finding->headline_pt : finding->headline;
  return headline == NULL ? text_of(finding, style) : headline;
}

static void add_sentence(trilha_buffer *out, const char *sentence) {
  if (sentence != NULL && sentence[0] != '\0') trilha_buffer_add_format(out, ". %s", sentence);
}

void trilha_finding_add_headline(trilha_buffer *out, const trilha_finding *finding, trilha_finding_style style) {
  const char *thrower = (style.portuguese ? &finding->extras_pt : &finding->extras)->thrower;
  trilha_buffer_add_string(out, headline_of(finding, style));
  if (thrower != NULL && style.causes != TRILHA_CAUSES_NONE) trilha_buffer_add_string(out, thrower);
}

void trilha_finding_add_text(trilha_buffer *out, const trilha_finding *finding, trilha_finding_style style) {
  const trilha_finding_extras *extras = style.portuguese ? &finding->extras_pt : &finding->extras;
  const char *text = text_of(finding, style);
  const size_t headline_size = strnlen(text, strlen(headline_of(finding, style)));
  trilha_finding_add_headline(out, finding, style);
  add_sentence(out, style.causes == TRILHA_CAUSES_NONE ? extras->public_example : extras->example);
  trilha_buffer_add_string(out, text + headline_size);
  if (style.causes != TRILHA_CAUSES_REMOTE) add_sentence(out, extras->commands);
}

static void view_failure(trilha_buffer *out, const trilha_finding_about *about) {
  if (about->message_id.data != NULL) trilha_json_put_text(out, "message_id", about->message_id);
  if (about->cause_id.data != NULL) trilha_json_put_text(out, "cause_id", about->cause_id);
  if (about->error_class.data != NULL) trilha_json_put_text(out, "error_class", about->error_class);
  if (about->error_location.data != NULL) trilha_json_put_text(out, "error_location", about->error_location);
}

void trilha_doctor_view_finding(trilha_buffer *out, const trilha_finding *finding, trilha_finding_style style) {
  const trilha_finding_about *about = &finding->about;
  TRILHA_BUFFER_SCOPED headline = {0}, text = {0};
  trilha_finding_add_headline(&headline, finding, style);
  trilha_finding_add_text(&text, finding, style);
  trilha_json_put_string(out, "level", trilha_finding_level_name(finding->level));
  trilha_json_put_string(out, "subject", finding->subject);
  trilha_json_put_string(out, "check", finding->check);
  trilha_json_put_text(out, "headline", trilha_buffer_text(&headline));
  trilha_json_put_text(out, "text", trilha_buffer_text(&text));
  trilha_json_put_string(out, "fix", finding->fix);
  trilha_json_put_string(out, "state",
                         about->is_unknown                          ? "unknown"
                         : finding->level == TRILHA_FINDING_PROBLEM ? "broken"
                                                                    : "fine");
  trilha_json_put_string(out, "kind", about->kind);
  trilha_json_put_text(out, "code", about->code);
  trilha_json_put_text(out, "cause", trilha_doctor_shown_cause(about->code, about->cause, style.causes));
  trilha_json_put_text(out, "source", about->source);
  trilha_json_put_text(out, "destination", about->destination);
  trilha_json_put_text(out, "tenant", about->tenant);
  trilha_json_put_text(out, "colonia", about->colonia);
  trilha_json_put_text(out, "instance", about->instance);
  trilha_json_put_text(out, "part", about->part);
  trilha_json_put_text(out, "since", about->since);
  trilha_json_put_text(out, "next_at", about->next_at);
  trilha_json_put_optional(out, "count", about->count, 1);
  if (about->dead > 0) trilha_json_put_number(out, "dead", about->dead);
  if (about->message_type.data != NULL) trilha_json_put_text(out, "message_type", about->message_type);
  if (style.causes != TRILHA_CAUSES_NONE) view_failure(out, about);
  trilha_json_open_array(out, "actions");
  for (size_t i = 0; !style.without_actions && i < sizeof ACTIONS / sizeof ACTIONS[0]; i++)
    if ((about->actions & (1U << i)) != 0) TRILHA_JSON_PUT_OBJECT(out, view_action, about, i);
  trilha_json_close_array(out);
}

void trilha_tally_view(trilha_buffer *out, const trilha_tally *tally) {
  trilha_json_put_string(out, "state", trilha_tally_state(tally));
  trilha_json_put_number(out, "problems", tally->problems);
  trilha_json_put_number(out, "warnings", tally->warnings);
  trilha_json_put_number(out, "unknown", tally->unknown);
  trilha_json_put_number(out, "passed", tally->passed);
}

void trilha_picture_view(trilha_buffer *out, const trilha_picture *picture, trilha_finding_style style) {
  static const trilha_finding_level order[] = {TRILHA_FINDING_PROBLEM, TRILHA_FINDING_SKIPPED, TRILHA_FINDING_WARNING};
  const trilha_finding *finding;
  trilha_tally_view(out, &picture->tally);
  trilha_json_open_array(out, "findings");
  for (size_t k = 0; k < sizeof order / sizeof order[0]; k++)
    for (size_t i = 0; (finding = trilha_picture_at(picture, i)) != NULL; i++)
      if (finding->level == order[k]) TRILHA_JSON_PUT_OBJECT(out, trilha_doctor_view_finding, finding, style);
  trilha_json_close_array(out);
}
