/* os/windows: resolving host names, also before the process has made a socket. */
#ifndef TRILHA_OS_WINDOWS_INCLUDE_NETDB_H
#define TRILHA_OS_WINDOWS_INCLUDE_NETDB_H

#include <ws2tcpip.h>

#undef gai_strerror
#define getaddrinfo  trilha_windows_getaddrinfo
#define gai_strerror trilha_windows_gai_strerror

int getaddrinfo(const char *host, const char *service, const struct addrinfo *hints, struct addrinfo **ret_list);
const char *gai_strerror(int failure);

#endif
