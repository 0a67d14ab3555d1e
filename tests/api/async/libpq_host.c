/* tests/api/async/libpq_host STORE_URL KEYRING: links libpq and loads a library that uses Trilha, so the
 * loader finalises Kerberos first. With LIBRARY defined this file is that library, which connects in its destructor. */
void library_start(const char *url, const char *keyring);

#ifdef LIBRARY
#include <stdlib.h>
#include <trilha/trilha.h>

static trilha_options options;

static __attribute__((destructor)) void connect_once(void) {
  trilha *handle = NULL;
  if (trilha_open(&options, &handle, NULL) != TRILHA_OK) _Exit(1);
  trilha_close(handle);
}

__attribute__((visibility("default"))) void library_start(const char *url, const char *keyring) {
  options = (trilha_options){.store_url = url, .keyring = keyring};
  connect_once();
}
#else
#include <dlfcn.h>
#include <libpq-fe.h>
#include <string.h>

int main(int argc, char **argv) {
  void *library = dlopen(LIBRARY_PATH, RTLD_NOW), *address = library == NULL ? NULL : dlsym(library, "library_start");
  __typeof__(library_start) *start = NULL;
  if (argc != 3 || address == NULL || PQlibVersion() == 0) return 2;
  memcpy(&start, &address, sizeof start);
  start(argv[1], argv[2]);
  return 0;
}
#endif
