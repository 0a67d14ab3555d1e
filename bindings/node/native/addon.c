/* The functions that the addon exports. */
#include "addon.h"

#include <pthread.h>

/* The macro below defines it without a prototype. */
NAPI_MODULE_EXPORT int32_t NODE_API_MODULE_GET_API_VERSION(void);

/* musl gives a thread 128 KiB of stack, and only the program's own file can ask for more. glibc gives 8 MiB. musl never
 * lowers the default. */
static void raise_thread_stack(void) {
#if defined(__linux__) && !defined(__GLIBC__)
  pthread_attr_t attributes;
  if (pthread_attr_init(&attributes) != 0) return;
  if (pthread_attr_setstacksize(&attributes, 8 << 20) == 0) (void)pthread_setattr_default_np(&attributes);
  (void)pthread_attr_destroy(&attributes);
#endif
}

NAPI_MODULE_INIT() {
  static const napi_property_descriptor functions[] = {
      {.utf8name = "create", .method = node_create},
      {.utf8name = "watch", .method = node_watch},
      {.utf8name = "release", .method = node_release},
      {.utf8name = "start", .method = node_start},
      {.utf8name = "takeMessages", .method = node_take_messages},
      {.utf8name = "takeItems", .method = node_take_items},
      {.utf8name = "publish", .method = node_publish},
      {.utf8name = "subscribe", .method = node_subscribe},
      {.utf8name = "consume", .method = node_consume},
      {.utf8name = "forward", .method = node_forward},
      {.utf8name = "kafkaFeeds", .method = node_kafka_feeds},
      {.utf8name = "stop", .method = node_stop},
      {.utf8name = "begin", .method = node_begin},
      {.utf8name = "withdraw", .method = node_withdraw},
      {.utf8name = "ack", .method = node_ack},
      {.utf8name = "receipt", .method = node_receipt},
      {.utf8name = "setTimeout", .method = node_set_timeout},
      {.utf8name = "setPassword", .method = node_set_password},
      {.utf8name = "completeAdvice", .method = node_complete_advice},
      {.utf8name = "counts", .method = node_counts},
      {.utf8name = "endRetries", .method = node_end_retries},
      {.utf8name = "noteCrash", .method = node_note_crash},
      {.utf8name = "expectEnd", .method = node_expect_end},
      {.utf8name = "shutdown", .method = node_shutdown},
      {.utf8name = "startRelay", .method = node_relay_start},
      {.utf8name = "wakeRelay", .method = node_relay_wake},
      {.utf8name = "reserveLane", .method = node_reserve_lane},
      {.utf8name = "endReservation", .method = node_end_reservation},
  };
  raise_thread_stack();
  napi_status status = napi_define_properties(env, exports, sizeof functions / sizeof functions[0], functions);
  return status == napi_ok ? exports : NULL;
}
