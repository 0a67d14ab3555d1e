/* outbox/declare: places a process's handlers, stores its build, and reports its routes. */
#include "base/error.h"
#include "base/hash.h"
#include "json/object.h"
#include "outbox/backfill.h"
#include "outbox/declare_internal.h"
#include "store/operator.h"

enum { TRIES_MAX = 8 };

const char *const trilha_role_names[TRILHA_ROLE_COUNT] = {"handler", "listener", "retired", "route", "owner", "other"};
const char *const trilha_route_policy_names[TRILHA_ROUTES_COUNT] = {"change", "restore", "keep"};

typedef struct plan {
  const trilha_declaration *declaration;
  trilha_declared *items; /* the declaration's, which is a copy */
  trilha_handler_history history;
  trilha_move **moves; /* of each item; NULL once it runs only under its name */
  int64_t namesakes;   /* of its schedules */
  trilha_declared_result *result;
} plan;

static trilha_status check_item(const trilha_declared *item, trilha_error *err) {
  int64_t since_us = 0;
  trilha_status status = trilha_outbox_check_destination(item->name, err);
  if (status == TRILHA_OK && item->from.data != NULL) status = trilha_backfill_read_from(item->from, &since_us, err);
  if (status == TRILHA_OK && item->formerly.data != NULL) status = trilha_outbox_check_destination(item->formerly, err);
  if (status == TRILHA_OK && item->role != TRILHA_ROLE_OWNER)
    status = trilha_outbox_check_pattern(item->type_pattern, err);
  if (status == TRILHA_OK && item->formerly.data != NULL && trilha_text_equal(item->formerly, item->name))
    return trilha_error_set(err, TRILHA_INVALID, "DESTINATION_INVALID",
                            "'%.*s' names itself as its former name: give the name that it had before",
                            (int)item->name.size, item->name.data);
  return status;
}

static trilha_declared *copy_items(const trilha_declaration *given, trilha_arena *arena) {
  trilha_declared *items = trilha_arena_array(arena, given->count, sizeof *items);
  for (size_t i = 0; items != NULL && i < given->count; i++) {
    trilha_declared *item = &items[i];
    *item = given->items[i];
    for (const trilha_declared *other = given->items; other < given->items + given->count; other++)
      item->is_retiring |= item->role == TRILHA_ROLE_RETIRED && other->role == TRILHA_ROLE_LISTENER &&
                           trilha_text_equal(other->name, item->name) &&
                           trilha_text_equal(other->type_pattern, item->type_pattern);
    if (item->is_retiring) item->role = TRILHA_ROLE_LISTENER;
  }
  return items;
}

/* --- placing ------------------------------------------------------------------------------------------------------ */

static bool is_shared_now(const plan *p, const trilha_move *move, trilha_text name) {
  for (size_t i = 0; i < p->declaration->count; i++) {
    const trilha_declared *other = &p->declaration->items[i];
    if (p->moves[i] != move && trilha_role_handles(other->role) && trilha_text_equal(other->name, name) &&
        trilha_text_equal(other->type_pattern, move->type_pattern))
      return true;
  }
  return false;
}

/* Whether no message can reach the handler at a former destination any more. */
static bool is_over(const plan *p, const trilha_declared *item, const trilha_move *move) {
  for (const trilha_move_step *step = move->steps; step != NULL; step = step->next) {
    const bool is_own = trilha_text_equal(step->name, item->name);
    if (step->has_begun ? step->has_work : is_own) return false;
    if (step->has_begun && !is_own && !is_shared_now(p, move, step->name) &&
        trilha_route_is_installed(&p->history, item->type_pattern, step->name))
      return false;
  }
  return trilha_text_equal(trilha_move_current(move)->name, item->name);
}

/* Whether another item of the move has that name: a retired handler, or its successor. */
static bool is_anothers(const plan *p, const trilha_move *move, trilha_text name) {
  for (size_t i = 0; i < p->declaration->count; i++)
    if (p->moves[i] == move && trilha_text_equal(p->declaration->items[i].name, name)) return true;
  return false;
}

static bool has_successor(const plan *p, size_t index) {
  for (size_t i = 0; p->declaration->items[index].role == TRILHA_ROLE_RETIRED && i < p->declaration->count; i++)
    if (p->moves[i] == p->moves[index] && p->declaration->items[i].role != TRILHA_ROLE_RETIRED) return true;
  return false;
}

static trilha_status place(plan *p, size_t index, trilha_error *err) {
  const trilha_declared *item = &p->declaration->items[index];
  const trilha_move *move = p->moves[index];
  const trilha_move_step *first = move != NULL ? move->steps : NULL;
  const trilha_move_step *steps = has_successor(p, index) ? NULL : first;
  size_t most = 1, count = 0;
  for (const trilha_move_step *step = steps; step != NULL; step = step->next) most++;
  trilha_text *names = trilha_arena_array(p->history.arena, most, sizeof *names);
  if (names == NULL) return trilha_error_no_memory(err);
  names[count++] = item->name;
  const bool over = move != NULL && is_over(p, item, move);
  for (const trilha_move_step *step = steps; !over && step != NULL; step = step->next) {
    bool is_new = step->has_begun && !is_anothers(p, move, step->name);
    for (size_t i = 0; i < count; i++) is_new &= !trilha_text_equal(names[i], step->name);
    if (is_new) names[count++] = step->name;
  }
  trilha_placement *placement = &p->result->placements[index];
  *placement = (trilha_placement){names, count, first != NULL ? first->name : item->name,
                                  move != NULL && !over ? move->id : (trilha_text){0}};
  return trilha_handler_inbox_follow(p->declaration, &p->history, item, over ? NULL : move, placement, err);
}

/* It also requests backfills, which must come before the routes. */
static trilha_status make_plan(trilha_outbox *outbox, trilha_arena *arena, plan *p, trilha_error *err) {
  trilha_status status = trilha_handler_history_read(outbox, arena, &p->history, err);
  if (status == TRILHA_OK) status = trilha_declared_schedules_check(p->declaration, &p->history, &p->namesakes, err);
  if (status == TRILHA_OK) status = trilha_handler_lineages_find(p->items, p->declaration->count, &p->history, err);
  if (status == TRILHA_OK) status = trilha_handler_moves_find(p->declaration, &p->history, p->moves, err);
  for (size_t i = 0; status == TRILHA_OK && i < p->declaration->count; i++)
    if (trilha_role_handles(p->declaration->items[i].role)) status = place(p, i, err);
  for (size_t i = 0; i < p->declaration->count; i++)
    if (p->result->placements[i].move.data == NULL) p->moves[i] = NULL;
  return status == TRILHA_OK ? trilha_backfill_declare(outbox, p->declaration, p->result->placements, err) : status;
}

/* --- the build's document ----------------------------------------------------------------------------------------- */

static trilha_text or_empty(trilha_text text) {
  return text.data != NULL ? text : TRILHA_TEXT("");
}

static void handler_members(trilha_buffer *out, const trilha_declared *item, trilha_text name) {
  trilha_json_put_text(out, "type", item->role == TRILHA_ROLE_OWNER ? TRILHA_TEXT("") : item->type_pattern);
  trilha_json_put_text(out, "name", name);
  trilha_json_put_text(out, "place", or_empty(item->place));
  trilha_json_put_text(out, "lineage", or_empty(item->lineage));
  trilha_json_put_string(out, "role", trilha_role_names[item->is_retiring ? TRILHA_ROLE_RETIRED : item->role]);
  trilha_json_put_text(out, "inbox", or_empty(item->inbox));
}

static void declared_members(trilha_buffer *out, const trilha_declared *item, trilha_text name, trilha_text move) {
  handler_members(out, item, name);
  trilha_json_put_text(out, "move", move);
  /* A label marks a class that may share its name, and so retires without removing the route. */
  if (item->role == TRILHA_ROLE_LISTENER && item->place.size > 0) trilha_json_put_string(out, "label", "");
}

static void step_members(trilha_buffer *out, const trilha_move *move, const trilha_move_step *step) {
  trilha_json_put_text(out, "type", move->type_pattern);
  trilha_json_put_text(out, "move", move->id);
  trilha_json_put_number(out, "step", step->number);
  trilha_json_put_text(out, "name", step->name);
  trilha_json_put_text(out, "places", step->places);
  trilha_json_put_bool(out, "shared", step->is_shared);
  trilha_json_put_bool(out, "begun", step->has_begun);
}

static void write_declared(const plan *p, trilha_buffer *out) {
  trilha_json_put_string(out, "routes", trilha_route_policy_names[p->declaration->routes]);
  trilha_json_open_array(out, "declared");
  for (size_t i = 0; i < p->declaration->count; i++) {
    const trilha_declared *item = &p->declaration->items[i];
    if (item->role == TRILHA_ROLE_OTHER) continue;
    TRILHA_JSON_PUT_OBJECT(out, declared_members, item, item->name, p->result->placements[i].move);
    if (item->role == TRILHA_ROLE_OWNER && item->formerly.size > 0)
      TRILHA_JSON_PUT_OBJECT(out, declared_members, item, item->formerly, (trilha_text){0});
  }
  trilha_json_close_array(out);
}

static void write_steps(const plan *p, trilha_buffer *out) {
  trilha_json_open_array(out, "steps");
  for (const trilha_move *move = p->history.moves; move != NULL; move = move->next) {
    bool is_own = false;
    for (size_t i = 0; i < p->declaration->count; i++)
      is_own |= p->moves[i] == move && p->declaration->items[i].role != TRILHA_ROLE_OTHER;
    for (const trilha_move_step *step = move->steps; is_own && step != NULL; step = step->next)
      if (step->has_begun || is_anothers(p, move, step->name)) TRILHA_JSON_PUT_OBJECT(out, step_members, move, step);
  }
  trilha_json_close_array(out);
}

static bool is_known(const plan *p, const trilha_declared *item) {
  const trilha_known_handler *k = p->history.known;
  while (k != NULL &&
         !(trilha_text_equal(k->name, item->name) && trilha_text_equal(k->type_pattern, item->type_pattern)))
    k = k->next;
  return k != NULL;
}

static bool has_arrived(const plan *p, size_t index) {
  return p->moves[index] == NULL || trilha_move_step_named(p->moves[index], p->items[index].name)->has_begun;
}

/* Where the handler gets its messages now. */
static trilha_text current_name(const plan *p, size_t index) {
  return has_arrived(p, index) ? p->items[index].name : trilha_move_current(p->moves[index])->name;
}

/* A name becomes known once its step has begun. So a deployment that is given up leaves no name behind. */
static void write_known(const plan *p, trilha_buffer *out) {
  trilha_json_open_array(out, "known");
  for (size_t i = 0; i < p->declaration->count; i++) {
    const trilha_declared *item = &p->declaration->items[i];
    if (!trilha_role_is_run(item->role) || item->place.size == 0) continue;
    if (item->role == TRILHA_ROLE_RETIRED && !is_known(p, item)) continue;
    if (has_arrived(p, i)) TRILHA_JSON_PUT_OBJECT(out, handler_members, item, item->name);
  }
  trilha_json_close_array(out);
}

/* A listener's places, where it gets its messages now. Whichever of them a later build has, it is that handler. */
static void write_places(const plan *p, size_t index, trilha_buffer *out) {
  trilha_declared item = p->items[index];
  if (!trilha_declared_is_listener(&item) || item.place.size == 0) return;
  const trilha_text name = current_name(p, index);
  if (!has_arrived(p, index)) TRILHA_JSON_PUT_OBJECT(out, handler_members, &item, name);
  item.place = item.former_place;
  if (item.place.size > 0) TRILHA_JSON_PUT_OBJECT(out, handler_members, &item, name);
}

/* Former and retired names that this outbox never had, and places. They tell a rollback from an unnamed rename. */
static void write_former(const plan *p, trilha_buffer *out) {
  trilha_json_open_array(out, "former");
  for (size_t i = 0; i < p->declaration->count; i++) {
    const trilha_declared *item = &p->declaration->items[i];
    const bool is_retired = item->role == TRILHA_ROLE_RETIRED && !trilha_declared_is_listener(item);
    const trilha_text former = is_retired ? item->name : item->formerly;
    if ((is_retired || item->role == TRILHA_ROLE_HANDLER || item->role == TRILHA_ROLE_LISTENER) && former.size > 0 &&
        item->place.size > 0 && trilha_past_route_of(&p->history, item->type_pattern, former) == NULL)
      TRILHA_JSON_PUT_OBJECT(out, handler_members, item, former);
    write_places(p, i, out);
  }
  trilha_json_close_array(out);
}

static trilha_status require_stored(void *user, const trilha_sql_declare_row *row, trilha_error *err) {
  *(bool *)user = !row->is_stored;
  if (row->is_stored) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_UNAVAILABLE, "STORE_BUSY", "other processes keep moving handlers: start again");
}

static trilha_status store_build(trilha_outbox *outbox, const plan *p, bool *ret_is_stale, trilha_error *err) {
  TRILHA_BUFFER_SCOPED out = {0};
  unsigned char digest[TRILHA_SHA256_SIZE];
  char id[2 * TRILHA_SHA256_SIZE + 1];
  trilha_json_open(&out);
  write_declared(p, &out);
  trilha_declared_schedules_write(p->declaration, &out);
  trilha_sha256(trilha_buffer_text(&out), digest);
  trilha_hex(digest, sizeof digest, id);
  trilha_json_put_number(&out, "namesakes", p->namesakes);
  write_steps(p, &out);
  write_known(p, &out);
  write_former(p, &out);
  trilha_json_close(&out);
  const char *kept = out.failed == TRILHA_OK ? trilha_arena_copy(p->history.arena, trilha_text_of(id)) : NULL;
  if (kept == NULL) return trilha_error_no_memory(err);
  p->result->build = trilha_text_of(kept);
  const trilha_sql_declare_params params = {.build = trilha_text_of(id),
                                            .declaration = trilha_buffer_text(&out),
                                            .steps = p->history.begun_steps,
                                            .start_ms = TRILHA_BUILD_START_MS};
  return trilha_statement_on_outbox(outbox->store, trilha_sql_declare(&params, require_stored, ret_is_stale), err);
}

/* A step that begins between the plan and its storing would find this build without the handler's new destination.
 * Likewise, two applications that start together would both get a schedule's name. */
static trilha_status plan_and_store(trilha_outbox *outbox, trilha_arena *arena, plan *p, trilha_error *err) {
  for (int tries = 1;; tries++) {
    trilha_error own = {0};
    bool is_stale = false;
    trilha_status status = make_plan(outbox, arena, p, &own);
    if (status == TRILHA_OK) status = store_build(outbox, p, &is_stale, &own);
    if (is_stale && tries < TRIES_MAX) continue;
    const trilha_sql_follow_builds_params follow = {.waits = true};
    if (status == TRILHA_OK)
      status = trilha_statement_on_outbox(outbox->store, trilha_sql_follow_builds(&follow), &own);
    if (status == TRILHA_OK) status = trilha_handler_history_read(outbox, arena, &p->history, &own);
    return status == TRILHA_OK ? status : trilha_error_copy(err, &own);
  }
}

static trilha_status refuse_destination(const plan *p, trilha_error *err) {
  trilha_text name = TRILHA_TEXT("");
  for (size_t i = 0; i < p->declaration->count; i++) {
    const trilha_past_route *r = p->history.routes;
    while (r != NULL && !(r->is_installed && trilha_text_equal(r->name, p->declaration->items[i].name))) r = r->next;
    if (r == NULL) name = p->declaration->items[i].name;
  }
  return trilha_error_set(err, TRILHA_LIMIT, "DESTINATIONS_MAX",
                          "the handler '%.*s' needs a destination, and an outbox has at most %d destinations. Handlers "
                          "can share a name, so use one for each feature module. A former name counts until it has no "
                          "route, worker or stored message",
                          (int)name.size, name.data, TRILHA_OUTBOX_DESTINATIONS_MAX);
}

trilha_status trilha_outbox_declare(trilha_outbox *outbox, const trilha_declaration *declaration, trilha_arena *arena,
                                    trilha_declared_result *ret_result, trilha_error *error) {
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < declaration->count; i++)
    status = check_item(&declaration->items[i], error);
  if (status == TRILHA_OK) status = trilha_outbox_check_schema(outbox, error);
  if (status != TRILHA_OK) return status;
  *ret_result = (trilha_declared_result){
      .placements = trilha_arena_array(arena, declaration->count, sizeof *ret_result->placements)};
  trilha_declared *items = copy_items(declaration, arena);
  trilha_declaration copy = *declaration;
  copy.items = items;
  plan p = {.declaration = &copy,
            .items = items,
            .moves = trilha_arena_array(arena, declaration->count, sizeof(trilha_move *)),
            .result = ret_result};
  if (items == NULL || p.moves == NULL || ret_result->placements == NULL) return trilha_error_no_memory(error);
  trilha_error own = {0};
  status = declaration->dry_run || declaration->only_enqueues ? make_plan(outbox, arena, &p, &own)
                                                              : plan_and_store(outbox, arena, &p, &own);
  if (status == TRILHA_OK) status = trilha_declared_routes_check(outbox, &copy, &p.history, ret_result, &own);
  if (status == TRILHA_OK) status = trilha_declared_schedules_list(&p.history, ret_result, &own);
  if (status == TRILHA_OK) return TRILHA_OK;
  /* PostgreSQL reports the limit with the SQLSTATE of a refused message. */
  const bool is_full = strcmp(own.code, "DESTINATIONS_MAX") == 0 || strcmp(own.code, "MESSAGE_REFUSED") == 0;
  return is_full ? refuse_destination(&p, error) : trilha_error_copy(error, &own);
}
