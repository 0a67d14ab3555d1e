/* outbox/declared_schedules: compares a declaration's schedules with those of the other builds. */
#include "base/error.h"
#include "json/object.h"
#include "outbox/declare_internal.h"

static bool has_line(trilha_text lines, trilha_text wanted) {
  for (size_t start = 0, end = 0; end < lines.size; end++) {
    if (lines.data[end] != '\n') continue;
    if (trilha_text_equal((trilha_text){lines.data + start, end - start}, wanted)) return true;
    start = end + 1;
  }
  return false;
}

/* Routes do not count, since applications send to each other. Two builds that name no handler cannot be told apart. */
static bool is_same_application(const trilha_declaration *declaration, const trilha_stored_schedule *other) {
  bool has_handlers = other->destinations.size > 0;
  for (size_t i = 0; i < declaration->count; i++) {
    const trilha_declared *item = &declaration->items[i];
    if (!trilha_role_is_run(item->role)) continue;
    if (has_line(other->destinations, item->name) || has_line(other->destinations, item->formerly)) return true;
    has_handlers = true;
  }
  return !has_handlers;
}

trilha_status trilha_declared_schedules_check(const trilha_declaration *declaration,
                                              const trilha_handler_history *history, int64_t *ret_namesakes,
                                              trilha_error *err) {
  *ret_namesakes = 0;
  for (size_t i = 0; i < declaration->schedule_count; i++) {
    const trilha_recurring_definition *own = &declaration->schedules[i];
    for (const trilha_stored_schedule *other = history->schedules; other != NULL; other = other->next) {
      if (!trilha_text_equal(other->name, own->name) || trilha_text_equal(other->message_type, own->message_type))
        continue;
      ++*ret_namesakes;
      if (other->is_live && !is_same_application(declaration, other))
        return trilha_error_set(err, TRILHA_CONFLICT, "SCHEDULE_NAME_TAKEN",
                                "another application on this outbox runs a schedule '%.*s', with the message %.*s: "
                                "give this schedule another name",
                                (int)own->name.size, own->name.data, (int)other->message_type.size,
                                other->message_type.data);
    }
  }
  return TRILHA_OK;
}

static void add_line(trilha_buffer *lines, trilha_text line) {
  if (line.size > 0 && !has_line(trilha_buffer_text(lines), line))
    trilha_buffer_add_format(lines, "%.*s\n", (int)line.size, line.data);
}

static void schedule_members(trilha_buffer *out, const trilha_recurring_definition *schedule,
                             trilha_text destinations) {
  trilha_json_put_text(out, "name", schedule->name);
  trilha_json_put_text(out, "cron", schedule->cron);
  trilha_json_put_text(out, "time_zone", schedule->time_zone);
  trilha_json_put_text(out, "type", schedule->message_type);
  trilha_json_put_text(out, "destinations", destinations.size > 0 ? destinations : TRILHA_TEXT(""));
}

void trilha_declared_schedules_write(const trilha_declaration *declaration, trilha_buffer *out) {
  TRILHA_BUFFER_SCOPED destinations = {0};
  for (size_t i = 0; declaration->schedule_count > 0 && i < declaration->count; i++) {
    if (!trilha_role_is_run(declaration->items[i].role)) continue;
    add_line(&destinations, declaration->items[i].name);
    add_line(&destinations, declaration->items[i].formerly);
  }
  if (destinations.failed != TRILHA_OK) out->failed = TRILHA_NO_MEMORY;
  trilha_json_open_array(out, "schedules");
  for (size_t i = 0; i < declaration->schedule_count; i++)
    TRILHA_JSON_PUT_OBJECT(out, schedule_members, &declaration->schedules[i], trilha_buffer_text(&destinations));
  trilha_json_close_array(out);
}

trilha_status trilha_declared_schedules_list(const trilha_handler_history *history, trilha_declared_result *result,
                                             trilha_error *err) {
  size_t most = 0;
  for (const trilha_stored_schedule *s = history->schedules; s != NULL; s = s->next) most++;
  result->live_schedules = trilha_arena_array(history->arena, most, sizeof *result->live_schedules);
  if (result->live_schedules == NULL) return trilha_error_no_memory(err);
  for (const trilha_stored_schedule *s = history->schedules; s != NULL; s = s->next)
    if (s->is_live) result->live_schedules[result->live_schedule_count++] = s->name;
  return TRILHA_OK;
}
