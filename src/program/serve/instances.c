/* serve/instances: asking an instance of the service to start a part or to reload. The request goes through the
 * database, so any instance can take it for any other. */
#include "trilha/instances.h"
#include "base/error.h"
#include "serve/serve_internal.h"

enum { PART_CHARS = 255 };

static trilha_status check_part(trilha_call *call, trilha_text name, trilha_error *error) {
  trilha_instances *all = NULL;
  bool known = true; /* the request reports an unknown instance */
  const trilha_status status = trilha_instances_read(call->log, NULL, &all, error);
  for (size_t i = 0; status == TRILHA_OK && i < all->count; i++) {
    if (!trilha_text_is(call->operands[0], all->items[i]->name)) continue;
    known = false;
    for (size_t k = 0; k < all->items[i]->part_count; k++) known |= trilha_text_is(name, all->items[i]->parts[k].name);
  }
  trilha_instances_free(all);
  if (known) return status;
  return trilha_error_set(error, TRILHA_NOT_FOUND, "PART_NOT_FOUND",
                          "the instance has no part of this name; a reload starts those that the file has gained");
}

/* The reason is the first member. With a second, the part, it is a start. */
static void request(trilha_call *call, trilha_member *members, size_t count) {
  trilha_json_document *document = NULL;
  TRILHA_BUFFER_SCOPED text = {0};
  trilha_error error = {0};
  if (trilha_api_no_parameters(call) && trilha_api_body(call, members, count, &document)) {
    trilha_buffer_add_string(&text, count > 1 ? "start " : "reload");
    if (count > 1) trilha_buffer_add_text(&text, members[1].text);
    trilha_status status = trilha_buffer_check(&text, &error);
    if (status == TRILHA_OK && count > 1) status = check_part(call, members[1].text, &error);
    if (status == TRILHA_OK)
      status = trilha_instance_request(call->log, call->operands[0], trilha_buffer_text(&text),
                                       trilha_text_of(call->caller.identity.subject), members[0].text, &error);
    if (status == TRILHA_OK) {
      TRILHA_JSON_PUT_OBJECT(&call->answer->body, trilha_json_put_bool, "requested", true);
      trilha_answer_json(call);
    } else {
      trilha_api_write_failed(call, TRILHA_API_LOG, &error);
    }
  }
  trilha_json_document_free(document);
}

void trilha_api_instance_start(trilha_call *call) {
  trilha_member members[] = {{.name = "reason", .needed = true},
                             {.name = "part", .needed = true, .chars_max = PART_CHARS}};
  request(call, members, 2);
}

void trilha_api_instance_reload(trilha_call *call) {
  trilha_member reason = {.name = "reason", .needed = true};
  request(call, &reason, 1);
}
