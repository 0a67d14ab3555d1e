/* store/sealed_text: how a dead letter's row marks its sealed texts. Module header. */
#ifndef TRILHA_STORE_SEALED_TEXT_H
#define TRILHA_STORE_SEALED_TEXT_H

#include "base/text.h"
#include "trilha/subject.h"

/* If so, pilha_erro holds the sealed message and stack, and is no text to show. */
static inline bool trilha_failure_is_sealed(trilha_text mensagem_erro) {
  static const char code[] = "[ERROR_TEXT_SEALED]";
  const size_t size = sizeof code - 1;
  return mensagem_erro.size >= size && memcmp(mensagem_erro.data + mensagem_erro.size - size, code, size) == 0;
}

#endif
