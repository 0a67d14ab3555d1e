/* os/windows: only the types, because Winsock is slow to compile. arpa/inet.h includes it. */
#ifndef TRILHA_OS_WINDOWS_INCLUDE_SYS_SOCKET_H
#define TRILHA_OS_WINDOWS_INCLUDE_SYS_SOCKET_H

struct sockaddr;
typedef int socklen_t;

#endif
