/* os/windows: poll(), for non-blocking sockets only. An int holds a SOCKET, as in libpq. */
#ifndef TRILHA_OS_WINDOWS_INCLUDE_POLL_H
#define TRILHA_OS_WINDOWS_INCLUDE_POLL_H

#ifndef POLLIN
#define POLLIN   0x300
#define POLLOUT  0x10
#define POLLERR  1
#define POLLHUP  2
#define POLLNVAL 4
#endif

#define pollfd trilha_windows_pollfd
#define poll   trilha_windows_poll

typedef unsigned nfds_t;
struct pollfd {
  int fd;
  short events, revents;
};

int poll(struct pollfd *fds, nfds_t count, int ms);

#endif
