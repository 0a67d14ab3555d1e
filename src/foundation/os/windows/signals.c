/* os/windows/signals: Ctrl-C and Ctrl-Break as signals. Only the program asks for them; a host keeps its own. */
#include "os/windows/windows_internal.h"

enum { SIGNALS = 32, EXIT_OF_SIGNAL = 128 };

static struct {
  pthread_once_t once;
  pthread_mutex_t lock;
  void (*handlers[SIGNALS])(int);
  sigset_t queued; /* these go to `socket` instead */
  int socket;
} delivery;

/* False: nobody takes the signal. */
static bool deliver(int number) {
  pthread_mutex_lock(&delivery.lock);
  const bool is_queued = (delivery.queued >> number & 1) != 0;
  void (*handler)(int) = is_queued ? SIG_IGN : delivery.handlers[number];
  if (is_queued) send((SOCKET)delivery.socket, &(char){(char)number}, 1, 0);
  if (handler != SIG_IGN) delivery.handlers[number] = SIG_DFL;
  pthread_mutex_unlock(&delivery.lock);
  if (handler != SIG_DFL && handler != SIG_IGN) handler(number);
  return handler != SIG_DFL;
}

static BOOL WINAPI on_console_event(DWORD event) {
  if ((event != CTRL_C_EVENT && event != CTRL_BREAK_EVENT) || !deliver(event == CTRL_C_EVENT ? SIGINT : SIGTERM))
    return FALSE;
  CancelIoEx(GetStdHandle(STD_INPUT_HANDLE), NULL); /* a waiting read fails with EINTR */
  return TRUE;
}

static void listen_to_console(void) {
  SetConsoleCtrlHandler(on_console_event, TRUE);
}

void trilha_windows_signal(int number, void (*handler)(int)) {
  pthread_once(&delivery.once, listen_to_console);
  pthread_mutex_lock(&delivery.lock);
  delivery.handlers[number] = handler;
  if (handler == SIG_DFL) delivery.queued &= ~(1U << number);
  pthread_mutex_unlock(&delivery.lock);
}

int trilha_windows_sigaction(int number, const struct sigaction *action, struct sigaction *before) {
  signal(number, action->sa_handler);
  return 0;
}

int trilha_windows_raise(int number) {
  if (!deliver(number)) TerminateProcess(GetCurrentProcess(), (UINT)(EXIT_OF_SIGNAL + number));
  return 0;
}

int trilha_windows_kill(pid_t process, int number) {
  if (process == getpid()) return raise(number);
  errno = ENOSYS;
  return -1;
}

static void queue_to(int socket, sigset_t set) {
  pthread_once(&delivery.once, listen_to_console);
  pthread_mutex_lock(&delivery.lock);
  delivery.socket = socket;
  delivery.queued = set;
  pthread_mutex_unlock(&delivery.lock);
}

bool trilha_os_signals_open(trilha_os_signals *signals, const sigset_t *set) {
  const trilha_os_waker ends = trilha_os_waker_open();
  signals->fd = ends.fd;
  signals->write_fd = ends.write_fd;
  if (ends.fd >= 0) queue_to(ends.write_fd, *set);
  return ends.fd >= 0;
}

int trilha_os_signals_next(trilha_os_signals *signals) {
  char number = 0;
  if (poll(&(struct pollfd){.fd = signals->fd, .events = POLLIN}, 1, -1) == 1) recv((SOCKET)signals->fd, &number, 1, 0);
  return number;
}

void trilha_os_signals_close(trilha_os_signals *signals) {
  if (signals->fd < 0) return;
  queue_to(-1, 0);
  trilha_os_waker_close(&(trilha_os_waker){signals->fd, signals->write_fd});
  signals->fd = -1;
}
