# x-redacao says what the log stores of a field: manter keeps it, arredondar rounds it, hash hashes it, and remover drops it.
# A registered version cannot change: raise versao after an edit.
tipo: order.placed
versao: 1.0.0
descricao: A customer placed an order
schema:
  type: object
  required: [order_id, total, customer]
  additionalProperties: false
  properties:
    order_id: {type: string, pattern: "^[0-9]{6}$", x-redacao: manter}
    total:    {type: number, minimum: 0, x-redacao: {arredondar: 0}}
    customer: {type: string, minLength: 1, x-redacao: hash}
    note:     {type: string, x-redacao: remover}
