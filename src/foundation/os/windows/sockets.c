/* os/windows/sockets: sockets, and waiting for them. WSAPoll() and libuv wait for nothing else, so a waker is a TCP
 * connection over loopback. */
#include <netdb.h>

#include "os/windows/windows_internal.h"

enum { ABORT_CHECK_MS = 100, FEW_SOCKETS = 8, SOCKET_FLAGS = WSA_FLAG_OVERLAPPED | WSA_FLAG_NO_HANDLE_INHERIT };

static pthread_once_t started = PTHREAD_ONCE_INIT;

/* Not in a constructor, because it loads libraries. */
static void start_winsock(void) {
  WSAStartup(MAKEWORD(2, 2), &(WSADATA){0});
}

static int adopt(SOCKET made) {
  if (made == INVALID_SOCKET) return trilha_windows_fail();
  SetHandleInformation((HANDLE)made, HANDLE_FLAG_INHERIT, 0); /* the flag misses accepted and duplicated ones */
  return (int)made;
}

int trilha_os_socket(int family, int type, int protocol) {
  pthread_once(&started, start_winsock);
  return adopt(WSASocketW(family, type, protocol, NULL, 0, SOCKET_FLAGS));
}

int trilha_os_socket_duplicate(int socket) {
  WSAPROTOCOL_INFOW about;
  if (WSADuplicateSocketW((SOCKET)socket, GetCurrentProcessId(), &about) != 0) return trilha_windows_fail();
  return adopt(WSASocketW(FROM_PROTOCOL_INFO, FROM_PROTOCOL_INFO, FROM_PROTOCOL_INFO, &about, 0, SOCKET_FLAGS));
}

void trilha_os_socket_abort(int socket) {
  shutdown((SOCKET)socket, SD_BOTH);
}

void trilha_os_socket_close(int socket) {
  if (socket >= 0) closesocket((SOCKET)socket);
}

/* Another process can reach the listener first, so the peer's address must be the client's. */
static int accept_own(SOCKET listener, SOCKET client) {
  struct sockaddr_in own = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)}, peer;
  struct sockaddr *address = (struct sockaddr *)&own;
  int size = sizeof own;
  if (setsockopt(listener, SOL_SOCKET, SO_EXCLUSIVEADDRUSE, (const char *)&(int){1}, sizeof(int)) != 0 ||
      bind(listener, address, size) != 0 || listen(listener, FEW_SOCKETS) != 0 ||
      getsockname(listener, address, &size) != 0 || connect(client, address, size) != 0 ||
      getsockname(client, address, &size) != 0)
    return trilha_windows_fail();
  for (int i = 0; i < FEW_SOCKETS; i++) {
    const int server = adopt(accept(listener, (struct sockaddr *)&peer, &size));
    if (server < 0 || (peer.sin_port == own.sin_port && peer.sin_addr.s_addr == own.sin_addr.s_addr)) return server;
    trilha_os_socket_close(server);
    if (poll(&(struct pollfd){.fd = (int)listener, .events = POLLIN}, 1, ABORT_CHECK_MS) != 1) break;
  }
  errno = ECONNABORTED;
  return -1;
}

bool trilha_os_socket_pair(int ends[2]) {
  const int listener = trilha_os_socket(AF_INET, SOCK_STREAM, 0);
  ends[1] = listener < 0 ? -1 : trilha_os_socket(AF_INET, SOCK_STREAM, 0);
  ends[0] = ends[1] < 0 ? -1 : accept_own((SOCKET)listener, (SOCKET)ends[1]);
  trilha_os_socket_close(listener);
  if (ends[0] < 0) trilha_os_socket_close(ends[1]);
  for (int i = 0; ends[0] >= 0 && i < 2; i++) {
    ioctlsocket((SOCKET)ends[i], (long)FIONBIO, &(u_long){1});
    setsockopt((SOCKET)ends[i], IPPROTO_TCP, TCP_NODELAY, (const char *)&(int){1}, sizeof(int));
  }
  return ends[0] >= 0;
}

void trilha_os_send_to_manager(const char *address, const char *text) {}

/* --- wakers --- */

trilha_os_waker trilha_os_waker_open(void) {
  int ends[2];
  return trilha_os_socket_pair(ends) ? (trilha_os_waker){ends[0], ends[1]} : TRILHA_OS_NO_WAKER;
}

static bool is_empty(int fd) {
  u_long bytes = 0;
  return ioctlsocket((SOCKET)fd, (long)FIONREAD, &bytes) == 0 && bytes == 0;
}

/* A refused send does not prove a full buffer: Wine also refuses one while another thread's is returning. */
void trilha_os_wake(const trilha_os_waker *waker) {
  while (send((SOCKET)waker->write_fd, "", 1, 0) < 0 && WSAGetLastError() == WSAEWOULDBLOCK && is_empty(waker->fd))
    SwitchToThread();
}

void trilha_os_waker_clear(const trilha_os_waker *waker) {
  char wakes[256];
  while (recv((SOCKET)waker->fd, wakes, sizeof wakes, 0) == sizeof wakes) continue;
}

/* With a reset, or each waker would keep a port in TIME_WAIT for minutes. */
void trilha_os_waker_close(trilha_os_waker *waker) {
  if (waker->fd < 0) return;
  setsockopt((SOCKET)waker->fd, SOL_SOCKET, SO_LINGER, (const char *)&(LINGER){.l_onoff = 1}, sizeof(LINGER));
  trilha_os_socket_close(waker->fd);
  trilha_os_socket_close(waker->write_fd);
  *waker = TRILHA_OS_NO_WAKER;
}

/* --- waiting --- */

/* A shutdown() on this side wakes no WSAPoll(). Duplicates share their state, so a receive on any of them shows it. */
static int mark_aborted(WSAPOLLFD *set, ULONG count) {
  int aborted = 0;
  for (ULONG i = 0; i < count; i++) {
    if ((set[i].events & POLLIN) == 0) continue;
    if (recv(set[i].fd, &(char){0}, 1, MSG_PEEK) >= 0 || WSAGetLastError() != WSAESHUTDOWN) continue;
    set[i].revents = POLLHUP;
    aborted++;
  }
  return aborted;
}

static int wait_for(WSAPOLLFD *set, ULONG count, int ms) {
  for (;;) {
    const int slice = ms < 0 || ms > ABORT_CHECK_MS ? ABORT_CHECK_MS : ms;
    const ULONGLONG began = GetTickCount64();
    if (count == 0) Sleep((DWORD)slice);
    int ready = count == 0 ? 0 : WSAPoll(set, count, slice);
    if (ready < 0) return trilha_windows_fail();
    if (ready == 0) ready = mark_aborted(set, count);
    const ULONGLONG spent = GetTickCount64() - began;
    if (ready > 0 || slice == ms || (ms > 0 && spent >= (ULONGLONG)ms)) return ready;
    if (ms > 0) ms -= (int)spent;
  }
}

/* POSIX reports the peer's orderly end as readable, and callers take POLLHUP for an error. */
static short posix_events(const WSAPOLLFD *one) {
  const bool has_ended = (one->revents & (POLLHUP | POLLERR)) == POLLHUP && (one->events & POLLIN) != 0;
  if (has_ended) return (short)((one->revents & ~POLLHUP) | POLLIN);
  return (short)(one->revents | ((one->revents & POLLIN) != 0 ? POLLIN : 0));
}

int trilha_windows_poll(struct pollfd *fds, nfds_t count, int ms) {
  WSAPOLLFD few[FEW_SOCKETS], *set = count <= FEW_SOCKETS ? few : calloc(count, sizeof *set);
  ULONG used = 0;
  if (set == NULL) return -1;
  for (nfds_t i = 0; i < count; i++) /* WSAPoll() refuses the other events */
    if (fds[i].fd >= 0)
      set[used++] = (WSAPOLLFD){(SOCKET)fds[i].fd, (short)(fds[i].events & (POLLRDNORM | POLLWRNORM)), 0};
  const int ready = wait_for(set, used, ms);
  for (nfds_t i = 0, at = 0; i < count; i++) fds[i].revents = (short)(fds[i].fd < 0 ? 0 : posix_events(&set[at++]));
  if (set != few) free(set);
  return ready;
}

/* --- names --- */

#undef getaddrinfo
int trilha_windows_getaddrinfo(const char *host, const char *service, const struct addrinfo *hints,
                               struct addrinfo **ret_list) {
  pthread_once(&started, start_winsock);
  return getaddrinfo(host, service, hints, ret_list);
}

/* The system's has one buffer for all threads, and is not UTF-8. */
const char *trilha_windows_gai_strerror(int failure) {
  if (failure == EAI_NONAME || failure == WSANO_DATA) return "no such host is known";
  return failure == EAI_AGAIN ? "the name server did not answer" : "the name could not be resolved";
}
