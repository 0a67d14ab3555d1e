/* base/copy_question: what every interface asks when a database looks like a copy. */
#ifndef TRILHA_BASE_COPY_QUESTION_H
#define TRILHA_BASE_COPY_QUESTION_H

#define TRILHA_COPY_QUESTION                                                                                      \
  "Is it production or a copy? Production, moved without loss: `trilha restore acknowledge --reason TEXT`. "      \
  "Production, restored from a backup: `trilha restore begin --reason TEXT`. A copy: stop its services, and run " \
  "`trilha restore detach`"
#define TRILHA_COPY_QUESTION_PT                                                                                   \
  "É a produção ou uma cópia? Produção, movida sem perda: `trilha restore acknowledge --reason TEXT`. "     \
  "Produção, restaurada de um backup: `trilha restore begin --reason TEXT`. Uma cópia: pare seus serviços e " \
  "execute `trilha restore detach`"

#define TRILHA_COPY_MUST_NOT_ERASE \
  "this database looks like a copy, which must not write to its original's erasure ledger. " TRILHA_COPY_QUESTION

/* For erasures that only the ledger has. */
#define TRILHA_LEDGER_QUESTION                                                                                      \
  "If this is a copy, run `trilha restore detach`. If it is production, where were they made? Here, and then lost " \
  "or interrupted: `trilha subject reapply`. In a copy: `trilha subject ledger --reject --reason TEXT`"
#define TRILHA_LEDGER_QUESTION_PT                                                                                        \
  "Se este banco é uma cópia, execute `trilha restore detach`. Se é a produção, onde foram feitos? Aqui, e depois " \
  "perdidos ou interrompidos: `trilha subject reapply`. Em uma cópia: `trilha subject ledger --reject --reason TEXT`"

#endif
