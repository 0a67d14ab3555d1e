/* os/windows: Winsock and its addresses. */
#ifndef TRILHA_OS_WINDOWS_INCLUDE_ARPA_INET_H
#define TRILHA_OS_WINDOWS_INCLUDE_ARPA_INET_H

#include <ws2tcpip.h>

/* inet_addr() takes the same old forms, such as 0x7f.1. */
static inline int inet_aton(const char *text, struct in_addr *out) {
  out->s_addr = inet_addr(text);
  return out->s_addr != INADDR_NONE || strcmp(text, "255.255.255.255") == 0;
}

#endif
