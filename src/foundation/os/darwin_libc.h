/* os/darwin_libc: the parts of Linux's C libraries that macOS lacks. Meson includes it in every file for a Mac. */
#ifndef TRILHA_OS_DARWIN_LIBC_H
#define TRILHA_OS_DARWIN_LIBC_H

#include <crt_externs.h>
#include <libkern/OSByteOrder.h>
#include <xlocale.h> /* strtod_l() */

#include "gnu_functions.h"

#define environ       (*_NSGetEnviron()) /* a shared library cannot link to the variable */
#define htobe16(word) OSSwapHostToBigInt16(word)
#define htobe64(word) OSSwapHostToBigInt64(word)
#define be16toh(word) OSSwapBigToHostInt16(word)
#define be64toh(word) OSSwapBigToHostInt64(word)
#define htole64(word) OSSwapHostToLittleInt64(word)
#define le64toh(word) OSSwapLittleToHostInt64(word)

#endif
