/* os/windows: Winsock has these types. */
#ifndef TRILHA_OS_WINDOWS_INCLUDE_NETINET_IN_H
#define TRILHA_OS_WINDOWS_INCLUDE_NETINET_IN_H

#include <ws2tcpip.h>

#endif
