/* os/windows: loading a library by its full path. */
#ifndef TRILHA_OS_WINDOWS_INCLUDE_DLFCN_H
#define TRILHA_OS_WINDOWS_INCLUDE_DLFCN_H

#define RTLD_DEFAULT NULL
enum { RTLD_NOW = 0, RTLD_LOCAL = 0, RTLD_NODELETE = 0 };

typedef struct {
  char dli_fname[PATH_MAX];
} Dl_info;

#define dlopen  trilha_windows_dlopen
#define dlsym   trilha_windows_dlsym
#define dladdr  trilha_windows_dladdr
#define dlclose trilha_windows_dlclose
#define dlerror trilha_windows_dlerror

void *dlopen(const char *path, int flags);
void *dlsym(void *library, const char *name);
int dladdr(const void *address, Dl_info *out);
int dlclose(void *library);
/* Call it directly after the failure. */
const char *dlerror(void);

#endif
