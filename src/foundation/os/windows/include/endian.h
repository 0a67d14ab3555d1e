/* os/windows: Windows is little-endian. */
#ifndef TRILHA_OS_WINDOWS_INCLUDE_ENDIAN_H
#define TRILHA_OS_WINDOWS_INCLUDE_ENDIAN_H

#define htobe16(word) __builtin_bswap16(word)
#define be16toh(word) __builtin_bswap16(word)
#define htobe64(word) __builtin_bswap64(word)
#define be64toh(word) __builtin_bswap64(word)
#define htole64(word) (word)
#define le64toh(word) (word)

#endif
