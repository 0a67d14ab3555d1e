/* os/windows: the system's header, shielded from the names that this folder replaces. */
#ifndef TRILHA_OS_WINDOWS_INCLUDE_WINSOCK2_H
#define TRILHA_OS_WINDOWS_INCLUDE_WINSOCK2_H

#pragma GCC system_header
#pragma push_macro("pollfd")
#undef pollfd
#pragma push_macro("gethostname")
#undef gethostname
#include_next <winsock2.h>
#pragma pop_macro("pollfd")
#pragma pop_macro("gethostname")

#endif
