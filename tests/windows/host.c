/* windows: an application of libtrilha.dll, on trilha.db in the current folder.
 *
 *   host publish   publishes until it is killed, and prints the id of each acknowledged event
 *   host exit      returns from main() while the library's threads publish
 *   host remove    fails if the open database or its WAL can be removed */
#include <windows.h>

#include "trilha/async.h"
#include "trilha/trilha.h"

static const trilha_publication order = {.tipo = {"order.placed", 12}, .origem = {"shop", 4}, .payload = {"{}", 2}};

static bool publish(trilha *log, trilha_error *error) {
  trilha_publish_result result = {0};
  if (trilha_publish(log, &order, &result, error) != TRILHA_OK) return false;
  printf("%s\n", result.event->event_id);
  trilha_publish_result_done(&result);
  return fflush(stdout) == 0;
}

static bool run(const char *mode, trilha_error *error) {
  trilha_async *async = NULL;
  if (trilha_async_open(&(trilha_options){.store_url = "sqlite:trilha.db"}, NULL, &async, error) != TRILHA_OK)
    return false;
  bool ok = publish(trilha_async_handle(async), error);
  if (strcmp(mode, "remove") == 0)
    return ok && !DeleteFileW(L"trilha.db") && !DeleteFileW(L"trilha.db-wal") &&
           GetLastError() == ERROR_SHARING_VIOLATION;
  while (ok && strcmp(mode, "publish") == 0) ok = publish(trilha_async_handle(async), error);
  for (uint64_t token = 1; ok && token <= 500; token++)
    ok = trilha_async_publish(async, &order, NULL, token, error) == TRILHA_OK;
  return ok;
}

int main(int argc, char **argv) {
  trilha_error error = {0};
  if (argc == 2 && run(argv[1], &error)) return 0;
  printf("%s: %s\n", error.code, error.text);
  return 1;
}
