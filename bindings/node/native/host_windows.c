/* Binds the addon to the program that loads it, on Windows.
 *
 * An ordinary import must name node.exe. In a program of another name, such as Electron or a version manager's copy,
 * Windows would load a second Node from the PATH. So each of Node's functions is a jump through a pointer here. */
#include <stdint.h>
#include <windows.h>

/* The link fails if the addon calls a function that is not listed. */
#define HOST_FUNCTIONS(F)              \
  F(napi_add_async_cleanup_hook)       \
  F(napi_call_function)                \
  F(napi_close_handle_scope)           \
  F(napi_create_array)                 \
  F(napi_create_double)                \
  F(napi_create_object)                \
  F(napi_create_reference)             \
  F(napi_create_string_utf8)           \
  F(napi_define_properties)            \
  F(napi_delete_reference)             \
  F(napi_fatal_exception)              \
  F(napi_get_and_clear_last_exception) \
  F(napi_get_array_length)             \
  F(napi_get_boolean)                  \
  F(napi_get_cb_info)                  \
  F(napi_get_element)                  \
  F(napi_get_reference_value)          \
  F(napi_get_undefined)                \
  F(napi_get_uv_event_loop)            \
  F(napi_get_value_int32)              \
  F(napi_get_value_int64)              \
  F(napi_get_value_string_utf16)       \
  F(napi_get_value_string_utf8)        \
  F(napi_is_array)                     \
  F(napi_is_exception_pending)         \
  F(napi_make_callback)                \
  F(napi_open_handle_scope)            \
  F(napi_remove_async_cleanup_hook)    \
  F(napi_set_element)                  \
  F(napi_set_named_property)           \
  F(napi_throw_error)                  \
  F(napi_typeof)                       \
  F(napi_unwrap)                       \
  F(napi_wrap)                         \
  F(uv_async_init)                     \
  F(uv_async_send)                     \
  F(uv_close)                          \
  F(uv_handle_get_data)                \
  F(uv_handle_set_data)                \
  F(uv_handle_size)                    \
  F(uv_poll_init_socket)               \
  F(uv_poll_start)                     \
  F(uv_unref)

#define DEFINE_JUMP(name) \
  FARPROC host_##name;    \
  __asm__(".text\n.globl " #name "\n" #name ": jmp *host_" #name "(%rip)");
HOST_FUNCTIONS(DEFINE_JUMP)

int uv_poll_init_socket(void *loop, void *watcher, uintptr_t socket);
int uv_poll_init(void *loop, void *watcher, int fd);
BOOL WINAPI DllMain(HINSTANCE addon, DWORD reason, void *reserved);

/* trilha_async_fd() is a socket, and not a descriptor of the C runtime. */
int uv_poll_init(void *loop, void *watcher, int fd) {
  return uv_poll_init_socket(loop, watcher, (uintptr_t)fd);
}

BOOL WINAPI DllMain(HINSTANCE addon, DWORD reason, void *reserved) {
#define ENTRY(name) {#name, &host_##name},
  static const struct {
    const char *name;
    FARPROC *address;
  } functions[] = {HOST_FUNCTIONS(ENTRY)};
  if (reason != DLL_PROCESS_ATTACH) return TRUE;
  for (size_t i = 0; i < sizeof functions / sizeof functions[0]; i++) {
    *functions[i].address = GetProcAddress(GetModuleHandleW(NULL), functions[i].name);
    if (*functions[i].address == NULL) return FALSE;
  }
  /* A job's thread may still be ending when a worker thread unloads the addon. */
  return GetModuleHandleExW(GET_MODULE_HANDLE_EX_FLAG_FROM_ADDRESS | GET_MODULE_HANDLE_EX_FLAG_PIN, (void *)addon,
                            &addon);
}
