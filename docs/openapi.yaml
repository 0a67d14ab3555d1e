openapi: 3.1.0
info:
  title: Trilha, the operators' API
  version: 0.9.0
  description: >-
    Reads the event log and operates consumers, dead letters and registered outboxes. No route publishes an event or creates a message. Where
    `serve.access.tenant_claim` is set, events, traces, dead letters, consumers and the audit trail need a token for all tenants. A token with only
    the role of `serve.access.viewer_role` gets 403 for every POST except the payload search.
servers:
  - url: http://127.0.0.1:8080
security:
  - token: []
paths:
  /api/events:
    get:
      operationId: consultarEventos
      x-internal: true
      summary: A page of events by sequence, with filters that combine with AND
      parameters:
        - {name: tipo, in: query, schema: {type: string}}
        - {name: origem, in: query, schema: {type: string}}
        - {name: correlacao_id, in: query, schema: {$ref: '#/components/schemas/AnyId'}}
        - {name: timestamp_inicio, in: query, schema: {$ref: '#/components/schemas/Moment'}, description: inclusive}
        - {name: timestamp_fim, in: query, schema: {$ref: '#/components/schemas/Moment'}, description: inclusive}
        - {name: sequence_inicio, in: query, schema: {type: integer, minimum: 0}, description: inclusive}
        - {name: sequence_fim, in: query, schema: {type: integer, minimum: 1}, description: inclusive}
        - {name: limite, in: query, schema: {type: integer, minimum: 1, default: 100}, description: values above 500 count as 500}
        - {name: deslocamento, in: query, schema: {type: integer, minimum: 0}, description: not together with apos}
        - {name: apos, in: query, schema: {type: integer, minimum: 0}, description: only events after this sequence number; the response is then a KeysetPage}
      responses:
        '200':
          description: The page; with Accept application/cloudevents+json a batch of CloudEvents
          content:
            application/json: {schema: {oneOf: [{$ref: '#/components/schemas/Page'}, {$ref: '#/components/schemas/KeysetPage'}]}}
            application/cloudevents-batch+json: {schema: {type: array, items: {$ref: '#/components/schemas/CloudEvent'}}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '409': {$ref: '#/components/responses/Conflicting'}
        '414': {$ref: '#/components/responses/TooLong'}
        '429': {$ref: '#/components/responses/Refused'}
        '431': {$ref: '#/components/responses/TooLong'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/events/{eventId}:
    get:
      operationId: obterEvento
      x-internal: true
      summary: One event
      parameters:
        - {name: eventId, in: path, required: true, schema: {$ref: '#/components/schemas/AnyId'}}
      responses:
        '200':
          description: The event
          content:
            application/json: {schema: {$ref: '#/components/schemas/Event'}}
            application/cloudevents+json: {schema: {$ref: '#/components/schemas/CloudEvent'}}
            application/cloudevents-batch+json: {schema: {type: array, items: {$ref: '#/components/schemas/CloudEvent'}}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '409': {$ref: '#/components/responses/Conflicting'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/events/trace/{correlacaoId}:
    get:
      operationId: obterTrace
      x-internal: true
      summary: The events of one correlation by sequence, at most 500
      parameters:
        - {name: correlacaoId, in: path, required: true, schema: {$ref: '#/components/schemas/AnyId'}}
      responses:
        '200':
          description: The page
          content:
            application/json: {schema: {$ref: '#/components/schemas/Page'}}
            application/cloudevents-batch+json: {schema: {type: array, items: {$ref: '#/components/schemas/CloudEvent'}}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '409': {$ref: '#/components/responses/Conflicting'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/events/dlq/reprocessar:
    post:
      operationId: reprocessar
      x-internal: true
      summary: Runs the pending dead letters of a colony again, in the colony's own process; once a minute for each address
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/ReprocessRequest'}}
      responses:
        '200':
          description: The counts of the run
          content:
            application/json: {schema: {$ref: '#/components/schemas/Reprocessed'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '415': {$ref: '#/components/responses/Wrong'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/dead-letters:
    get:
      operationId: listDeadLetters
      summary: Dead letters by id, open and closed
      parameters:
        - {name: colonia, in: query, schema: {type: string}}
        - {name: tipo, in: query, schema: {type: string}}
        - {name: status, in: query, schema: {type: string, examples: [unresolved, pendente, retrying, resolved, resolved_only, dismissed, failed_permanent]}, description: 'one of these, or its label in English or Portuguese; resolved is both dismissed and resolved_only'}
        - {name: event_id, in: query, schema: {$ref: '#/components/schemas/AnyId'}}
        - {name: limite, in: query, schema: {type: integer, minimum: 1, default: 100}}
        - {name: apos, in: query, schema: {type: integer, minimum: 0}}
      responses:
        '200':
          description: The page
          content:
            application/json: {schema: {$ref: '#/components/schemas/DeadLetters'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '409': {$ref: '#/components/responses/Conflicting'}
        '414': {$ref: '#/components/responses/TooLong'}
        '429': {$ref: '#/components/responses/Refused'}
        '431': {$ref: '#/components/responses/TooLong'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/dead-letters/{id}:
    get:
      operationId: showDeadLetter
      summary: One dead letter with its stack
      parameters:
        - {name: id, in: path, required: true, schema: {$ref: '#/components/schemas/DeadLetterId'}}
      responses:
        '200':
          description: The dead letter
          content:
            application/json: {schema: {$ref: '#/components/schemas/DeadLetter'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '409': {$ref: '#/components/responses/Conflicting'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/dead-letter-stats:
    get:
      operationId: deadLetterStats
      summary: Open dead letters by colony
      responses:
        '200':
          description: The counts
          content:
            application/json: {schema: {$ref: '#/components/schemas/Stats'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/event-types:
    get:
      operationId: listEventTypes
      summary: Registered type versions
      parameters:
        - {name: tipo, in: query, schema: {type: string}}
      responses:
        '200':
          description: The versions
          content:
            application/json: {schema: {$ref: '#/components/schemas/Types'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '414': {$ref: '#/components/responses/TooLong'}
        '429': {$ref: '#/components/responses/Refused'}
        '431': {$ref: '#/components/responses/TooLong'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/consumers:
    get:
      operationId: listConsumers
      summary: Cursors of durable consumers and their lag
      parameters:
        - {name: colonia, in: query, schema: {type: string}}
      responses:
        '200':
          description: The cursors
          content:
            application/json: {schema: {$ref: '#/components/schemas/Consumers'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '414': {$ref: '#/components/responses/TooLong'}
        '429': {$ref: '#/components/responses/Refused'}
        '431': {$ref: '#/components/responses/TooLong'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/audit-logs:
    get:
      operationId: listAuditLogs
      summary: The audit trail, oldest first
      parameters:
        - {name: action, in: query, schema: {type: string}}
        - {name: entity, in: query, schema: {type: string}}
        - {name: entity_id, in: query, schema: {type: string}}
        - {name: from, in: query, schema: {$ref: '#/components/schemas/Moment'}, description: inclusive}
        - {name: to, in: query, schema: {$ref: '#/components/schemas/Moment'}, description: inclusive}
        - {name: limite, in: query, schema: {type: integer, minimum: 1, default: 100}}
        - {name: apos, in: query, schema: {type: integer, minimum: 0}}
      responses:
        '200':
          description: The entries
          content:
            application/json: {schema: {$ref: '#/components/schemas/AuditLogs'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '414': {$ref: '#/components/responses/TooLong'}
        '429': {$ref: '#/components/responses/Refused'}
        '431': {$ref: '#/components/responses/TooLong'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/error-codes:
    get:
      operationId: listErrorCodes
      summary: The HTTP status of each error code or suffix
      responses:
        '200':
          description: Exact codes, then suffixes, then the default
          content:
            application/json: {schema: {$ref: '#/components/schemas/ErrorCodes'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/findings:
    get:
      operationId: listFindings
      summary: The quick checks of `trilha doctor`; for tokens for all tenants
      description: >-
        Outboxes are checked only for tokens with the role of serve.access.sources_role. Lanes are left out: the
        route `blocked` reports them. Texts are in Portuguese if Accept-Language begins with pt.
      responses:
        '200':
          description: One finding or more for each check
          content:
            application/json: {schema: {$ref: '#/components/schemas/Findings'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/outbox/sources:
    get:
      operationId: listOutboxSources
      summary: Registered outboxes with their settings; for tokens that also have the role of serve.access.sources_role
      responses:
        '200':
          description: The rows
          content:
            application/json: {schema: {$ref: '#/components/schemas/OutboxSources'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/outbox/find:
    get:
      operationId: findInOutboxes
      summary: Messages by id or correlation id, and aggregates by key, in all sources and within the caller's tenants; audited for a token for all tenants
      parameters:
        - {name: text, in: query, required: true, schema: {type: string, minLength: 1}, description: 'a whole or short id, the key of a delayed message, or an aggregate as KEY, TYPE/KEY or TYPE/KEY (TENANT)'}
      responses:
        '200':
          description: At most 100 rows, and the sources that could not be searched
          content:
            application/json: {schema: {$ref: '#/components/schemas/OutboxFound'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '414': {$ref: '#/components/responses/TooLong'}
        '429': {$ref: '#/components/responses/Refused'}
        '431': {$ref: '#/components/responses/TooLong'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/outbox/story:
    get:
      operationId: getStory
      summary: The chain of messages and events of an aggregate or an id, in all sources and within the caller's tenants
      description: Give `id` or `aggregate_key`. With both, the id counts if no aggregate has the key. Only a token for all tenants gets the log's events, and it is audited.
      parameters:
        - {name: id, in: query, schema: {type: string}, description: 'of a message, an event or a correlation; whole or short'}
        - {name: aggregate_key, in: query, schema: {type: string}}
        - {name: aggregate_type, in: query, schema: {type: string}}
        - {name: tenant, in: query, schema: {type: string}, description: the aggregate's tenant}
        - {name: source, in: query, schema: {$ref: '#/components/schemas/Source'}, description: where the story starts}
        - {name: scan, in: query, schema: {type: integer, minimum: 1, maximum: 999999999999999999, default: 1000000}, description: the messages that the scans of all sources share}
      responses:
        '200':
          description: The steps, which may be none, and what may be missing
          content:
            application/json: {schema: {$ref: '#/components/schemas/Story'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '409': {$ref: '#/components/responses/Conflicting'}
        '414': {$ref: '#/components/responses/TooLong'}
        '429': {$ref: '#/components/responses/Refused'}
        '431': {$ref: '#/components/responses/TooLong'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/outbox/{source}/check:
    get:
      operationId: checkOutboxSource
      summary: The findings of `trilha source check`; for tokens for all tenants
      parameters:
        - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
      responses:
        '200':
          description: A row for each check that was made, also when the source is wrong or cannot be reached
          content:
            application/json: {schema: {$ref: '#/components/schemas/OutboxChecks'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/outbox/{source}/status:
    get:
      operationId: outboxStatus
      summary: Each destination's lanes by state; for tokens for all tenants
      parameters:
        - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
      responses:
        '200':
          description: The rows
          content:
            application/json: {schema: {$ref: '#/components/schemas/OutboxStatus'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/outbox/{source}/lanes:
    get:
      operationId: listOutboxLanes
      summary: Lanes with work, dead ones first, then failing ones
      parameters:
        - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
        - {name: tenant, in: query, schema: {type: string}, description: 'default: all tenants, which is audited, or the only tenant of the token'}
        - {name: destination, in: query, schema: {type: string}}
        - {name: status, in: query, schema: {type: string, examples: [Pending, Dispatching, Failed, DeadLettered, ready, waiting, held]}, description: 'one of these, or its label in English or Portuguese'}
        - {name: code, in: query, schema: {type: string}, description: of the head's last failure}
        - {name: wait_reason, in: query, schema: {$ref: '#/components/schemas/WaitReason'}}
        - {name: message_type, in: query, schema: {type: string}, description: of the head}
        - {name: limite, in: query, schema: {type: integer, minimum: 1, default: 100}, description: values above 1000 count as 1000}
        - {name: apos, in: query, schema: {type: integer, minimum: 0}, description: 'pagination cursor: 0, then proximo of the previous page. The order is stable while lanes change'}
        - {name: cause, in: query, schema: {$ref: '#/components/schemas/Cause'}}
      responses:
        '200':
          description: The lanes; proximo is the next apos
          content:
            application/json: {schema: {$ref: '#/components/schemas/OutboxLanes'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '414': {$ref: '#/components/responses/TooLong'}
        '429': {$ref: '#/components/responses/Refused'}
        '431': {$ref: '#/components/responses/TooLong'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/outbox/{source}/retry:
    post:
      operationId: retryOutboxMessages
      summary: Lists the matching heads, and retries them when dry_run is false
      parameters:
        - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/OutboxRetryMany'}}
      responses:
        '200':
          description: The messages that were or would be changed; each change is audited
          content:
            application/json: {schema: {$ref: '#/components/schemas/OutboxMany'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '409': {$ref: '#/components/responses/Conflicting'}
        '415': {$ref: '#/components/responses/Wrong'}
        '422': {$ref: '#/components/responses/Wrong'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/outbox/{source}/discard:
    post:
      operationId: discardOutboxMessages
      summary: Lists the matching heads, and discards them when dry_run is false
      parameters:
        - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/OutboxDiscardMany'}}
      responses:
        '200':
          description: The messages that were or would be changed; each change is audited
          content:
            application/json: {schema: {$ref: '#/components/schemas/OutboxMany'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '409': {$ref: '#/components/responses/Conflicting'}
        '415': {$ref: '#/components/responses/Wrong'}
        '422': {$ref: '#/components/responses/Wrong'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/outbox/{source}/inbox:
    get:
      operationId: listInbox
      summary: Messages accepted by the inbox, newest first
      parameters:
        - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
        - {name: tenant, in: query, schema: {type: string}, description: 'default: all tenants, which is audited, or the only tenant of the token'}
        - {name: consumer, in: query, schema: {type: string}}
        - {name: message_id, in: query, schema: {$ref: '#/components/schemas/AnyId'}}
        - {name: limite, in: query, schema: {type: integer, minimum: 1, default: 100}, description: values above 1000 count as 1000}
        - {name: apos, in: query, schema: {$ref: '#/components/schemas/Place'}, description: proximo of the previous page}
      responses:
        '200':
          description: The rows
          content:
            application/json: {schema: {$ref: '#/components/schemas/Inbox'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '409': {$ref: '#/components/responses/Conflicting'}
        '414': {$ref: '#/components/responses/TooLong'}
        '429': {$ref: '#/components/responses/Refused'}
        '431': {$ref: '#/components/responses/TooLong'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/outbox/{source}/inbox/conflicts:
    get:
      operationId: listInboxConflicts
      summary: Messages with a known id and different content, or a known sequence and another id, newest first
      parameters:
        - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
        - {name: tenant, in: query, schema: {type: string}, description: 'default: all tenants, which is audited, or the only tenant of the token'}
        - {name: consumer, in: query, schema: {type: string}}
        - {name: message_id, in: query, schema: {$ref: '#/components/schemas/AnyId'}}
        - {name: limite, in: query, schema: {type: integer, minimum: 1, default: 100}, description: values above 1000 count as 1000}
        - {name: apos, in: query, schema: {$ref: '#/components/schemas/Place'}, description: proximo of the previous page}
      responses:
        '200':
          description: The rows
          content:
            application/json: {schema: {$ref: '#/components/schemas/InboxConflicts'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '409': {$ref: '#/components/responses/Conflicting'}
        '414': {$ref: '#/components/responses/TooLong'}
        '429': {$ref: '#/components/responses/Refused'}
        '431': {$ref: '#/components/responses/TooLong'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/outbox/{source}/breakers:
    get:
      operationId: listOutboxBreakers
      summary: The circuit breaker of each destination; for tokens for all tenants
      parameters:
        - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
      responses:
        '200':
          description: The rows
          content:
            application/json: {schema: {$ref: '#/components/schemas/OutboxBreakers'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/outbox/{source}/probe:
    post:
      operationId: probeOutboxDestination
      summary: Asks the workers to try a failing destination now; for tokens for all tenants
      parameters:
        - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/OutboxProbe'}}
      responses:
        '200':
          description: Whether there was anything to probe
          content:
            application/json: {schema: {$ref: '#/components/schemas/OutboxProbed'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '415': {$ref: '#/components/responses/Wrong'}
        '422': {$ref: '#/components/responses/Wrong'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/outbox/{source}/workers:
    get:
      operationId: listOutboxWorkers
      summary: The workers and their heartbeats; for tokens for all tenants
      parameters:
        - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
      responses:
        '200':
          description: The rows
          content:
            application/json: {schema: {$ref: '#/components/schemas/OutboxWorkers'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/outbox/{source}/workers/{worker}/drain:
    post:
      operationId: drainOutboxWorker
      summary: Asks a worker to finish its lanes and exit; for tokens for all tenants
      parameters:
        - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
        - {name: worker, in: path, required: true, schema: {type: string, minLength: 1}}
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/OutboxReason'}}
      responses:
        '200':
          description: The request is stored; the worker notices it at its next heartbeat
          content:
            application/json: {schema: {$ref: '#/components/schemas/OutboxDrained'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '415': {$ref: '#/components/responses/Wrong'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/outbox/{source}/messages/{messageId}:
    get:
      operationId: showOutboxMessage
      summary: A message's status for each destination, without its payload
      parameters:
        - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
        - {name: messageId, in: path, required: true, schema: {$ref: '#/components/schemas/AnyId'}}
      responses:
        '200':
          description: The message
          content:
            application/json: {schema: {$ref: '#/components/schemas/OutboxMessage'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '409': {$ref: '#/components/responses/Conflicting'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/outbox/{source}/messages/{messageId}/revisions:
    get:
      operationId: listOutboxRevisions
      summary: A message's revisions, with user, reason and changed locations but no values
      parameters:
        - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
        - {name: messageId, in: path, required: true, schema: {$ref: '#/components/schemas/AnyId'}}
      responses:
        '200':
          description: The rows
          content:
            application/json: {schema: {$ref: '#/components/schemas/OutboxRevisions'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '409': {$ref: '#/components/responses/Conflicting'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/outbox/{source}/messages/{messageId}/receipts:
    get:
      operationId: listOutboxReceipts
      summary: A message's receipts
      parameters:
        - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
        - {name: messageId, in: path, required: true, schema: {$ref: '#/components/schemas/AnyId'}}
      responses:
        '200':
          description: The rows
          content:
            application/json: {schema: {$ref: '#/components/schemas/OutboxReceipts'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '409': {$ref: '#/components/responses/Conflicting'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
    post:
      operationId: recordOutboxReceipt
      summary: Records a receipt for a message
      parameters:
        - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
        - {name: messageId, in: path, required: true, schema: {$ref: '#/components/schemas/AnyId'}}
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/OutboxReceipt'}}
      responses:
        '200':
          description: Whether the receipt was new
          content:
            application/json: {schema: {$ref: '#/components/schemas/OutboxRecorded'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '415': {$ref: '#/components/responses/Wrong'}
        '422': {$ref: '#/components/responses/Wrong'}
        '409': {$ref: '#/components/responses/Conflicting'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/outbox/{source}/messages/{messageId}/reveal:
    post:
      operationId: revealOutboxMessage
      summary: Reveals a message's payload; user and reason are audited
      parameters:
        - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
        - {name: messageId, in: path, required: true, schema: {$ref: '#/components/schemas/AnyId'}}
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/OutboxReveal'}}
      responses:
        '200':
          description: The content, byte for byte in a string
          content:
            application/json: {schema: {$ref: '#/components/schemas/OutboxRevealed'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '415': {$ref: '#/components/responses/Wrong'}
        '409': {$ref: '#/components/responses/Conflicting'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/outbox/{source}/messages/{messageId}/retry:
    post:
      operationId: retryOutboxMessage
      summary: Retries a dead head, keeping its id and position
      parameters:
        - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
        - {name: messageId, in: path, required: true, schema: {$ref: '#/components/schemas/AnyId'}}
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/OutboxRetry'}}
      responses:
        '200':
          description: The message is due for delivery
          content:
            application/json: {schema: {oneOf: [{$ref: '#/components/schemas/OutboxDone'}, {$ref: '#/components/schemas/OutboxPreview'}]}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '409': {$ref: '#/components/responses/Conflicting'}
        '415': {$ref: '#/components/responses/Wrong'}
        '422': {$ref: '#/components/responses/Wrong'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/outbox/{source}/messages/{messageId}/discard:
    post:
      operationId: discardOutboxMessage
      summary: Discards a head for one destination; needs a receipt, a reconciliation or an override
      parameters:
        - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
        - {name: messageId, in: path, required: true, schema: {$ref: '#/components/schemas/AnyId'}}
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/OutboxDiscard'}}
      responses:
        '200':
          description: The message is discarded and its lane continues
          content:
            application/json: {schema: {oneOf: [{$ref: '#/components/schemas/OutboxDone'}, {$ref: '#/components/schemas/OutboxPreview'}]}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '409': {$ref: '#/components/responses/Conflicting'}
        '415': {$ref: '#/components/responses/Wrong'}
        '422': {$ref: '#/components/responses/Wrong'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/outbox/{source}/messages/{messageId}/correct:
    post:
      operationId: correctOutboxMessage
      summary: Replaces a message's payload, keeping its id and position
      parameters:
        - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
        - {name: messageId, in: path, required: true, schema: {$ref: '#/components/schemas/AnyId'}}
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/OutboxCorrect'}}
      responses:
        '200':
          description: The new revision
          content:
            application/json: {schema: {$ref: '#/components/schemas/OutboxCorrected'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '409': {$ref: '#/components/responses/Conflicting'}
        '415': {$ref: '#/components/responses/Wrong'}
        '422': {$ref: '#/components/responses/Wrong'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/outbox/{source}/callbacks/{destination}:
    post:
      operationId: recordOutboxCallback
      summary: A destination's report that it received or applied a message, signed as in Standard Webhooks 1.0.0; exists only if configured
      security:
        - signature: []
      parameters:
        - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
        - {name: destination, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/OutboxCallback'}}
      responses:
        '200':
          description: Whether the receipt was new; false for a repeated callback
          content:
            application/json: {schema: {$ref: '#/components/schemas/OutboxRecorded'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Nowhere'}
        '415': {$ref: '#/components/responses/Wrong'}
        '422': {$ref: '#/components/responses/Wrong'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/me:
    get:
      operationId: whoAmI
      summary: The caller, its rights and the names of the sources
      responses:
        '200':
          description: The caller
          content:
            application/json: {schema: {$ref: '#/components/schemas/Me'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/log:
    get:
      operationId: logStatus
      summary: The event log's size, its partitions, and its archive by month
      responses:
        '200':
          description: The sizes
          content:
            application/json: {schema: {$ref: '#/components/schemas/LogStatus'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/overview:
    get:
      operationId: overview
      summary: The health of the whole installation, with its instances, its sources and the log's gauges
      description: >-
        Answered from the server's memory, also while a database is unreachable. A token for some tenants gets only the findings about their lanes.
        With Accept-Language pt the texts are Portuguese.
      parameters:
        - {name: points, in: query, schema: {type: integer, minimum: 1, default: 120}, description: 'how many of the newest samples of the log'}
      responses:
        '200':
          description: The overview
          content:
            application/json: {schema: {$ref: '#/components/schemas/Overview'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '414': {$ref: '#/components/responses/TooLong'}
        '429': {$ref: '#/components/responses/Refused'}
        '431': {$ref: '#/components/responses/TooLong'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/instances/{instance}/start:
    post:
      operationId: startPart
      summary: Asks an instance to start a part that was drained, or to retry a failed one now; for tokens for all tenants
      parameters:
        - {name: instance, in: path, required: true, schema: {type: string, minLength: 1}}
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/PartStart'}}
      responses:
        '200':
          description: The request is stored; the instance takes it with its next report
          content:
            application/json: {schema: {$ref: '#/components/schemas/InstanceRequested'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '415': {$ref: '#/components/responses/Wrong'}
        '422': {$ref: '#/components/responses/Wrong'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/instances/{instance}/reload:
    post:
      operationId: reloadInstance
      summary: Asks an instance to reload its configuration, as SIGHUP does; for tokens for all tenants
      parameters:
        - {name: instance, in: path, required: true, schema: {type: string, minLength: 1}}
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/OutboxReason'}}
      responses:
        '200':
          description: The request is stored; the instance takes it with its next report
          content:
            application/json: {schema: {$ref: '#/components/schemas/InstanceRequested'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '415': {$ref: '#/components/responses/Wrong'}
        '422': {$ref: '#/components/responses/Wrong'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/gauges:
    get:
      operationId: logGauges
      summary: The server's health, and recent samples of the event log's gauges
      description: >-
        Answered from the server's memory, also while the database is unreachable. Series: last_sequence and dead_letters; for each colony, dead_letters, lag_events and lag_seconds.
      parameters:
        - {name: points, in: query, schema: {type: integer, minimum: 1, default: 120}, description: 'how many of the newest samples; at most 720 are kept'}
      responses:
        '200':
          description: The samples
          content:
            application/json: {schema: {$ref: '#/components/schemas/LogGauges'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '414': {$ref: '#/components/responses/TooLong'}
        '429': {$ref: '#/components/responses/Refused'}
        '431': {$ref: '#/components/responses/TooLong'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/events:
    get:
      operationId: searchEvents
      summary: Events, newest first; filters combine with AND
      description: >-
        A request scans a bounded number of rows, so a page can be short or empty while proximo is set. Continue until proximo is null. For a live tail, poll with since set to last_sequence of the previous poll's first page.
      parameters:
        - {name: tipo, in: query, schema: {type: string}}
        - {name: origem, in: query, schema: {type: string}}
        - {name: correlacao_id, in: query, schema: {$ref: '#/components/schemas/AnyId'}}
        - {name: tenant, in: query, schema: {type: string}}
        - {name: aggregate_type, in: query, schema: {type: string}}
        - {name: aggregate_key, in: query, schema: {type: string}}
        - {name: timestamp_inicio, in: query, schema: {$ref: '#/components/schemas/Moment'}, description: 'inclusive'}
        - {name: timestamp_fim, in: query, schema: {$ref: '#/components/schemas/Moment'}, description: 'inclusive'}
        - {name: since, in: query, schema: {type: integer, minimum: 0}, description: 'only events with a larger sequence'}
        - {name: limite, in: query, schema: {type: integer, minimum: 1, default: 100}, description: 'values above 500 count as 500'}
        - {name: apos, in: query, schema: {type: integer, minimum: 1}, description: 'proximo of the previous page'}
      responses:
        '200':
          description: The page
          content:
            application/json: {schema: {$ref: '#/components/schemas/EventSearch'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '409': {$ref: '#/components/responses/Conflicting'}
        '414': {$ref: '#/components/responses/TooLong'}
        '429': {$ref: '#/components/responses/Refused'}
        '431': {$ref: '#/components/responses/TooLong'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/events/search:
    post:
      operationId: searchPayloads
      summary: Events whose payloads have the given values, newest first
      description: >-
        It is a POST so that no value appears in a URL. Only an operator may give the clear value of a hashed field; each such request is
        audited, and a user may make 30 a minute. At the time limit the answer is a short page with timed_out set: continue from proximo.
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/PayloadSearchRequest'}}
      responses:
        '200':
          description: The page
          content:
            application/json: {schema: {$ref: '#/components/schemas/PayloadSearch'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/SearchRefused'}
        '415': {$ref: '#/components/responses/Wrong'}
        '422': {$ref: '#/components/responses/Wrong'}
        '409': {$ref: '#/components/responses/Conflicting'}
        '429': {$ref: '#/components/responses/SearchRefused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/subjects/report:
    post:
      operationId: reportSubject
      summary: Lists what is held about a person, without their values
      description: >-
        It is a POST so that no URL names the person. It needs the role operator, reads the whole log and every outbox, and is audited.
        A token for some tenants reaches only those. If something could not be searched or is left out, the answer is 503 SUBJECT_INCOMPLETE with the result.
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/SubjectReportRequest'}}
      responses:
        '200':
          description: The records
          content:
            application/json: {schema: {$ref: '#/components/schemas/SubjectResult'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '415': {$ref: '#/components/responses/Wrong'}
        '422': {$ref: '#/components/responses/Wrong'}
        '429': {$ref: '#/components/responses/Refused'}
        '500': {$ref: '#/components/responses/Misconfigured'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/subjects/export:
    post:
      operationId: exportSubject
      summary: The report with the person's values
      description: >-
        Works like the report. It holds no sealed value of another person.
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/SubjectExportRequest'}}
      responses:
        '200':
          description: The records
          content:
            application/json: {schema: {$ref: '#/components/schemas/SubjectResult'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '415': {$ref: '#/components/responses/Wrong'}
        '422': {$ref: '#/components/responses/Wrong'}
        '429': {$ref: '#/components/responses/Refused'}
        '500': {$ref: '#/components/responses/Misconfigured'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/subjects/erase:
    post:
      operationId: eraseSubject
      summary: Erases a person's data, which cannot be undone
      description: >-
        Works like the report, and returns counts. Nothing changes unless dry_run is false. After a failure, repeat the request.
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/SubjectEraseRequest'}}
      responses:
        '200':
          description: The records
          content:
            application/json: {schema: {$ref: '#/components/schemas/SubjectResult'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '415': {$ref: '#/components/responses/Wrong'}
        '422': {$ref: '#/components/responses/Wrong'}
        '429': {$ref: '#/components/responses/Refused'}
        '500': {$ref: '#/components/responses/Misconfigured'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/handlers:
    get:
      operationId: listHandlers
      summary: Who consumes each type, with which guarantee
      parameters:
        - {name: tipo, in: query, schema: {type: string}}
      responses:
        '200':
          description: The handlers
          content:
            application/json: {schema: {$ref: '#/components/schemas/Handlers'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '414': {$ref: '#/components/responses/TooLong'}
        '429': {$ref: '#/components/responses/Refused'}
        '431': {$ref: '#/components/responses/TooLong'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/dead-letters/groups:
    get:
      operationId: groupDeadLetters
      summary: Unresolved dead letters by colony and error, largest group first
      parameters:
        - {name: colonia, in: query, schema: {type: string}}
        - {name: by, in: query, schema: {enum: [cause]}, description: 'groups by cause, and by error only where the cause is none'}
        - {name: error, in: query, schema: {type: string}, description: 'only dead letters with this error, or of its group'}
        - {name: status, in: query, schema: {enum: [unresolved, pendente, retrying, failed_permanent]}}
      responses:
        '200':
          description: At most 500 groups
          content:
            application/json: {schema: {$ref: '#/components/schemas/DeadLetterGroups'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '414': {$ref: '#/components/responses/TooLong'}
        '429': {$ref: '#/components/responses/Refused'}
        '431': {$ref: '#/components/responses/TooLong'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/dead-letters/search:
    get:
      operationId: searchDeadLetters
      summary: Dead letters, newest first
      description: >-
        A request scans a bounded number of rows, so a page can be short or empty while proximo is set. Continue until proximo is null.
      parameters:
        - {name: colonia, in: query, schema: {type: string}}
        - {name: error, in: query, schema: {type: string}, description: 'the error of a group'}
        - {name: status, in: query, schema: {type: string, examples: [unresolved, pendente, retrying, resolved, resolved_only, dismissed, failed_permanent]}, description: 'one of these, or its label in English or Portuguese; resolved is both dismissed and resolved_only'}
        - {name: correlacao_id, in: query, schema: {$ref: '#/components/schemas/AnyId'}}
        - {name: limite, in: query, schema: {type: integer, minimum: 1, default: 100}, description: 'values above 500 count as 500'}
        - {name: apos, in: query, schema: {type: integer, minimum: 1}, description: 'proximo of the previous page'}
        - {name: cause, in: query, schema: {$ref: '#/components/schemas/Cause'}}
      responses:
        '200':
          description: The page
          content:
            application/json: {schema: {$ref: '#/components/schemas/DeadLetters'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '409': {$ref: '#/components/responses/Conflicting'}
        '414': {$ref: '#/components/responses/TooLong'}
        '429': {$ref: '#/components/responses/Refused'}
        '431': {$ref: '#/components/responses/TooLong'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/dead-letters/retry:
    post:
      operationId: retryDeadLetters
      summary: Counts a colony's or a group's dead letters, and retries them when dry_run is false
      description: >-
        Dead letters in failed_permanent become pendente first. The colony's own process runs the handlers.
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/DeadLettersRetry'}}
      responses:
        '200':
          description: The counts
          content:
            application/json: {schema: {$ref: '#/components/schemas/DeadLettersRetried'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '409': {$ref: '#/components/responses/Conflicting'}
        '415': {$ref: '#/components/responses/Wrong'}
        '422': {$ref: '#/components/responses/Wrong'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/dead-letters/{id}/retry:
    post:
      operationId: retryDeadLetter
      summary: Retries one dead letter
      description: >-
        Dead letters in failed_permanent become pendente first. The colony's own process runs the handlers.
      parameters:
        - {name: id, in: path, required: true, schema: {$ref: '#/components/schemas/DeadLetterId'}}
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/DeadLetterAction'}}
      responses:
        '200':
          description: The counts; selected is 0 if it is resolved or being retried
          content:
            application/json: {schema: {$ref: '#/components/schemas/DeadLettersRetried'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '409': {$ref: '#/components/responses/Conflicting'}
        '415': {$ref: '#/components/responses/Wrong'}
        '422': {$ref: '#/components/responses/Wrong'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/dead-letters/dismiss:
    post:
      operationId: dismissDeadLetters
      summary: Counts a colony's or a group's open dead letters, and dismisses them when dry_run is false
      description: >-
        Their status becomes resolved, without a call of their handler. Those that are being retried are left alone.
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/DeadLettersDismiss'}}
      responses:
        '200':
          description: The count
          content:
            application/json: {schema: {$ref: '#/components/schemas/Dismissed'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '409': {$ref: '#/components/responses/Conflicting'}
        '415': {$ref: '#/components/responses/Wrong'}
        '422': {$ref: '#/components/responses/Wrong'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}

  /api/v1/dead-letters/{id}/dismiss:
    post:
      operationId: dismissDeadLetter
      summary: Dismisses one dead letter
      description: >-
        409 if it is resolved or being retried. A retry reopens it.
      parameters:
        - {name: id, in: path, required: true, schema: {$ref: '#/components/schemas/DeadLetterId'}}
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/DeadLetterAction'}}
      responses:
        '200':
          description: The count
          content:
            application/json: {schema: {$ref: '#/components/schemas/Dismissed'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '409': {$ref: '#/components/responses/Conflicting'}
        '415': {$ref: '#/components/responses/Wrong'}
        '422': {$ref: '#/components/responses/Wrong'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}

  /api/v1/consumers/{colonia}/retire:
    post:
      operationId: retireConsumer
      summary: Counts what a stopped consumer leaves behind, and retires it when dry_run is false
      description: >-
        Its dead letters are dismissed and its position is kept. 409 CONSUMER_RUNNING while it runs, or a running service declares it.
      parameters:
        - {name: colonia, in: path, required: true, schema: {type: string, minLength: 1, maxLength: 100}}
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/ConsumerRetire'}}
      responses:
        '200':
          description: The counts
          content:
            application/json: {schema: {$ref: '#/components/schemas/Retired'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '409': {$ref: '#/components/responses/Conflicting'}
        '415': {$ref: '#/components/responses/Wrong'}
        '422': {$ref: '#/components/responses/Wrong'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}

  /api/v1/consumers/{colonia}/pause:
    post:
      operationId: pauseConsumer
      summary: Pauses a colony's durable consumers
      parameters:
        - {name: colonia, in: path, required: true, schema: {type: string, minLength: 1, maxLength: 100}}
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/OutboxReason'}}
      responses:
        '200':
          description: The new state
          content:
            application/json: {schema: {$ref: '#/components/schemas/PauseChanged'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '415': {$ref: '#/components/responses/Wrong'}
        '422': {$ref: '#/components/responses/Wrong'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/consumers/{colonia}/resume:
    post:
      operationId: resumeConsumer
      summary: Resumes a colony's durable consumers
      parameters:
        - {name: colonia, in: path, required: true, schema: {type: string, minLength: 1, maxLength: 100}}
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/OutboxReason'}}
      responses:
        '200':
          description: The new state
          content:
            application/json: {schema: {$ref: '#/components/schemas/PauseChanged'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '415': {$ref: '#/components/responses/Wrong'}
        '422': {$ref: '#/components/responses/Wrong'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/consumers/{colonia}/cursor:
    post:
      operationId: moveCursor
      summary: Counts the events that a cursor move skips or repeats, and moves the cursor when dry_run is false
      parameters:
        - {name: colonia, in: path, required: true, schema: {type: string, minLength: 1, maxLength: 100}}
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/CursorMove'}}
      responses:
        '200':
          description: The move
          content:
            application/json: {schema: {$ref: '#/components/schemas/CursorMoved'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '415': {$ref: '#/components/responses/Wrong'}
        '422': {$ref: '#/components/responses/Wrong'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/audit-logs/search:
    get:
      operationId: searchAuditLogs
      summary: The audit trail, newest first
      description: >-
        A request scans a bounded number of rows, so a page can be short or empty while proximo is set. Continue until proximo is null.
      parameters:
        - {name: action, in: query, schema: {type: string}}
        - {name: entity, in: query, schema: {type: string}}
        - {name: entity_id, in: query, schema: {type: string}}
        - {name: user, in: query, schema: {type: string}}
        - {name: changes_only, in: query, schema: {enum: ['true', 'false']}, description: 'true leaves out rows whose change_type is Accessed'}
        - {name: from, in: query, schema: {$ref: '#/components/schemas/Moment'}, description: 'inclusive'}
        - {name: to, in: query, schema: {$ref: '#/components/schemas/Moment'}, description: 'inclusive'}
        - {name: limite, in: query, schema: {type: integer, minimum: 1, default: 100}, description: 'values above 500 count as 500'}
        - {name: apos, in: query, schema: {type: integer, minimum: 1}, description: 'proximo of the previous page'}
      responses:
        '200':
          description: The page
          content:
            application/json: {schema: {$ref: '#/components/schemas/AuditLogs'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '414': {$ref: '#/components/responses/TooLong'}
        '429': {$ref: '#/components/responses/Refused'}
        '431': {$ref: '#/components/responses/TooLong'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/audit-logs/actions:
    get:
      operationId: listAuditActions
      summary: The actions that the audit trail has, in order; at most 500
      responses:
        '200':
          description: The actions
          content:
            application/json: {schema: {$ref: '#/components/schemas/AuditActions'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '414': {$ref: '#/components/responses/TooLong'}
        '429': {$ref: '#/components/responses/Refused'}
        '431': {$ref: '#/components/responses/TooLong'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/outbox/{source}/gauges:
    get:
      operationId: outboxGauges
      summary: Recent samples of the source's gauges; for tokens for all tenants
      description: >-
        Answered from the server's memory. Series for each destination: backlog, head_age_us, ready, waiting, held, leased, expired, dead, behind_dead, breaker_open. For the source: workers, workers_silent, inbox_conflicts, and the counters sent, failed and dead_letters.
      parameters:
        - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
        - {name: points, in: query, schema: {type: integer, minimum: 1, default: 120}, description: 'how many of the newest samples; at most 720 are kept'}
      responses:
        '200':
          description: The samples
          content:
            application/json: {schema: {$ref: '#/components/schemas/OutboxGauges'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '414': {$ref: '#/components/responses/TooLong'}
        '429': {$ref: '#/components/responses/Refused'}
        '431': {$ref: '#/components/responses/TooLong'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/outbox/{source}/routes:
    get:
      operationId: listOutboxRoutes
      summary: Which message types go to which destination; for tokens for all tenants
      parameters:
        - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
      responses:
        '200':
          description: The routes
          content:
            application/json: {schema: {$ref: '#/components/schemas/OutboxRoutes'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/outbox/{source}/destinations:
    get:
      operationId: listOutboxDestinations
      summary: The destinations, and who paused them; for tokens for all tenants
      parameters:
        - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
      responses:
        '200':
          description: The destinations
          content:
            application/json: {schema: {$ref: '#/components/schemas/OutboxDestinations'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/outbox/{source}/tenants/pause:
    post:
      operationId: pauseOutboxTenant
      summary: Stops workers from claiming lanes of a tenant; for tokens for all tenants
      parameters:
        - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/TenantPause'}}
      responses:
        '200':
          description: The new state
          content:
            application/json: {schema: {$ref: '#/components/schemas/TenantPauseChanged'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '415': {$ref: '#/components/responses/Wrong'}
        '422': {$ref: '#/components/responses/Wrong'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/outbox/{source}/tenants/resume:
    post:
      operationId: resumeOutboxTenant
      summary: Resumes a paused tenant; for tokens for all tenants
      parameters:
        - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/TenantPause'}}
      responses:
        '200':
          description: The new state
          content:
            application/json: {schema: {$ref: '#/components/schemas/TenantPauseChanged'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '415': {$ref: '#/components/responses/Wrong'}
        '422': {$ref: '#/components/responses/Wrong'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/outbox/{source}/destinations/{destination}/pause:
    post:
      operationId: pauseOutboxDestination
      summary: Stops workers from claiming lanes of a destination; for tokens for all tenants
      parameters:
        - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
        - {name: destination, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/OutboxReason'}}
      responses:
        '200':
          description: The new state
          content:
            application/json: {schema: {$ref: '#/components/schemas/PauseChanged'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '415': {$ref: '#/components/responses/Wrong'}
        '422': {$ref: '#/components/responses/Wrong'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/outbox/{source}/destinations/{destination}/resume:
    post:
      operationId: resumeOutboxDestination
      summary: Resumes a paused destination; for tokens for all tenants
      parameters:
        - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
        - {name: destination, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/OutboxReason'}}
      responses:
        '200':
          description: The new state
          content:
            application/json: {schema: {$ref: '#/components/schemas/PauseChanged'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '415': {$ref: '#/components/responses/Wrong'}
        '422': {$ref: '#/components/responses/Wrong'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/outbox/{source}/destinations/{destination}/resend:
    post:
      operationId: resendOutboxMessages
      summary: Counts delivered messages, and sends them again when dry_run is false
      description: >-
        Select by message_id alone, or by since, lost or both. The later messages of their aggregates are sent too, in order and under their ids.
      parameters:
        - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
        - {name: destination, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/OutboxResend'}}
      responses:
        '200':
          description: The counts
          content:
            application/json: {schema: {$ref: '#/components/schemas/OutboxResent'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '409': {$ref: '#/components/responses/Conflicting'}
        '415': {$ref: '#/components/responses/Wrong'}
        '422': {$ref: '#/components/responses/Wrong'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}

  /api/v1/outbox/{source}/messages/{messageId}/attempts/reveal:
    post:
      operationId: revealOutboxAttempts
      summary: Reveals a message's whole error texts and its destinations' last failed answers
      description: >-
        They can quote the payload, so user and reason are audited.
      parameters:
        - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
        - {name: messageId, in: path, required: true, schema: {$ref: '#/components/schemas/AnyId'}}
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/OutboxReason'}}
      responses:
        '200':
          description: The attempts and answers
          content:
            application/json: {schema: {$ref: '#/components/schemas/OutboxAttemptsRevealed'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '409': {$ref: '#/components/responses/Conflicting'}
        '415': {$ref: '#/components/responses/Wrong'}
        '422': {$ref: '#/components/responses/Wrong'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}

  /api/v1/outbox/{source}/blocked:
    get:
      operationId: groupBlockedLanes
      summary: The waiting lanes by destination, reason and code
      description: >-
        To list a group, pass its destination and wait_reason to the lanes route, and unless it is held also its code and cause.
      parameters:
        - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
        - {name: tenant, in: query, schema: {type: string}, description: 'default: all tenants, or the only tenant of the token'}
        - {name: by, in: query, schema: {enum: [cause]}, description: splits the dead and the failing groups by cause}
      responses:
        '200':
          description: At most 500 groups, dead ones first
          content:
            application/json: {schema: {$ref: '#/components/schemas/BlockedGroups'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '414': {$ref: '#/components/responses/TooLong'}
        '429': {$ref: '#/components/responses/Refused'}
        '431': {$ref: '#/components/responses/TooLong'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/outbox/{source}/lane:
    get:
      operationId: showOutboxLane
      summary: One aggregate's lanes, one for each destination that has work
      parameters:
        - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
        - {name: tenant, in: query, required: true, schema: {type: string}}
        - {name: aggregate_type, in: query, required: true, schema: {type: string}}
        - {name: aggregate_key, in: query, required: true, schema: {type: string}}
      responses:
        '200':
          description: The lanes; none if nothing waits
          content:
            application/json: {schema: {$ref: '#/components/schemas/OutboxLanes'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '414': {$ref: '#/components/responses/TooLong'}
        '429': {$ref: '#/components/responses/Refused'}
        '431': {$ref: '#/components/responses/TooLong'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/outbox/{source}/tenants:
    get:
      operationId: listOutboxTenants
      summary: Backlog and quota by tenant and destination, most lanes first
      parameters:
        - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
        - {name: tenant, in: query, schema: {type: string}, description: 'default: all tenants, which is audited, or the only tenant of the token'}
        - {name: limite, in: query, schema: {type: integer, minimum: 1, default: 100}, description: 'values above 500 count as 500'}
      responses:
        '200':
          description: The tenants that have work
          content:
            application/json: {schema: {$ref: '#/components/schemas/OutboxTenants'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '414': {$ref: '#/components/responses/TooLong'}
        '429': {$ref: '#/components/responses/Refused'}
        '431': {$ref: '#/components/responses/TooLong'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/outbox/{source}/operations:
    get:
      operationId: listOutboxOperations
      summary: What operators did to this outbox, newest first; for tokens for all tenants
      description: With a filter, a request scans a bounded number of rows. Continue until proximo is null.
      parameters:
        - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
        - {name: action, in: query, schema: {type: string}}
        - {name: user, in: query, schema: {type: string}}
        - {name: from, in: query, schema: {$ref: '#/components/schemas/Moment'}, description: 'inclusive'}
        - {name: to, in: query, schema: {$ref: '#/components/schemas/Moment'}, description: 'inclusive'}
        - {name: limite, in: query, schema: {type: integer, minimum: 1, default: 100}, description: 'values above 500 count as 500'}
        - {name: apos, in: query, schema: {$ref: '#/components/schemas/Place'}, description: 'proximo of the previous page'}
      responses:
        '200':
          description: The page
          content:
            application/json: {schema: {$ref: '#/components/schemas/OutboxOperations'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '414': {$ref: '#/components/responses/TooLong'}
        '429': {$ref: '#/components/responses/Refused'}
        '431': {$ref: '#/components/responses/TooLong'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/outbox/{source}/delayed:
    get:
      operationId: listOutboxDelayed
      summary: Delayed messages that wait, by due time; never a payload
      parameters:
        - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
        - {name: tenant, in: query, schema: {type: string}, description: 'default: all tenants, which is audited, or the only tenant of the token'}
        - {name: key, in: query, schema: {type: string}, description: 'the key by which the producer cancels it'}
        - {name: message_type, in: query, schema: {type: string}}
        - {name: aggregate_key, in: query, schema: {type: string}}
        - {name: message_id, in: query, schema: {$ref: '#/components/schemas/AnyId'}}
        - {name: overdue, in: query, schema: {enum: ['true', 'false']}, description: 'true leaves out the messages whose state is waiting'}
        - {name: limite, in: query, schema: {type: integer, minimum: 1, default: 100}, description: 'values above 500 count as 500'}
        - {name: apos, in: query, schema: {$ref: '#/components/schemas/Place'}, description: 'proximo of the previous page'}
      responses:
        '200':
          description: The page
          content:
            application/json: {schema: {$ref: '#/components/schemas/OutboxDelayed'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '409': {$ref: '#/components/responses/Conflicting'}
        '414': {$ref: '#/components/responses/TooLong'}
        '422': {$ref: '#/components/responses/Wrong'}
        '429': {$ref: '#/components/responses/Refused'}
        '431': {$ref: '#/components/responses/TooLong'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/outbox/{source}/messages/{messageId}/cancel:
    post:
      operationId: cancelOutboxDelayed
      summary: Deletes a delayed message that still waits; 404 once it has entered its lanes
      parameters:
        - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
        - {name: messageId, in: path, required: true, schema: {$ref: '#/components/schemas/AnyId'}}
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/OutboxReason'}}
      responses:
        '200':
          description: It will never be sent
          content:
            application/json: {schema: {$ref: '#/components/schemas/OutboxCancelled'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '409': {$ref: '#/components/responses/Conflicting'}
        '415': {$ref: '#/components/responses/Wrong'}
        '422': {$ref: '#/components/responses/Wrong'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/outbox/{source}/messages:
    get:
      operationId: searchOutboxMessages
      summary: Messages by their envelope; never a payload
      description: >-
        With tenant, aggregate_type and aggregate_key the order is by aggregate_sequence, and apos may be any sequence, such as a lane's head_sequence. Otherwise the order is by id, descending, which is newest first for the ids that Trilha generates. A request scans a bounded number of rows, so a page can be short or empty while proximo is set. Continue until proximo is null.
      parameters:
        - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
        - {name: tenant, in: query, schema: {type: string}, description: 'default: all tenants, which is audited, or the only tenant of the token'}
        - {name: aggregate_type, in: query, schema: {type: string}}
        - {name: aggregate_key, in: query, schema: {type: string}}
        - {name: message_type, in: query, schema: {type: string}}
        - {name: correlation_id, in: query, schema: {$ref: '#/components/schemas/AnyId'}}
        - {name: destination, in: query, schema: {type: string}}
        - {name: id_prefix, in: query, schema: {type: string}, description: 'the start of the message id, or its short id'}
        - {name: status, in: query, schema: {type: string, examples: [Pending, Dispatching, Failed, DeadLettered, Dispatched, Discarded]}, description: 'or its label; at destination, or without one at any'}
        - {name: from, in: query, schema: {type: string}, description: 'enqueued at or after this time, date or duration before now'}
        - {name: to, in: query, schema: {type: string}, description: 'enqueued at or before it; a date is its midnight in UTC'}
        - {name: limite, in: query, schema: {type: integer, minimum: 1, default: 100}, description: 'values above 500 count as 500'}
        - {name: apos, in: query, schema: {$ref: '#/components/schemas/Place'}, description: 'proximo of the previous page'}
      responses:
        '200':
          description: The page
          content:
            application/json: {schema: {$ref: '#/components/schemas/OutboxMessages'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '414': {$ref: '#/components/responses/TooLong'}
        '422': {$ref: '#/components/responses/Wrong'}
        '409': {$ref: '#/components/responses/Conflicting'}
        '429': {$ref: '#/components/responses/Refused'}
        '431': {$ref: '#/components/responses/TooLong'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/outbox/{source}/messages/{messageId}/attempts:
    get:
      operationId: listOutboxAttempts
      summary: A message's failed attempts, oldest first
      parameters:
        - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
        - {name: messageId, in: path, required: true, schema: {$ref: '#/components/schemas/AnyId'}}
      responses:
        '200':
          description: For each destination the first attempt and the last 49
          content:
            application/json: {schema: {$ref: '#/components/schemas/OutboxAttempts'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '409': {$ref: '#/components/responses/Conflicting'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Unavailable'}
  /api/v1/outbox/{source}/messages/{messageId}/operations:
    get:
      operationId: listOutboxMessageOperations
      summary: What operators did to a message, newest first
      parameters:
        - {name: source, in: path, required: true, schema: {$ref: '#/components/schemas/Source'}}
        - {name: messageId, in: path, required: true, schema: {$ref: '#/components/schemas/AnyId'}}
        - {name: limite, in: query, schema: {type: integer, minimum: 1, default: 100}, description: 'values above 500 count as 500'}
        - {name: apos, in: query, schema: {$ref: '#/components/schemas/Place'}, description: 'proximo of the previous page'}
      responses:
        '200':
          description: The page
          content:
            application/json: {schema: {$ref: '#/components/schemas/OutboxOperations'}}
        '400': {$ref: '#/components/responses/Wrong'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Missing'}
        '409': {$ref: '#/components/responses/Conflicting'}
        '414': {$ref: '#/components/responses/TooLong'}
        '429': {$ref: '#/components/responses/Refused'}
        '431': {$ref: '#/components/responses/TooLong'}
        '503': {$ref: '#/components/responses/Unavailable'}
components:
  securitySchemes:
    token: {type: http, scheme: bearer, bearerFormat: JWT}
    signature:
      type: apiKey
      in: header
      name: webhook-signature
      description: Standard Webhooks 1.0.0, with webhook-id and webhook-timestamp
  responses:
    TooLong:
      description: The URL, or the URL with the headers, is too long. The body is not JSON
    Wrong:
      description: The request is invalid; see detail
      content:
        application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}
    Missing:
      description: The resource does not exist
      content:
        application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}
    Nowhere:
      description: No such route, or no such message for this destination
      content:
        application/problem+json: {schema: {anyOf: [{$ref: '#/components/schemas/Refusal'}, {$ref: '#/components/schemas/Problem'}]}}
    SearchRefused:
      description: The request is refused; for a hashed field, code and detail say why
      content:
        application/problem+json: {schema: {anyOf: [{$ref: '#/components/schemas/Refusal'}, {$ref: '#/components/schemas/Problem'}]}}
    Conflicting:
      description: The request conflicts with the current state; see detail
      content:
        application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}
    Refused:
      description: Unauthorized, forbidden or rate limited; no reason is given
      content:
        application/problem+json: {schema: {$ref: '#/components/schemas/Refusal'}}
    Misconfigured:
      description: The server cannot use its keyring, key database or erasure ledger
      content:
        application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}
    Unavailable:
      description: The store is unreachable or the server is overloaded
      content:
        application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}
  schemas:
    Id: {type: string, pattern: '^[0-9A-Fa-f]{8}-[0-9A-Fa-f]{4}-[0-9A-Fa-f]{4}-[0-9A-Fa-f]{4}-[0-9A-Fa-f]{12}$'}
    AnyId:
      type: string
      examples: [01a2b0fb-1bdad6a5]
      description: >-
        A UUID, its short id (the first and last eight digits), a prefix of at least four characters, or its last eight digits.
        An abbreviation that matches several ids gets 409 ID_AMBIGUOUS.
    DeadLetterId:
      description: A dead letter's number, or the id of its event
      anyOf: [{type: integer, minimum: 1}, {$ref: '#/components/schemas/AnyId'}]
    Time: {type: string, pattern: '^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9:.]+(Z|[+-][0-9]{2}:[0-9]{2})$'}
    Moment: {type: string, examples: ['2026-06-15T10:30:00Z'], description: 'a time with Z or an offset, a date (its midnight in UTC), now, or a duration before now such as 1h'}
    Sequence: {type: string, pattern: '^[0-9]+$'}
    Place: {type: string, minLength: 1, maxLength: 2200, description: an opaque pagination cursor}
    Next: {type: [string, 'null'], pattern: '^[0-9]+$'}
    Page:
      type: object
      required: [linhas, total, limite, deslocamento]
      additionalProperties: false
      properties:
        linhas: {type: array, maxItems: 500, items: {$ref: '#/components/schemas/Event'}}
        total: {type: integer, minimum: 0}
        limite: {type: integer, minimum: 1, maximum: 500}
        deslocamento: {type: integer, minimum: 0}
    KeysetPage:
      description: A page requested with apos; it has no total, so every page costs the same
      type: object
      required: [linhas, limite, proximo]
      additionalProperties: false
      properties:
        linhas: {type: array, maxItems: 500, items: {$ref: '#/components/schemas/Event'}}
        limite: {type: integer, minimum: 1, maximum: 500}
        proximo: {$ref: '#/components/schemas/Next'}
    Event:
      type: object
      required: [sequence_number, event_id, tipo, versao_schema, timestamp, origem, correlacao_id, payload, criado_em, payload_estado]
      properties:
        sequence_number: {$ref: '#/components/schemas/Sequence'}
        event_id: {$ref: '#/components/schemas/Id'}
        tipo: {type: string}
        versao_schema: {type: string}
        timestamp: {$ref: '#/components/schemas/Time'}
        origem: {type: string}
        correlacao_id: {type: [string, 'null']}
        payload: {type: object}
        criado_em: {$ref: '#/components/schemas/Time'}
        payload_estado: {enum: [completo, redigido, apagado]}
        tenant_id: {type: string, description: absent if the event has none}
    CloudEvent:
      type: object
      required: [specversion, id, source, type, time, dataschema, datacontenttype, sequence, recordedtime, payloadestado, data]
      propertyNames: {pattern: '^[a-z0-9]+$'}
      properties:
        specversion: {const: '1.0'}
        id: {$ref: '#/components/schemas/Id'}
        source: {type: string, minLength: 1}
        type: {type: string}
        time: {$ref: '#/components/schemas/Time'}
        recordedtime: {$ref: '#/components/schemas/Time'}
        dataschema: {type: string, description: names the type's version}
        subject: {type: string, description: the aggregate's key}
        partitionkey: {type: string, description: the same as subject}
        tenantid: {type: string}
        correlationid: {type: string}
        causationid: {type: string}
        traceparent: {type: string}
        tracestate: {type: string}
        payloadestado: {enum: [completo, redigido]}
        datacontenttype: {const: application/json}
        aggregatetype: {type: string, description: the type of the aggregate whose key is subject}
        sequence: {$ref: '#/components/schemas/Sequence'}
        logsequence: {$ref: '#/components/schemas/Sequence'}
        aggregatesequence: {$ref: '#/components/schemas/Sequence'}
        companyid: {type: string}
        payloadstate: {type: string, description: the same as payloadestado}
        data: {type: object}
    ReprocessRequest:
      type: object
      required: [colonia]
      additionalProperties: false
      properties:
        colonia: {type: string, minLength: 1, maxLength: 100}
    Reprocessed:
      type: object
      required: [reprocessados, falhas, failed, reason]
      additionalProperties: false
      properties:
        reprocessados: {type: integer, minimum: 0}
        falhas: {type: integer, minimum: 0}
        motivo: {enum: [colony paused, no live listener, no handler for the type, nothing pending, not finished in time]}
        failed: {type: integer, minimum: 0, description: the same as falhas}
        reason: {type: [string, 'null'], description: the same as motivo; null where motivo is absent}
    DeadLetter:
      type: object
      required: [id, event_id, sequence_number, tipo, colonia, handler_nome, mensagem_erro, pilha_erro, tentativas, ultima_tentativa, status, criado_em, resolvido_em]
      additionalProperties: false
      properties:
        id: {$ref: '#/components/schemas/Sequence'}
        event_id: {$ref: '#/components/schemas/Id'}
        sequence_number: {$ref: '#/components/schemas/Sequence'}
        tipo: {type: string}
        colonia: {type: string}
        handler_nome: {type: string}
        mensagem_erro: {type: string, minLength: 1}
        pilha_erro: {type: [string, 'null']}
        tentativas: {type: integer, minimum: 1}
        ultima_tentativa: {$ref: '#/components/schemas/Time'}
        status: {enum: [pendente, retrying, resolved, failed_permanent]}
        criado_em: {$ref: '#/components/schemas/Time'}
        resolvido_em: {type: [string, 'null']}
        dismissal: {$ref: '#/components/schemas/Dismissal', description: 'only of a dismissed dead letter that is read by its id'}
        cause: {$ref: '#/components/schemas/Cause'}
        error_class: {type: string}
        error_location: {type: string}
    DeadLetters:
      type: object
      required: [linhas, proximo]
      additionalProperties: false
      properties:
        linhas: {type: array, maxItems: 500, items: {$ref: '#/components/schemas/DeadLetter'}}
        proximo: {$ref: '#/components/schemas/Next'}
        dismissals: {type: array, items: {$ref: '#/components/schemas/Dismissal'}, description: 'of a search: the resolved rows that were dismissed'}
        causes: {type: array, items: {$ref: '#/components/schemas/DeadLetterCause'}, description: 'of a search: the rows that have a cause'}
    Stats:
      type: object
      required: [pendentes_por_colonia, total_pendentes]
      additionalProperties: false
      properties:
        pendentes_por_colonia: {type: object, additionalProperties: {type: integer, minimum: 1}}
        total_pendentes: {type: integer, minimum: 0}
    Types:
      type: object
      required: [linhas]
      additionalProperties: false
      properties:
        linhas:
          type: array
          items: {$ref: '#/components/schemas/EventType'}
    EventType:
      type: object
      required: [tipo, versao, descricao, status, criado_em, schema]
      additionalProperties: false
      properties:
        tipo: {type: string}
        versao: {type: string}
        descricao: {type: [string, 'null']}
        status: {enum: [ativo, deprecated]}
        criado_em: {$ref: '#/components/schemas/Time'}
        schema: {type: [object, boolean, 'null']}
        explanation:
          type: object
          description: What is stored of each field and why, as `trilha registry explain --json` prints it.
          required: [tipo, versao]
          properties:
            tipo: {type: string}
            versao: {type: string}
            fields: {type: array, items: {$ref: '#/components/schemas/ExplainedField'}}
            warnings: {type: array, items: {type: object, required: [pointer, reason], properties: {pointer: {type: string}, reason: {type: string}}}}
            error: {type: object, required: [code, text], properties: {code: {type: string}, text: {type: string}}}
    ExplainedField:
      type: object
      required: [pointer, kind, outcomes]
      properties:
        pointer: {type: string}
        kind: {enum: [payload, member, item, unlisted]}
        same_as: {type: string, description: The pointer of the field whose members and items it has}
        outcomes:
          type: array
          items:
            type: object
            required: [stored, reason, types]
            properties:
              stored: {type: string}
              reason: {type: string}
              types: {type: array, items: {type: string}}
              places: {type: integer, description: The decimal places of a rounded number}
              sealed_for: {type: string}
              salted_for: {type: string}
              subject_kind: {type: string}
              subject_form: {type: string}
              expires_after_s: {type: integer}
    Consumers:
      type: object
      required: [linhas]
      additionalProperties: false
      properties:
        linhas:
          type: array
          items: {$ref: '#/components/schemas/Consumer'}
    Consumer:
      type: object
      required: [colonia, grupo, tipo, state, holder, last_sequence, lag_events, lag_seconds, updated_at]
      additionalProperties: false
      properties:
        colonia: {type: string}
        grupo: {type: [string, 'null']}
        tipo: {type: string}
        state: {enum: [catching-up, retired, live, behind, stopped, cursor-lost, cursor-ahead, cursor-diverged, records-lost, unread, blocked, unknown, subscription, pausing, paused, held, retrying, standby]}
        holder: {type: [string, 'null']}
        last_sequence: {$ref: '#/components/schemas/Sequence'}
        lag_events: {type: [integer, 'null'], minimum: 0}
        lag_seconds: {type: [integer, 'null'], minimum: 0}
        feed: {enum: [log, kafka], description: where the consumer reads}
        topic: {type: [string, 'null'], description: null for the log}
        partition: {type: [integer, 'null'], minimum: 0, description: null for the log}
        problem: {type: [string, 'null'], description: 'why a Kafka partition is not read. Only partitions have this member and the next six'}
        lost_records: {type: integer, minimum: 0, description: deleted before they were read}
        expiring_records: {type: integer, minimum: 0, description: not handled and soon deleted by retention}
        waiting_records: {type: integer, minimum: 0, description: 'waiting for a version or a retry, counted up to 10000'}
        waiting_for: {type: [string, 'null'], description: the TYPE@VERSION that is not registered}
        checked_seconds: {type: [integer, 'null'], minimum: 0, description: since the brokers were asked}
        check_code: {type: [string, 'null'], description: why the brokers did not answer}
        resume_after: {$ref: '#/components/schemas/Sequence'}
        running_sequence: {$ref: '#/components/schemas/Sequence'}
        running_seconds: {type: integer, minimum: 0}
        concurrency: {type: integer, minimum: 2}
        in_flight: {type: integer, minimum: 0}
        window: {type: integer, minimum: 2}
        window_used: {type: integer, minimum: 0}
        oldest_unfinished: {$ref: '#/components/schemas/Sequence'}
        oldest_unfinished_seconds: {type: integer, minimum: 0}
        finished_ahead: {type: integer, minimum: 1}
        retry_sequence: {$ref: '#/components/schemas/Sequence'}
        retry_failures: {type: integer, minimum: 1}
        retry_seconds: {type: integer, minimum: 0}
        retry_error: {type: string, description: "The start of the last failure's text, masked like a dead letter's; absent if that would be sealed"}
        cause: {$ref: '#/components/schemas/Cause'}
        error_class: {type: string}
        error_location: {type: string}
        paused_at: {$ref: '#/components/schemas/Time'}
        paused_by: {type: string}
        pause_reason: {type: string}
        updated_at: {$ref: '#/components/schemas/Time'}
    AuditLogs:
      type: object
      required: [linhas, proximo]
      additionalProperties: false
      properties:
        linhas:
          type: array
          maxItems: 500
          items: {$ref: '#/components/schemas/AuditRow'}
        proximo: {$ref: '#/components/schemas/Next'}
    AuditRow:
      type: object
      required: [id, created_at, action, user, change_type, entity, entity_id, metadata]
      additionalProperties: false
      properties:
        id: {$ref: '#/components/schemas/Sequence'}
        created_at: {$ref: '#/components/schemas/Time'}
        action: {type: [string, 'null'], maxLength: 80}
        user: {type: string}
        change_type: {enum: [Created, Updated, Deleted, Accessed]}
        entity: {type: string}
        entity_id: {type: string}
        metadata: {type: object}
    AuditActions:
      type: object
      required: [linhas]
      additionalProperties: false
      properties:
        linhas:
          type: array
          maxItems: 500
          items: {type: object, required: [action], additionalProperties: false, properties: {action: {type: string}}}
    Findings:
      type: object
      additionalProperties: false
      required: [findings]
      properties:
        findings:
          type: array
          items: {$ref: '#/components/schemas/Finding'}
    Finding:
      type: object
      additionalProperties: false
      required: [level, subject, check, text, headline, next_at, fix, state, kind, code, cause, source, destination, tenant, colonia, instance, part, since, count, actions]
      properties:
        level: {enum: [ok, skipped, warning, problem]}
        subject: {type: string}
        check: {type: string}
        text: {type: string}
        headline: {type: string, description: The first sentence of the text}
        next_at: {type: [string, 'null'], description: The time of the next try}
        fix: {type: [string, 'null'], description: A shell command}
        message_id: {type: string, description: One of the messages that failed}
        cause_id: {type: string, description: 'Selects these failures, as `cause` of a bulk action. Of a colony''s dead letters it selects those of the most frequent cause; if it is `none`, also pass the finding''s `cause` as `error`'}
        message_type: {type: string, description: That no handler takes}
        dead: {type: integer, description: How many of the counted lanes have a dead letter at their head}
        error_class: {type: string}
        error_location: {type: string}
        state: {enum: [fine, broken, unknown]}
        kind: {type: [string, 'null'], description: A stable name; later releases add some}
        code: {type: [string, 'null']}
        cause: {type: [string, 'null'], description: As the other side gave it}
        source: {type: [string, 'null']}
        destination: {type: [string, 'null']}
        tenant: {type: [string, 'null']}
        colonia: {type: [string, 'null']}
        instance: {type: [string, 'null']}
        part: {type: [string, 'null']}
        since: {type: [string, 'null']}
        count: {type: [integer, 'null']}
        actions:
          description: Requests of this API that repair it
          type: array
          items:
            type: object
            additionalProperties: false
            required: [name, method, path]
            properties: {name: {type: string}, method: {type: string}, path: {type: string}}
    Overview:
      type: object
      additionalProperties: false
      required: [state, problems, warnings, unknown, passed, findings, instances, sources, log]
      properties:
        state: {enum: [fine, broken, unknown]}
        problems: {type: integer}
        warnings: {type: integer}
        unknown: {type: integer, description: Checks that could not run}
        passed: {type: integer}
        findings: {type: array, items: {$ref: '#/components/schemas/Finding'}}
        instances: {type: array, items: {$ref: '#/components/schemas/Instance'}}
        log: {oneOf: [{$ref: '#/components/schemas/LogGauges'}, {type: 'null'}]}
        sources:
          type: array
          items: {$ref: '#/components/schemas/SourceHealth'}
    SourceHealth:
      type: object
      additionalProperties: false
      required: [source, state, problems, warnings, unknown, passed]
      properties:
        source: {type: string}
        state: {enum: [fine, broken, unknown]}
        problems: {type: integer}
        warnings: {type: integer}
        unknown: {type: integer, description: Checks that could not run}
        passed: {type: integer}
        up: {type: boolean}
        error: {type: [string, 'null']}
        destinations:
          type: array
          items:
            type: object
            required: [destination, backlog, head_age_us, ready, leased, waiting, held, dead]
            properties:
              destination: {type: string}
              backlog: {type: integer}
              head_age_us: {type: integer}
              ready: {type: integer}
              leased: {type: integer}
              waiting: {type: integer}
              held: {type: integer}
              dead: {type: integer}
            additionalProperties: {type: integer}
    Instance:
      type: object
      additionalProperties: false
      required: [instance, host, pid, version, status, started_at, seen_at, file_changed, reloading, reloads, reload, parts]
      properties:
        instance: {type: string}
        host: {type: [string, 'null']}
        pid: {type: integer}
        version: {type: [string, 'null']}
        status: {enum: [running, silent]}
        started_at: {type: [string, 'null']}
        seen_at: {type: [string, 'null']}
        partial: {type: boolean, description: serve.only or serve.skip leaves out a part of its file}
        file_changed: {type: boolean, description: The configuration file differs from the one that runs}
        file_missing: {type: [string, 'null'], description: The setting whose file the instance can no longer read}
        reloading: {type: boolean}
        reloads: {type: integer}
        unstored: {$ref: '#/components/schemas/InstanceError', description: Why the answering instance cannot store its report}
        reload:
          description: The last one
          type: [object, 'null']
          additionalProperties: false
          required: [at, refused, code, cause]
          properties: {at: {type: string}, refused: {type: boolean}, code: {type: [string, 'null']}, cause: {type: [string, 'null']}}
        parts:
          type: array
          items:
            type: object
            additionalProperties: false
            required: [name, state, since, failures, last_error, cause, failing, settling]
            properties:
              name: {type: string}
              state: {type: string}
              since: {type: [string, 'null']}
              failures: {type: integer}
              last_error: {type: [string, 'null']}
              cause: {type: [string, 'null']}
              failing: {type: boolean, description: 'Its last run failed, and no later one has lasted yet'}
              settling: {type: boolean, description: It has just been started}
              retried: {$ref: '#/components/schemas/InstanceError', description: The last error after which it tried again}
              stalled_seconds: {type: integer, description: 'How long a purge or archive run has made no progress, once that is too long'}
    InstanceError:
      type: object
      additionalProperties: false
      required: [code, cause, at]
      properties: {code: {type: string}, cause: {type: [string, 'null']}, at: {type: [string, 'null']}}
    PartStart:
      type: object
      additionalProperties: false
      required: [part, reason]
      properties:
        part: {type: string, minLength: 1, maxLength: 255}
        reason: {type: string, minLength: 1, maxLength: 2000}
    InstanceRequested:
      type: object
      additionalProperties: false
      required: [requested]
      properties:
        requested: {type: boolean}
    ErrorCodes:
      type: object
      required: [linhas]
      additionalProperties: false
      properties:
        linhas:
          type: array
          items:
            type: object
            required: [code, status, rule]
            additionalProperties: false
            properties:
              code: {type: string, description: 'a code, a suffix with its underscore, or * for all others'}
              status: {type: integer, minimum: 400, maximum: 599}
              rule: {enum: [exact, suffix, otherwise]}
    Source: {type: string, pattern: '^[a-z][a-z0-9-]{0,62}$'}
    MaybeTime: {type: [string, 'null'], pattern: '^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9:.]+(Z|[+-][0-9]{2}:[0-9]{2})$'}
    OutboxSource:
      type: object
      required: [source, store, schema, destinations, timeout_ms, margin_ms, lease_ms, attempts, backoff_ms, quota, weight, messages_days, inbox_days, retry_days, restore_days, batch, run, scan_ms, destination_names]
      additionalProperties: false
      properties:
        source: {$ref: '#/components/schemas/Source'}
        store: {type: string}
        schema: {type: [string, 'null']}
        destinations: {type: array, items: {type: string}}
        timeout_ms: {type: integer, minimum: 0}
        margin_ms: {type: integer, minimum: 0}
        lease_ms: {type: integer, minimum: 0}
        retry_limit: {type: string, enum: [attempts, time], description: 'With time, a message is retried for a day, and attempts limits only its expired leases in a row'}
        attempts: {type: integer, minimum: 0}
        backoff_ms: {type: integer, minimum: 0}
        quota: {type: integer, minimum: 0}
        weight: {type: integer, minimum: 1}
        messages_days: {type: integer, minimum: 0}
        receipts_days: {type: integer, minimum: 0}
        aggregates_days: {type: integer, minimum: 0}
        inbox_marks_days: {type: integer, minimum: 0}
        inbox_days: {type: integer, minimum: 0}
        retry_days: {type: integer, minimum: 0}
        restore_days: {type: integer, minimum: 0}
        batch: {type: integer, minimum: 0}
        run: {type: integer, minimum: 1}
        scan_ms: {type: integer, minimum: 0}
        destination_names: {type: array, items: {type: string}, description: the same as destinations; an array in the CLI too}
    OutboxSources:
      type: object
      required: [linhas]
      additionalProperties: false
      properties:
        linhas: {type: array, maxItems: 64, items: {$ref: '#/components/schemas/OutboxSource'}}
    OutboxStanding:
      type: object
      required: [destination, ready, waiting, held, held_because, leased, dead, head_at, at_quota]
      additionalProperties: false
      properties:
        destination: {type: string}
        ready: {type: integer, minimum: 0}
        waiting: {type: integer, minimum: 0}
        held: {type: integer, minimum: 0, description: lanes that wait without using attempts}
        held_because: {type: [string, 'null'], description: 'the codes of the holds, separated by ", "'}
        leased: {type: integer, minimum: 0}
        dead: {type: integer, minimum: 0}
        head_at: {$ref: '#/components/schemas/MaybeTime'}
        at_quota:
          type: array
          description: tenants that are at their quota and have more lanes due
          maxItems: 100
          items:
            type: object
            required: [tenant_id, leased, quota]
            additionalProperties: false
            properties:
              tenant_id: {type: string}
              leased: {type: integer, minimum: 1}
              quota: {type: integer, minimum: 1}
    OutboxCheck:
      type: object
      required: [check, ok, text, source]
      additionalProperties: false
      properties:
        check: {enum: [delivery windows, retention windows, reachable, version, grants, destinations]}
        ok: {type: boolean}
        text: {type: [string, 'null'], description: the problem and its fix; for a database error only its code}
        source: {$ref: '#/components/schemas/Source'}
    OutboxChecks:
      type: object
      required: [linhas]
      additionalProperties: false
      properties:
        linhas: {type: array, maxItems: 6, items: {$ref: '#/components/schemas/OutboxCheck'}}
    OutboxStatus:
      type: object
      required: [linhas]
      additionalProperties: false
      properties:
        linhas: {type: array, maxItems: 63, items: {$ref: '#/components/schemas/OutboxStanding'}}
    OutboxLane:
      description: One aggregate's unfinished messages for one destination, described by the first of them.
      type: object
      required: [destination, tenant_id, aggregate_type, aggregate_key, status, head_sequence, attempts, behind, message_id, message_type, due_at, owner, error_code, error_text, head_at, failed_at, held, place]
      additionalProperties: false
      properties:
        destination: {type: string, description: The lane's destination.}
        tenant_id: {type: string, description: The aggregate's tenant.}
        aggregate_type: {type: string, description: The kind of thing that the messages are about.}
        aggregate_key: {type: string, description: The key of that thing.}
        status: {enum: [Pending, Dispatching, Failed, DeadLettered], description: The first message's status.}
        head_sequence: {$ref: '#/components/schemas/Sequence', description: The first message's position among those of its aggregate.}
        attempts: {type: integer, minimum: 0, description: 'Its failed attempts, including those whose lease ran out.'}
        behind: {type: integer, minimum: 0, description: 'The messages that wait behind the first, counted up to 1,000.'}
        message_id: {type: [string, 'null'], description: The first message's UUID.}
        message_type: {type: [string, 'null'], description: The first message's type.}
        due_at: {$ref: '#/components/schemas/MaybeTime', description: 'The time of its next attempt, or the end of its lease; null if it is never sent without an operator.'}
        owner: {type: [string, 'null'], description: 'The worker that has the lease, if any.'}
        error_code: {type: [string, 'null'], description: The code of its last failure.}
        error_text: {type: [string, 'null'], description: The part of that failure's text that cannot quote the payload. Revealing the message's errors returns all of it.}
        head_at: {$ref: '#/components/schemas/MaybeTime', description: When the first message was enqueued.}
        failed_at: {$ref: '#/components/schemas/MaybeTime', description: When it failed last; null if it has not failed.}
        held: {type: [string, 'null'], pattern: '^[A-Z][A-Z0-9_]+$', description: "Why nobody sends it although it is due, such as 'BREAKER_OPEN'; null if it is not held."}
        place: {$ref: '#/components/schemas/Sequence', description: 'A pagination cursor. Pass it as `apos`, or in Node as `after`, to get the lanes after this one.'}
        cause: {$ref: '#/components/schemas/Cause', description: 'If a handler threw: the id that selects the failures with this class and location.'}
        error_class: {type: string, description: The class of the error that the handler threw.}
        error_location: {type: string, description: Where in the code it was thrown.}
        wait_reason: {type: string, description: "Why it waits, such as 'no_handler' or 'lanes_failing'; absent while it only takes its turn."}
    OutboxLanes:
      type: object
      required: [linhas, proximo]
      additionalProperties: false
      properties:
        linhas: {type: array, maxItems: 1000, items: {$ref: '#/components/schemas/OutboxLane'}}
        proximo: {$ref: '#/components/schemas/Next'}
    OutboxMany:
      type: object
      required: [linhas, count, passed, dry_run, selected, done, failed, untried, first_failed]
      additionalProperties: false
      properties:
        linhas: {type: array, maxItems: 1000, items: {$ref: '#/components/schemas/OutboxLane'}}
        count: {type: integer, minimum: 0}
        passed: {type: integer, minimum: 0, description: somebody else changed these meanwhile}
        dry_run: {type: boolean}
        selected: {type: integer, minimum: 0}
        done: {type: integer, minimum: 0, description: the same as count}
        failed: {type: integer, minimum: 0}
        untried: {type: integer, minimum: 0}
        first_failed: {type: [string, 'null']}
        unreconciled: {type: integer, minimum: 0, description: 'of the dry run of a discard: heads that need a reconciliation or an override'}
        old: {type: integer, minimum: 1, description: 'of a retry: heads older than the retry window, which are selected only with allow_old'}
        next: {type: string, description: 'pass it as after; absent on the last page'}
    OutboxRetryMany:
      description: With cause, code, before or wait_reason
      anyOf: [{required: [cause]}, {required: [code]}, {required: [before]}, {required: [wait_reason]}]
      type: object
      required: [destination, reason]
      additionalProperties: false
      properties:
        destination: {$ref: '#/components/schemas/Source'}
        reason: {type: string, minLength: 1, maxLength: 2000}
        tenant: {type: string, minLength: 1, maxLength: 255}
        code: {type: string, minLength: 1, maxLength: 255}
        wait_reason: {$ref: '#/components/schemas/WaitReason', description: 'takes the heads that wait for this reason, dead or not. Unless it is lanes_dead, before then means their creation'}
        message_type: {type: string, minLength: 1, maxLength: 300}
        before: {$ref: '#/components/schemas/Moment'}
        limit: {type: integer, minimum: 1}
        dry_run: {type: boolean, default: true}
        allow_old: {type: boolean, description: "also messages older than the retry window, whose effects the receiver may repeat"}
        cause: {$ref: '#/components/schemas/Cause'}
        after: {type: string, pattern: '^[0-9]{1,18}$', description: 'to take a large selection once: 0, then next of the previous response'}
    OutboxDiscardMany:
      description: With cause, code, before or wait_reason
      anyOf: [{required: [cause]}, {required: [code]}, {required: [before]}, {required: [wait_reason]}]
      type: object
      required: [destination, reason]
      additionalProperties: false
      properties:
        destination: {$ref: '#/components/schemas/Source'}
        reason: {type: string, minLength: 1, maxLength: 2000}
        tenant: {type: string, minLength: 1, maxLength: 255}
        code: {type: string, minLength: 1, maxLength: 255}
        wait_reason: {$ref: '#/components/schemas/WaitReason', description: 'takes the heads that wait for this reason, dead or not. Unless it is lanes_dead, before then means their creation'}
        message_type: {type: string, minLength: 1, maxLength: 300}
        before: {$ref: '#/components/schemas/Moment'}
        limit: {type: integer, minimum: 1}
        dry_run: {type: boolean, default: true}
        reconciliation: {type: string, minLength: 1, maxLength: 2000}
        override: {type: boolean, default: false}
        cause: {$ref: '#/components/schemas/Cause'}
        after: {type: string, pattern: '^[0-9]{1,18}$', description: 'to take a large selection once: 0, then next of the previous response'}
    InboxEntry:
      type: object
      required: [tenant_id, consumer, message_id, payload_sha256, accepted_at, result_bytes, duplicates, conflicts, place]
      additionalProperties: false
      properties:
        tenant_id: {type: string}
        consumer: {type: string}
        message_id: {$ref: '#/components/schemas/Id'}
        payload_sha256: {type: string, pattern: '^[0-9a-f]{64}$'}
        accepted_at: {$ref: '#/components/schemas/Time'}
        result_bytes: {type: [integer, 'null'], minimum: 0}
        duplicates: {type: integer, minimum: 0}
        conflicts: {type: integer, minimum: 0}
        place: {$ref: '#/components/schemas/Place'}
    Inbox:
      type: object
      required: [linhas, proximo]
      additionalProperties: false
      properties:
        linhas: {type: array, maxItems: 1000, items: {$ref: '#/components/schemas/InboxEntry'}}
        proximo: {oneOf: [{$ref: '#/components/schemas/Place'}, {type: 'null'}]}
    InboxConflict:
      type: object
      required: [tenant_id, consumer, message_id, accepted_sha256, accepted_at, received_sha256, received_at, place]
      additionalProperties: false
      properties:
        tenant_id: {type: string}
        consumer: {type: string}
        message_id: {$ref: '#/components/schemas/Id'}
        accepted_sha256: {type: [string, 'null'], pattern: '^[0-9a-f]{64}$'}
        accepted_at: {$ref: '#/components/schemas/MaybeTime'}
        received_sha256: {type: string, pattern: '^[0-9a-f]{64}$'}
        received_at: {$ref: '#/components/schemas/Time'}
        place: {$ref: '#/components/schemas/Place'}
    InboxConflicts:
      type: object
      required: [linhas, proximo]
      additionalProperties: false
      properties:
        linhas: {type: array, maxItems: 1000, items: {$ref: '#/components/schemas/InboxConflict'}}
        proximo: {oneOf: [{$ref: '#/components/schemas/Place'}, {type: 'null'}]}
    OutboxBreaker:
      type: object
      required: [destination, state, failures, failing_since, opened_at, probe_at, retry_at, error_code, error_text]
      additionalProperties: false
      properties:
        destination: {type: string}
        state: {enum: [open, closed]}
        only_tenant: {type: [string, 'null'], description: set if it is open only because this one of several tenants fails while the others send nothing}
        failures: {type: integer, minimum: 0, description: since the destination last accepted a message}
        failing_since: {$ref: '#/components/schemas/MaybeTime'}
        opened_at: {$ref: '#/components/schemas/MaybeTime'}
        probe_at: {$ref: '#/components/schemas/MaybeTime'}
        retry_at: {$ref: '#/components/schemas/MaybeTime'}
        error_code: {type: [string, 'null']}
        error_text: {type: [string, 'null']}
    OutboxBreakers:
      type: object
      required: [linhas]
      additionalProperties: false
      properties:
        linhas: {type: array, maxItems: 63, items: {$ref: '#/components/schemas/OutboxBreaker'}}
        tenants: {type: array, maxItems: 1000, description: Paused and failing tenants, items: {$ref: '#/components/schemas/OutboxTenantState'}}
        last_answered:
          description: For each open breaker, the message whose attempts reveal the destination's last answer
          type: array
          maxItems: 63
          items:
            type: object
            required: [destination, message_id]
            additionalProperties: false
            properties:
              destination: {type: string}
              message_id: {type: string, format: uuid}
    OutboxProbe:
      type: object
      required: [destination]
      additionalProperties: false
      properties:
        destination: {type: string, minLength: 1, maxLength: 255}
        reason: {type: string, minLength: 1, maxLength: 2000, description: For the audit trail}
    OutboxProbed:
      type: object
      required: [destination, asked]
      additionalProperties: false
      properties:
        destination: {type: string}
        asked: {type: boolean, description: false when no send has failed since the last accepted message}
    OutboxWorker:
      type: object
      required: [worker, status, destinations, started_at, seen_at, expected_by, drain_at, drain_user, drain_reason, threads, leases]
      additionalProperties: false
      properties:
        worker: {type: string}
        status: {enum: [running, draining, silent]}
        destinations: {type: string}
        started_at: {$ref: '#/components/schemas/Time'}
        seen_at: {$ref: '#/components/schemas/Time'}
        expected_by: {$ref: '#/components/schemas/Time'}
        drain_at: {$ref: '#/components/schemas/MaybeTime'}
        drain_user: {type: [string, 'null']}
        drain_reason: {type: [string, 'null']}
        threads: {type: integer, minimum: 0}
        leases: {type: integer, minimum: 0}
    OutboxHandler:
      type: object
      required: [name, type_pattern, place, retired, destination, workers]
      additionalProperties: false
      properties:
        name: {type: string}
        type_pattern: {type: string}
        place: {type: [string, 'null'], description: 'Its class or method, or a transport and a digest of its receiver'}
        retired: {type: boolean, description: It only handles what waits}
        destination: {type: string, description: 'Where it gets new messages; another name before a move has begun, or after a rollback'}
        workers: {type: string, description: 'The running workers that declare it, separated by a comma and a space'}
    OutboxLimits:
      type: object
      description: The settings that a destination's handlers have of their own. 0 keeps the outbox's
      required: [destination, workers, timeout_ms, max_attempts, retry_for_ms, initial_backoff_ms, max_backoff_ms, concurrency, rate_max, rate_period_ms, rate_per_tenant, waiting_for_rate]
      additionalProperties: false
      properties:
        destination: {type: string}
        workers: {type: string, description: 'The running workers that have these values, separated by a comma and a space'}
        timeout_ms: {type: integer, minimum: 0, description: The longest of its handlers}
        max_attempts: {type: integer, minimum: 0}
        retry_for_ms: {type: integer, minimum: 0}
        initial_backoff_ms: {type: integer, minimum: 0}
        max_backoff_ms: {type: integer, minimum: 0}
        concurrency: {type: integer, minimum: 0}
        rate_max: {type: integer, minimum: 0}
        rate_period_ms: {type: integer, minimum: 0}
        rate_per_tenant: {type: boolean}
        waiting_for_rate: {type: boolean, description: 'A message is due, and waits for the rate limit'}
    OutboxWorkers:
      type: object
      required: [linhas, handlers, limits]
      additionalProperties: false
      properties:
        linhas: {type: array, items: {$ref: '#/components/schemas/OutboxWorker'}}
        handlers: {type: array, items: {$ref: '#/components/schemas/OutboxHandler'}}
        limits: {type: array, items: {$ref: '#/components/schemas/OutboxLimits'}}
    OutboxReason:
      type: object
      required: [reason]
      additionalProperties: false
      properties:
        reason: {type: string, minLength: 1, maxLength: 2000}
    OutboxDrained:
      type: object
      required: [worker, done]
      additionalProperties: false
      properties:
        worker: {type: string}
        done: {const: asked to drain}
    MessageStatus: {enum: [Pending, Dispatching, Failed, DeadLettered, Dispatched, Discarded]}
    ReceiptFact: {enum: [Received, Applied, Refused, Unknown, Conflict]}
    PayloadDiff:
      description: Where two revisions differ, as JSON Pointers and without values. A long list ends with an entry that has only `more`.
      type: array
      items:
        type: object
        additionalProperties: false
        properties:
          op: {enum: [add, remove, replace], description: How the value changed.}
          path: {type: string, description: The value's JSON Pointer.}
          more: {type: integer, minimum: 1, description: The number of changes that are not listed.}
    OutboxDelivery:
      type: object
      required: [destination, status, held, next_attempt_at, lease_until, dispatched_at, received_at, applied_at, said, said_at, attempts, dispatched_revision]
      additionalProperties: false
      properties:
        destination: {type: string, description: The destination that this state belongs to.}
        status: {$ref: '#/components/schemas/MessageStatus', description: The message's status at this destination.}
        held: {type: [string, 'null'], pattern: '^[A-Z][A-Z0-9_]+$', description: "Why nobody sends the message although it is due, such as 'BREAKER_OPEN'; null if it is not held."}
        next_attempt_at: {$ref: '#/components/schemas/MaybeTime', description: 'When it is tried again, if it waits for that.'}
        lease_until: {$ref: '#/components/schemas/MaybeTime', description: 'When its lease ends, if a worker has one.'}
        dispatched_at: {$ref: '#/components/schemas/MaybeTime', description: 'When the destination acknowledged it; null if it has not, or if the time is unknown.'}
        received_at: {$ref: '#/components/schemas/MaybeTime', description: 'When the destination received it, according to a receipt.'}
        applied_at: {$ref: '#/components/schemas/MaybeTime', description: 'When the destination applied it, according to a receipt.'}
        said: {type: [string, 'null'], description: "The fact of the last receipt, such as 'Applied'."}
        said_at: {$ref: '#/components/schemas/MaybeTime', description: When that receipt was recorded.}
        attempts: {type: integer, minimum: 0, description: Its attempts at this destination.}
        dispatched_revision: {type: integer, minimum: 0, description: 'The revision that the destination acknowledged; 0: none.'}
    OutboxMessage:
      type: object
      required: [tenant_id, company_id, aggregate_type, aggregate_key, message_type, version, origin, correlation_id, causation_id, traceparent, occurred_at, created_at, payload_sha256, aggregate_sequence, payload_bytes, revision, deliveries]
      additionalProperties: false
      properties:
        tenant_id: {type: string, description: The message's tenant.}
        company_id: {type: [string, 'null'], description: A subdivision of the tenant.}
        aggregate_type: {type: string, description: The kind of thing that the message is about.}
        aggregate_key: {type: string, description: The key of that thing.}
        message_type: {type: string, description: The message's type.}
        version: {type: string, description: The semantic version of its payload.}
        origin: {type: string, description: The producer's name.}
        correlation_id: {$ref: '#/components/schemas/Id', description: The UUID that links the messages of one flow.}
        causation_id: {type: [string, 'null'], description: The id of the message or event whose handler enqueued this one.}
        traceparent: {type: [string, 'null'], description: The W3C Trace Context of the enqueue.}
        occurred_at: {$ref: '#/components/schemas/Time', description: 'When it happened, according to the producer.'}
        created_at: {$ref: '#/components/schemas/Time', description: When the outbox stored it.}
        payload_sha256: {type: string, pattern: '^[0-9a-f]{64}$', description: 'The hash of the current revision, in hexadecimal.'}
        aggregate_sequence: {$ref: '#/components/schemas/Sequence', description: The message's position among those of its aggregate.}
        payload_bytes: {type: integer, minimum: 0, description: The size of the current revision.}
        revision: {type: integer, minimum: 1, description: The payload's current revision; 1 until somebody corrects it.}
        deliveries: {type: array, minItems: 1, maxItems: 63, items: {$ref: '#/components/schemas/OutboxDelivery'}, description: The message's state at each of its destinations.}
    OutboxRevision:
      type: object
      required: [revision, payload_bytes, at, user, reason, payload_sha256, accepted, diff]
      additionalProperties: false
      properties:
        revision: {type: integer, minimum: 1, description: '1 is the enqueued payload, and each correction adds one.'}
        payload_bytes: {type: integer, minimum: 0, description: The payload's size; 0 once the message is purged.}
        at: {$ref: '#/components/schemas/Time', description: When this revision was stored.}
        user: {type: [string, 'null'], description: Who corrected the message; null for revision 1.}
        reason: {type: [string, 'null'], description: Why; null for revision 1.}
        payload_sha256: {type: [string, 'null'], pattern: '^[0-9a-f]{64}$', description: "The payload's hash, in hexadecimal; null once the message is purged."}
        accepted: {type: [string, 'null'], description: 'The names of the destinations that had acknowledged an earlier revision, if any.'}
        diff: {oneOf: [{$ref: '#/components/schemas/PayloadDiff'}, {type: 'null'}], description: What the correction changed; null for revision 1.}
    OutboxRevisions:
      type: object
      required: [linhas]
      additionalProperties: false
      properties:
        linhas: {type: array, items: {$ref: '#/components/schemas/OutboxRevision'}}
    OutboxKnown:
      type: object
      required: [destination, revision, fact, operation_id, stated_at, recorded_at, source, user, note]
      additionalProperties: false
      properties:
        destination: {type: string, description: The destination that reported.}
        revision: {type: integer, minimum: 1, description: The revision that it speaks of.}
        fact: {$ref: '#/components/schemas/ReceiptFact', description: "What the destination says. 'Unknown': it does not know the message. 'Conflict': it has other content under this id."}
        operation_id: {type: [string, 'null'], description: The destination's own name for what it did.}
        stated_at: {$ref: '#/components/schemas/Time', description: 'Since when the fact holds, according to the destination.'}
        recorded_at: {$ref: '#/components/schemas/Time', description: When the outbox stored the receipt.}
        source: {enum: [operator, query, callback, correction], description: How it became known.}
        user: {type: string, description: Who recorded it.}
        note: {type: [string, 'null'], description: A remark for other operators.}
    OutboxReceipts:
      type: object
      required: [linhas]
      additionalProperties: false
      properties:
        linhas: {type: array, items: {$ref: '#/components/schemas/OutboxKnown'}}
    OutboxReceipt:
      type: object
      required: [destination, fact]
      additionalProperties: false
      properties:
        destination: {$ref: '#/components/schemas/Source'}
        fact: {$ref: '#/components/schemas/ReceiptFact'}
        revision: {type: integer, minimum: 1}
        operation_id: {type: string, minLength: 1, maxLength: 255}
        stated_at: {$ref: '#/components/schemas/Time'}
        note: {type: string, minLength: 1, maxLength: 2000}
    OutboxRecorded:
      type: object
      required: [recorded]
      additionalProperties: false
      properties:
        recorded: {type: boolean}
    OutboxCallback:
      type: object
      required: [message_id, fact]
      additionalProperties: false
      properties:
        message_id: {$ref: '#/components/schemas/Id'}
        fact: {enum: [Received, Applied]}
        revision: {type: integer, minimum: 1}
        operation_id: {type: string, minLength: 1, maxLength: 255}
        stated_at: {$ref: '#/components/schemas/Time'}
        note: {type: string, minLength: 1, maxLength: 2000}
    OutboxReveal:
      type: object
      required: [reason]
      additionalProperties: false
      properties:
        reason: {type: string, minLength: 1, maxLength: 2000}
        revision: {type: integer, minimum: 1}
    OutboxRevealed:
      type: object
      required: [revision, payload]
      additionalProperties: false
      properties:
        revision: {type: integer, minimum: 1}
        payload: {type: string}
    OutboxRetry:
      type: object
      required: [destination, reason]
      additionalProperties: false
      properties:
        destination: {$ref: '#/components/schemas/Source'}
        reason: {type: string, minLength: 1, maxLength: 2000}
        allow_old: {type: boolean, description: "also messages older than the retry window, whose effects the receiver may repeat"}
        dry_run: {type: boolean, default: false}
    OutboxDiscard:
      type: object
      required: [destination, reason]
      additionalProperties: false
      properties:
        destination: {$ref: '#/components/schemas/Source'}
        reason: {type: string, minLength: 1, maxLength: 2000}
        reconciliation: {type: string, minLength: 1, maxLength: 2000}
        override: {type: boolean, default: false}
        dry_run: {type: boolean, default: false}
    OutboxPreview:
      description: The dry run of one retry or discard
      type: object
      required: [message_id, destination, status, would, dry_run]
      additionalProperties: false
      properties:
        message_id: {type: string}
        destination: {type: string}
        status: {type: [string, 'null'], description: null if the message does not go to this destination}
        would: {type: boolean, description: whether the message's state and age allow the change}
        dry_run: {const: true}
        old: {const: 1, description: 'of a retry: it is older than the retry window, and needs allow_old'}
        unreconciled: {enum: [0, 1], description: 'of a discard: 1 if it needs a reconciliation or an override'}
    OutboxDone:
      type: object
      required: [message_id, destination, done, dry_run]
      additionalProperties: false
      properties:
        message_id: {type: string}
        destination: {type: string}
        done: {enum: [retried, discarded]}
        dry_run: {const: false}
    OutboxCorrect:
      type: object
      required: [payload, reason]
      additionalProperties: false
      properties:
        payload: {type: string, minLength: 2, maxLength: 1048576, description: 'the whole new content, JSON text of an object; stored and sent as it is'}
        reason: {type: string, minLength: 1, maxLength: 2000}
        revision: {type: integer, minimum: 1}
        dry_run: {type: boolean, default: false}
    OutboxCorrected:
      type: object
      required: [revision, revived, dry_run, accepted, diff]
      additionalProperties: false
      properties:
        revision: {type: integer, minimum: 2, description: The new revision.}
        revived: {type: integer, minimum: 0, description: The number of lanes that are due again.}
        dry_run: {type: boolean, description: True if nothing was changed.}
        accepted: {type: [string, 'null'], description: 'The names of the destinations that have an earlier revision, if any.'}
        diff: {$ref: '#/components/schemas/PayloadDiff', description: What differs from the previous revision.}
    Refusal:
      type: object
      required: [type, title, status]
      additionalProperties: false
      properties:
        type: {const: about:blank}
        title: {type: string}
        status: {enum: [401, 403, 404, 429]}
    Problem:
      type: object
      required: [type, title, status, code]
      additionalProperties: false
      properties:
        type: {const: about:blank}
        title: {type: string}
        status: {type: integer, minimum: 400, maximum: 599}
        code: {type: string, pattern: '^[A-Z][A-Z0-9_]+$'}
        detail: {type: string}
        localized_detail: {type: string, description: 'detail in the language of Accept-Language, where that differs'}
        result: {$ref: '#/components/schemas/SubjectResult'}
        resent: {$ref: '#/components/schemas/OutboxResent', description: what a resend had done before it failed}
        tally:
          type: object
          description: A bulk operation that failed partway. Completed changes stay and are audited; repeat the request for the rest
          required: [selected, done, passed, failed, untried, first_failed, count, dry_run]
          additionalProperties: false
          properties:
            selected: {type: integer, minimum: 0}
            done: {type: integer, minimum: 0}
            passed: {type: integer, minimum: 0, description: somebody else changed these meanwhile}
            failed: {type: integer, minimum: 1}
            untried: {type: integer, minimum: 0}
            first_failed: {$ref: '#/components/schemas/Id'}
            count: {type: integer, minimum: 0, description: the same as done}
            dry_run: {type: boolean}
    Me:
      type: object
      required: [subject, role, all_tenants, tenants, lists_sources, capabilities, sources, version]
      additionalProperties: false
      properties:
        subject: {type: string}
        role: {enum: [operator, viewer], description: 'a viewer may only read'}
        all_tenants: {type: boolean}
        tenants: {type: array, items: {type: string}}
        lists_sources: {type: boolean}
        capabilities:
          description: '`log`: the routes of the event log answer. `service`: the host is Trilha''s own program, with plots and sessions.'
          type: array
          items: {type: string}
        sources: {type: array, items: {$ref: '#/components/schemas/Source'}}
        version: {type: string}
    GaugeSeries:
      type: object
      required: [name, of, values]
      additionalProperties: false
      properties:
        name: {type: string}
        of: {type: [string, 'null'], description: 'the destination or colony; null for the whole'}
        values: {type: array, items: {type: [integer, 'null']}, description: 'one for each of times; null where the sample lacks it'}
    LogGauges:
      type: object
      required: [up, error, audit_error, started, requests, server_errors, times, series]
      additionalProperties: false
      properties:
        up: {type: boolean}
        error: {type: [string, 'null'], description: 'the code of the last failure to read the store'}
        audit_error: {type: [string, 'null']}
        started: {$ref: '#/components/schemas/Time'}
        requests: {type: integer, minimum: 0}
        server_errors: {type: integer, minimum: 0, description: 'answers with a status of 500 or more'}
        times: {type: array, items: {$ref: '#/components/schemas/Time'}, description: 'oldest first, at least five seconds apart'}
        series: {type: array, items: {$ref: '#/components/schemas/GaugeSeries'}}
    OutboxGauges:
      type: object
      required: [up, error, times, series]
      additionalProperties: false
      properties:
        up: {type: boolean}
        error: {type: [string, 'null'], description: 'the code of the last failure to read the source'}
        times: {type: array, items: {$ref: '#/components/schemas/Time'}, description: 'oldest first, at least five seconds apart'}
        series: {type: array, items: {$ref: '#/components/schemas/GaugeSeries'}}
    EventSearch:
      type: object
      required: [linhas, proximo, last_sequence]
      additionalProperties: false
      properties:
        linhas: {type: array, items: {$ref: '#/components/schemas/Event'}}
        proximo: {$ref: '#/components/schemas/Next'}
        last_sequence: {$ref: '#/components/schemas/Sequence', description: 'the end of the log when the search began'}
    SubjectReportRequest:
      type: object
      required: [subject]
      additionalProperties: false
      properties:
        subject: {type: string, minLength: 1, maxLength: 2000, description: The value at the rule's titular}
        tenant: {type: string, minLength: 1, maxLength: 255, description: "Default: the token's only tenant, or else events without a tenant"}
        kind: {type: string, pattern: '^[a-z0-9._-]{1,40}$', description: The categoria of the subject's rules}
        exact: {type: boolean, default: false, description: The same id in another tenant or of another kind is another person}
        reason: {type: string, minLength: 1, maxLength: 1000}
    SubjectExportRequest:
      type: object
      required: [subject, reason]
      additionalProperties: false
      properties:
        subject: {type: string, minLength: 1, maxLength: 2000, description: The value at the rule's titular}
        tenant: {type: string, minLength: 1, maxLength: 255, description: "Default: the token's only tenant, or else events without a tenant"}
        kind: {type: string, pattern: '^[a-z0-9._-]{1,40}$', description: The categoria of the subject's rules}
        exact: {type: boolean, default: false, description: The same id in another tenant or of another kind is another person}
        reason: {type: string, minLength: 1, maxLength: 1000}
    SubjectEraseRequest:
      type: object
      required: [subject, reason]
      additionalProperties: false
      properties:
        subject: {type: string, minLength: 1, maxLength: 2000, description: The value at the rule's titular}
        tenant: {type: string, minLength: 1, maxLength: 255, description: "Default: the token's only tenant, or else events without a tenant"}
        kind: {type: string, pattern: '^[a-z0-9._-]{1,40}$', description: The categoria of the subject's rules}
        exact: {type: boolean, default: false, description: The same id in another tenant or of another kind is another person}
        reason: {type: string, minLength: 1, maxLength: 1000}
        dry_run: {type: boolean, default: true}
        mentions: {type: boolean, default: false, description: Also empty the payloads of the messages in the state mentioned}
    SubjectResult:
      type: object
      required: [complete, records]
      additionalProperties: false
      properties:
        titular_id: {type: string, description: Of an erasure}
        already_erased: {type: boolean}
        dry_run: {type: boolean}
        complete: {type: boolean, description: False only in the answer 503}
        records: {type: array, items: {$ref: '#/components/schemas/SubjectRecord'}}
    SubjectRecord:
      type: object
      description: One thing that is held about a person; of an erasure, a count of such things. Its kind decides which members it has
      required: [kind, state]
      additionalProperties: false
      properties:
        kind: {enum: [event, dead_letter, message, revision, attempt, receipt, inbox, copy, log, outbox, origin, set_aside, tenants, tenant, file, categoria]}
        state: {enum: [readable, sealed, expired, erased, unreadable, tombstone, mentioned, not_covered, unreached]}
        fields: {type: array, items: {type: string}, description: The pointers of the person's values}
        event: {type: object}
        revision: {type: integer, minimum: 1}
        destinations: {type: object, additionalProperties: {type: string}}
        payload: {description: Of a message that is only about this person}
        values: {type: object, description: The person's values in a message about several people}
        count: {type: integer, minimum: 1}
        source: {type: string}
        tipo: {type: string}
        message_id: {type: string}
        enqueued_at: {type: string}
        destination: {type: string}
        consumer: {type: string}
        text: {type: string}
        result: {type: string}
        tenant_id: {type: string}
        code: {type: string}
        detail: {type: string}
        dead_letters:
          type: array
          items:
            type: object
            required: [state, id, colonia, status]
            additionalProperties: false
            properties:
              state: {enum: [readable, sealed, erased]}
              id: {type: string}
              colonia: {type: string}
              status: {type: string}
              mensagem_erro: {type: string}
              pilha_erro: {type: string}
    PayloadSearchRequest:
      type: object
      required: [where]
      additionalProperties: false
      properties:
        where:
          type: array
          minItems: 1
          maxItems: 16
          items: {type: string, examples: ['endereco.cidade=Recife']}
          description: 'conditions FIELD=VALUE that must all hold; 42 matches the number and the string, "42" only the string'
        tipo: {type: string, minLength: 1}
        origem: {type: string, minLength: 1}
        correlacao_id: {$ref: '#/components/schemas/AnyId'}
        tenant: {type: string, minLength: 1}
        aggregate_type: {type: string, minLength: 1}
        aggregate_key: {type: string, minLength: 1}
        timestamp_inicio: {$ref: '#/components/schemas/Moment'}
        timestamp_fim: {$ref: '#/components/schemas/Moment'}
        apos: {$ref: '#/components/schemas/Sequence', description: 'proximo of the previous page'}
        limite: {type: integer, minimum: 1, default: 100, description: 'values above 500 count as 500'}
        oldest_first: {type: boolean, default: false}
        timeout_ms: {type: integer, minimum: 1, default: 10000, description: 'values above 30000 count as 30000'}
        reason: {type: string, minLength: 1, description: 'goes to the audit trail when a field is hashed'}
    PayloadSearch:
      type: object
      required: [linhas, proximo, index, hashed, timed_out, notice]
      additionalProperties: false
      properties:
        linhas: {type: array, maxItems: 500, items: {$ref: '#/components/schemas/Event'}}
        proximo: {$ref: '#/components/schemas/Next'}
        index: {enum: [unsupported, missing, unfinished, ready], description: 'the payload index, which `trilha log index` builds on PostgreSQL'}
        hashed: {type: boolean, description: 'a field was searched by its tokens'}
        timed_out: {type: boolean}
        notice: {type: [string, 'null'], description: 'after a timeout, its cause and what to do'}
    Handler:
      type: object
      required: [handler, colonia, grupo, tipo, guarantee, because, holder, running, declared_at]
      additionalProperties: false
      properties:
        handler: {enum: [consumer, subscription]}
        colonia: {type: string}
        grupo: {type: [string, 'null']}
        tipo: {type: string}
        guarantee: {type: string}
        because: {type: [string, 'null']}
        holder: {type: [string, 'null']}
        running: {type: boolean}
        declared_at: {$ref: '#/components/schemas/MaybeTime'}
    Handlers:
      type: object
      required: [linhas]
      additionalProperties: false
      properties:
        linhas: {type: array, items: {$ref: '#/components/schemas/Handler'}}
    Cause:
      description: The id of an exception's class (error_class) and the application's frame that threw it (error_location); none for failures without a class
      type: string
      pattern: '^([0-9a-f]{12}|none)$'
    DeadLetterCause:
      type: object
      required: [id, cause, error_class]
      additionalProperties: false
      properties:
        id: {$ref: '#/components/schemas/Sequence'}
        cause: {$ref: '#/components/schemas/Cause'}
        error_class: {type: string}
        error_location: {type: string}
    DeadLetterGroup:
      type: object
      required: [colonia, error, count, failed_permanent, first_at, last_at, newest_id]
      additionalProperties: false
      properties:
        colonia: {type: string}
        error: {type: string, description: 'the first 200 characters of mensagem_erro. With by=cause, # replaces the numbers and ids if the texts differ in those'}
        count: {type: integer, minimum: 0}
        failed_permanent: {type: integer, minimum: 0}
        first_at: {$ref: '#/components/schemas/Time'}
        last_at: {$ref: '#/components/schemas/Time'}
        newest_id: {$ref: '#/components/schemas/Sequence'}
        cause: {$ref: '#/components/schemas/Cause'}
        error_class: {type: string}
        error_location: {type: string}
    DeadLetterGroups:
      type: object
      required: [linhas]
      additionalProperties: false
      properties:
        linhas: {type: array, items: {$ref: '#/components/schemas/DeadLetterGroup'}}
    DeadLettersDismiss:
      type: object
      required: [colonia, reason]
      additionalProperties: false
      properties:
        colonia: {type: string, minLength: 1, maxLength: 100}
        reason: {type: string, minLength: 1, maxLength: 2000}
        error: {type: string, minLength: 1, maxLength: 200, description: 'the error of a group; default: the whole colony'}
        status: {enum: [pendente, failed_permanent], description: 'default: both'}
        newest_id: {type: string, pattern: '^[1-9][0-9]{0,17}$', description: 'of a dry run: leaves newer dead letters open'}
        dry_run: {type: boolean, default: true}
        cause: {$ref: '#/components/schemas/Cause'}
        limit: {type: integer, minimum: 1, description: only the oldest so many}
    DeadLetterAction:
      type: object
      required: [reason]
      additionalProperties: false
      properties:
        reason: {type: string, minLength: 1, maxLength: 2000}
        dry_run: {type: boolean, default: false}
    Dismissed:
      type: object
      required: [dismissed, newest_id, dry_run]
      additionalProperties: false
      properties:
        dismissed: {type: integer, minimum: 0}
        newest_id: {type: string, description: '0 if none is selected'}
        dry_run: {type: boolean}
    Dismissal:
      type: object
      required: [id, at, user, reason]
      additionalProperties: false
      properties:
        id: {$ref: '#/components/schemas/Sequence'}
        at: {$ref: '#/components/schemas/Time'}
        user: {type: string}
        reason: {type: string}
    ConsumerRetire:
      type: object
      required: [reason]
      additionalProperties: false
      properties:
        reason: {type: string, minLength: 1, maxLength: 2000}
        tipo: {type: string, minLength: 1, maxLength: 300, description: 'a type or kafka:TOPIC; default: all'}
        grupo: {type: string, minLength: 1, maxLength: 100}
        dry_run: {type: boolean, default: true}
    Retired:
      type: object
      required: [colonia, cursors, waiting, dead_letters, paused, dry_run]
      additionalProperties: false
      properties:
        colonia: {type: string}
        cursors: {type: integer, minimum: 0, description: 'cursors and Kafka partitions that were not retired before'}
        waiting: {type: integer, minimum: 0}
        dead_letters: {type: integer, minimum: 0}
        paused: {type: boolean}
        dry_run: {type: boolean}
    OutboxResend:
      type: object
      required: [reason]
      additionalProperties: false
      properties:
        reason: {type: string, minLength: 1, maxLength: 2000}
        message_id: {$ref: '#/components/schemas/AnyId'}
        since: {type: string, minLength: 1, maxLength: 64, description: 'delivered from this time on'}
        lost: {type: boolean, description: 'those that a reconciliation did not find'}
        after: {type: string, pattern: '^[0-9]{1,18}$', description: 'to work in pages: 0, then next of the previous response. Each page checks its own ages.'}
        tenant: {type: string, minLength: 1, maxLength: 300}
        abandon_purged: {type: boolean}
        dry_run: {type: boolean, default: true}
        allow_old: {type: boolean, description: "also messages older than the retry window, whose effects the receiver may repeat"}
    OutboxResent:
      type: object
      required: [destination, dry_run, selected, messages, lanes, corrected, dead, leased, purged]
      additionalProperties: false
      properties:
        destination: {type: string, description: The destination that gets them again.}
        dry_run: {type: boolean, description: True if the call only counted.}
        selected: {type: integer, minimum: 0, description: The messages that the options select.}
        messages: {type: integer, minimum: 0, description: 'All that are sent again: the selected ones, and the delivered ones after them in their lanes.'}
        lanes: {type: integer, minimum: 0, description: The lanes that go back to an earlier message.}
        corrected: {type: integer, minimum: 0, description: Those of `messages` that were corrected since their delivery. Their newest payload is sent.}
        dead: {type: integer, minimum: 0, description: The lanes whose dead letter gets new attempts.}
        leased: {type: integer, minimum: 0, description: The lanes that a worker holds. They start when its lease has run out.}
        purged: {type: integer, minimum: 0, description: 'The aggregates with selected messages that were purged, and so cannot be sent.'}
        incomplete: {type: boolean, description: 'Present if `since` reaches back to deleted aggregates, which `purged` cannot count.'}
        old: {type: integer, minimum: 1, description: 'older than the retry window and not known to be lost; they need allow_old'}
        next: {type: string, description: 'pass it as after; absent on the last page'}
        since: {type: string, description: 'with next: the exact time, to pass instead of a relative one'}
        erased: {type: integer, minimum: 1, description: 'of the corrected ones: erased, so a conflict counts as a delivery'}
    OutboxPurged:
      description: The result of a purge by the npm package. No route returns it.
      type: object
      required: [messages, inbox_rows, receipts, aggregates, inbox_marks, dry_run]
      additionalProperties: false
      properties:
        messages: {type: integer, minimum: 0, description: The deleted messages.}
        inbox_rows: {type: integer, minimum: 0, description: The deleted rows of the inbox.}
        receipts: {type: integer, minimum: 0, description: The deleted receipts.}
        aggregates: {type: integer, minimum: 0, description: The deleted counters of idle aggregates.}
        inbox_marks: {type: integer, minimum: 0, description: The idle aggregates that an ordered inbox has forgotten.}
        dry_run: {type: boolean, description: True if the call only counted.}
    OutboxMetric:
      description: A metric that the npm package reads. It has the name, unit and labels that `trilha serve` exports, without the label `source`.
      type: object
      required: [name, help, type, samples]
      additionalProperties: false
      properties:
        name: {type: string, description: Such as 'trilha_outbox_lanes_ready'.}
        help: {type: string, description: What it measures.}
        type: {enum: [gauge, counter], description: Its type in Prometheus.}
        samples:
          description: One for each combination of labels.
          type: array
          items:
            type: object
            required: [labels, value]
            additionalProperties: false
            properties:
              labels: {type: object, additionalProperties: {type: string}, description: 'Such as `{ destination: "mail" }`.'}
              value: {type: number, description: In the unit that the metric's name gives.}
    OutboxAnswer:
      type: object
      required: [destination, at, error_code, status, duration_ms, body]
      additionalProperties: false
      properties:
        destination: {type: string, description: The destination that answered.}
        at: {$ref: '#/components/schemas/Time', description: When it answered.}
        error_code: {type: [string, 'null'], description: The failure's code.}
        status: {type: [integer, 'null'], description: "A webhook's HTTP status, if it sent one."}
        duration_ms: {type: [integer, 'null'], description: 'How long the attempt took, in milliseconds.'}
        body: {type: [string, 'null'], description: "The first 1,024 bytes of a webhook's response, or else the error text."}
    OutboxAttemptsRevealed:
      description: These texts can quote the payload.
      type: object
      required: [attempts, answers]
      additionalProperties: false
      properties:
        attempts: {type: array, items: {$ref: '#/components/schemas/OutboxAttempt'}, description: 'The failed ones, oldest first, with their whole `error_text`.'}
        answers: {type: array, items: {$ref: '#/components/schemas/OutboxAnswer'}, description: "Each destination's last failed answer. `body` is the start of a webhook's response, or else the error text."}
    DeadLettersRetry:
      type: object
      required: [colonia, reason]
      additionalProperties: false
      properties:
        colonia: {type: string, minLength: 1, maxLength: 100}
        reason: {type: string, minLength: 1, maxLength: 2000}
        error: {type: string, minLength: 1, maxLength: 200, description: 'the error of a group; default: the whole colony'}
        status: {enum: [pendente, failed_permanent], description: 'default: both'}
        dry_run: {type: boolean, default: true}
        cause: {$ref: '#/components/schemas/Cause'}
        after: {type: string, pattern: '^[0-9]{1,18}$', description: 'to take a large selection once: 0, then next of the previous response'}
        limit: {type: integer, minimum: 1, description: only the oldest so many}
        request: {type: string, pattern: '^[1-9][0-9]{0,17}$', description: 'of an unfinished retry: starts nothing, waits again, and returns all its succeeded and failed so far'}
    DeadLettersRetried:
      type: object
      required: [selected, more, succeeded, failed, reason, dry_run]
      additionalProperties: false
      properties:
        selected: {type: integer, minimum: 0, description: 'at most 10000, oldest first'}
        more: {type: boolean, description: 'the selection has more than these'}
        succeeded: {type: integer, minimum: 0}
        failed: {type: integer, minimum: 0}
        reason: {type: [string, 'null'], description: 'colony paused, no live listener or no handler for the type, which refuse a retry or cut it short; nothing pending; not finished in time; otherwise null'}
        dry_run: {type: boolean}
        next: {type: string, description: 'pass it as after; absent on the last page'}
        unhandled: {type: integer, minimum: 1, description: 'of the selected ones, those left alone because no running process handles their type'}
        request: {type: string, description: 'the colony is still working on them, and the counts are those so far; pass it to wait for the rest'}
    PauseChanged:
      type: object
      required: [name, paused, changed]
      additionalProperties: false
      properties:
        name: {type: string}
        paused: {type: boolean}
        changed: {type: boolean, description: 'false if it already had this state; then nothing is audited'}
        retired: {type: integer, minimum: 1, description: 'retired cursors of a resumed colony; each that a process still declares starts again'}
    TenantPause:
      type: object
      required: [tenant, reason]
      additionalProperties: false
      properties:
        tenant: {type: string, minLength: 1, maxLength: 255}
        destination: {type: string, minLength: 1, maxLength: 255, description: By default every destination that the outbox has now}
        reason: {type: string, minLength: 1, maxLength: 2000, description: For the audit trail}
    TenantPauseChanged:
      type: object
      required: [name, paused, changed, known]
      additionalProperties: false
      properties:
        name: {type: string}
        paused: {type: boolean}
        changed: {type: boolean, description: 'false if it already had this state; then nothing is audited'}
        known: {type: boolean, description: 'false if the outbox has no message of this tenant, so the name may be misspelt'}
    OutboxTenantState:
      type: object
      required: [tenant_id, destination, breaker, lanes, failures, failing_since, probe_at, retry_at, error_code, error_text, message_type, paused_at, paused_by, pause_reason]
      additionalProperties: false
      properties:
        tenant_id: {type: string}
        destination: {type: string}
        breaker: {enum: [passing, failing, open, held], description: 'open: failures use no attempts; held: only probes are sent'}
        lanes: {type: integer, minimum: 0, description: without the dead ones}
        failures: {type: integer, minimum: 0, description: since one of its messages was accepted}
        failing_since: {$ref: '#/components/schemas/MaybeTime'}
        probe_at: {$ref: '#/components/schemas/MaybeTime'}
        retry_at: {$ref: '#/components/schemas/MaybeTime'}
        error_code: {type: [string, 'null']}
        error_text: {type: [string, 'null']}
        message_type: {type: [string, 'null'], description: set if all heads that failed have the same}
        paused_at: {$ref: '#/components/schemas/MaybeTime'}
        paused_by: {type: [string, 'null']}
        pause_reason: {type: [string, 'null']}
    CursorMove:
      type: object
      required: [tipo, after, reason]
      additionalProperties: false
      properties:
        tipo: {type: string, minLength: 1, maxLength: 300, description: 'a type, or kafka:TOPIC/PARTITION'}
        grupo: {type: string, minLength: 1, maxLength: 100, description: 'for a partition, if the colony has several groups'}
        after:
          type: string
          minLength: 1
          maxLength: 40
          description: >-
            The consumer resumes after this sequence, or at start or end. For a partition it is the next offset to read, start, end, current, a time, or forget.
        reason: {type: string, minLength: 1, maxLength: 2000}
        dry_run: {type: boolean, default: true}
    CursorMoved:
      type: object
      required: [colonia, tipo, previous_sequence, last_sequence, skipped, repeated, dry_run]
      additionalProperties: false
      properties:
        colonia: {type: string}
        tipo: {type: string}
        grupo: {type: string, description: only for a partition}
        previous_sequence: {$ref: '#/components/schemas/Sequence'}
        last_sequence: {$ref: '#/components/schemas/Sequence'}
        skipped: {type: integer, minimum: 0, description: 'events of the type, counted up to 100000; for a partition, all records'}
        repeated: {type: integer, minimum: 0, description: 'events of the type, counted up to 100000; for a partition, all records'}
        dismissed: {type: integer, minimum: 1, description: 'events that are delivered although their dead letters were dismissed; absent if there are none'}
        dismissed_ids: {type: array, maxItems: 20, items: {$ref: '#/components/schemas/Sequence'}, description: the first of those dead letters}
        dry_run: {type: boolean}
    OutboxRoute:
      type: object
      required: [type_pattern, destination]
      additionalProperties: false
      properties:
        type_pattern: {type: string}
        destination: {type: string}
    OutboxRoutes:
      type: object
      required: [linhas]
      additionalProperties: false
      properties:
        linhas: {type: array, items: {$ref: '#/components/schemas/OutboxRoute'}}
    OutboxDestination:
      type: object
      required: [destination, paused, paused_at, paused_by, pause_reason]
      additionalProperties: false
      properties:
        destination: {type: string}
        paused: {type: boolean}
        paused_at: {$ref: '#/components/schemas/MaybeTime'}
        paused_by: {type: [string, 'null']}
        pause_reason: {type: [string, 'null']}
    OutboxDestinations:
      type: object
      required: [linhas]
      additionalProperties: false
      properties:
        linhas: {type: array, items: {$ref: '#/components/schemas/OutboxDestination'}}
    WaitReason:
      description: The first reason for which a lane waits, which is also the kind of its finding. Later releases may add some
      enum: [copy_held, destination_paused, tenant_paused, no_worker, lanes_held, no_handler, lanes_dead, handler_refused, handler_moving, breaker_open, tenant_failing, topic_failing, lanes_failing, handler_crashed, rate_limited]
    BlockedGroup:
      type: object
      required: [destination, state, code, lanes, since, error_text, wait_reason, error_code]
      additionalProperties: false
      properties:
        destination: {type: string}
        state: {enum: [dead, failing, held]}
        code: {type: [string, 'null'], description: 'the error code, or that of the hold; null after an expired lease, and for untried lanes that lack a worker or wait for a rate limit'}
        wait_reason: {$ref: '#/components/schemas/WaitReason'}
        error_code: {type: [string, 'null'], description: 'that belongs to error_text, also in a held group'}
        tenant_id: {type: [string, 'null'], description: 'the paused or failing tenant; null for those after the first ten'}
        message_type: {type: [string, 'null'], description: that no handler takes}
        lanes: {type: integer, minimum: 0}
        since: {$ref: '#/components/schemas/MaybeTime', description: 'the earliest last failure or due time of these lanes'}
        error_text: {type: [string, 'null'], description: 'of one of the lanes'}
        next_at: {$ref: '#/components/schemas/MaybeTime', description: the next try or probe}
        cause: {$ref: '#/components/schemas/Cause'}
        error_class: {type: string}
        error_location: {type: string}
    BlockedGroups:
      type: object
      required: [linhas]
      additionalProperties: false
      properties:
        linhas: {type: array, items: {$ref: '#/components/schemas/BlockedGroup'}}
    OutboxTenant:
      type: object
      required: [tenant_id, destination, lanes, dead, leased, backlog, quota, failing, paused]
      additionalProperties: false
      properties:
        tenant_id: {type: string}
        destination: {type: string}
        lanes: {type: integer, minimum: 0}
        dead: {type: integer, minimum: 0}
        leased: {type: integer, minimum: 0}
        backlog: {type: integer, minimum: 0, description: 'messages from the heads on; an upper bound once over 10,000 follow the heads'}
        quota: {type: [integer, 'null'], description: 'null without a worker'}
        failing: {type: integer, minimum: 0, description: lanes whose head has failed and will be retried}
        paused: {type: boolean}
    OutboxTenants:
      type: object
      required: [linhas]
      additionalProperties: false
      properties:
        linhas: {type: array, items: {$ref: '#/components/schemas/OutboxTenant'}}
    OutboxOperation:
      type: object
      required: [at, action, user, reason, message_id, destination, reconciliation, subject, rows]
      additionalProperties: false
      properties:
        at: {$ref: '#/components/schemas/Time'}
        action: {type: string}
        user: {type: string}
        reason: {type: string}
        message_id: {type: [string, 'null']}
        destination: {type: [string, 'null']}
        reconciliation: {type: [string, 'null']}
        subject: {type: [string, 'null'], description: 'the worker, destination, path or table of an action on the whole outbox'}
        rows: {type: [integer, 'null']}
    OutboxOperations:
      type: object
      required: [linhas, proximo]
      additionalProperties: false
      properties:
        linhas: {type: array, items: {$ref: '#/components/schemas/OutboxOperation'}}
        proximo: {oneOf: [{$ref: '#/components/schemas/Place'}, {type: 'null'}]}
    OutboxMessageSummary:
      type: object
      required: [message_id, tenant_id, aggregate_type, aggregate_key, aggregate_sequence, message_type, correlation_id, created_at, deliveries]
      additionalProperties: false
      properties:
        deliveries:
          type: array
          items:
            type: object
            required: [destination, status]
            additionalProperties: false
            properties: {destination: {type: string}, status: {type: string}}
        message_id: {$ref: '#/components/schemas/Id'}
        tenant_id: {type: string}
        aggregate_type: {type: string}
        aggregate_key: {type: string}
        aggregate_sequence: {$ref: '#/components/schemas/Sequence'}
        message_type: {type: string}
        correlation_id: {$ref: '#/components/schemas/Id'}
        created_at: {$ref: '#/components/schemas/Time'}
    Story:
      type: object
      required: [steps, stuck, waiting, gaps, scan, windows]
      additionalProperties: false
      properties:
        steps: {type: array, items: {$ref: '#/components/schemas/StoryStep'}, description: 'each after its cause; the trees with a start first, and then the oldest'}
        stuck: {type: integer, description: steps with a stuck delivery}
        waiting: {type: integer, description: other steps that are not delivered yet}
        gaps:
          type: array
          description: empty if the story is complete
          items: {$ref: '#/components/schemas/StoryGap'}
        scan: {type: integer, description: the parameter's value}
        windows: {type: integer, description: 'scans that were made, each of at most 20,000 messages'}
    StoryGap:
      type: object
      required: [kind, source, code]
      additionalProperties: false
      properties:
        kind: {type: string, enum: [unsearched, scan_limit, too_many, start_limit, start_purged, purged, cause_missing]}
        source: {type: [string, 'null'], description: 'null for the log, and for cause_missing'}
        code: {type: [string, 'null'], description: why it is unsearched}
    StoryStep:
      type: object
      required: [kind, source, id, correlation_id, causation_id, depth, start, type, origin, tenant_id, aggregate_type, aggregate_key, at, deliveries]
      additionalProperties: false
      properties:
        kind: {type: string, enum: [message, delayed, event]}
        source: {type: [string, 'null'], description: 'null for an event'}
        id: {$ref: '#/components/schemas/Id'}
        correlation_id: {type: [string, 'null']}
        causation_id: {type: [string, 'null']}
        depth: {type: integer, description: 'in the tree, from 0'}
        start: {type: boolean, description: the request named it or its aggregate}
        type: {type: string}
        origin: {type: string}
        tenant_id: {type: [string, 'null']}
        aggregate_type: {type: [string, 'null']}
        aggregate_key: {type: [string, 'null']}
        at: {$ref: '#/components/schemas/Time'}
        deliveries: {type: array, items: {$ref: '#/components/schemas/StoryDelivery'}, description: 'a message''s destinations, or an event''s unresolved dead letters'}
    StoryDelivery:
      type: object
      required: [destination, status, stuck, can_retry, dead_letter, head_id, head_type, head_status, attempts, due_at, held, wait_reason, error_code]
      additionalProperties: false
      properties:
        destination: {type: string, description: or the dead letter's colony}
        status: {type: string, description: 'of the message or the dead letter, or `delayed`'}
        stuck: {type: boolean, description: 'it has failed, is held, or waits behind such a message'}
        dead_letter: {type: [string, 'null'], description: its number}
        head_id: {type: [string, 'null'], description: 'the head of its lane, if that is another message; the members below then describe the head'}
        head_type: {type: [string, 'null']}
        head_status: {type: [string, 'null']}
        can_retry: {type: boolean}
        attempts: {type: integer}
        due_at: {type: [string, 'null']}
        held: {type: [string, 'null']}
        wait_reason: {type: [string, 'null'], description: as of its lane}
        error_code: {type: [string, 'null']}
        error_class: {type: string}
        error_location: {type: string}
    OutboxFound:
      type: object
      required: [linhas, inbox, unsearched, more]
      additionalProperties: false
      properties:
        linhas:
          type: array
          items:
            type: object
            required: [source, tenant_id, aggregate_type, aggregate_key, message_id, message_type, delayed]
            additionalProperties: false
            properties:
              source: {type: string}
              tenant_id: {type: string}
              aggregate_type: {type: string}
              aggregate_key: {type: string}
              message_id: {oneOf: [{$ref: '#/components/schemas/Id'}, {type: 'null'}], description: 'null for an aggregate'}
              message_type: {type: [string, 'null']}
              delayed: {type: boolean, description: a delayed message that is not in its lane yet}
              correlation_id: {type: [string, 'null'], description: 'null for an aggregate'}
              by_correlation: {type: boolean, description: the text is the message's correlation id}
        inbox:
          type: array
          description: if no outbox has a message with the id, the inboxes that accepted one
          items:
            type: object
            required: [source, tenant_id, consumer, message_id]
            additionalProperties: false
            properties:
              source: {type: string}
              tenant_id: {type: string}
              consumer: {type: string}
              message_id: {$ref: '#/components/schemas/Id'}
        schedules:
          type: array
          description: those with this name, for tokens for all tenants; absent if there is none
          items:
            type: object
            required: [source, name]
            additionalProperties: false
            properties: {source: {type: string}, name: {type: string}}
        unsearched:
          type: array
          items:
            type: object
            required: [source, code]
            additionalProperties: false
            properties: {source: {type: string}, code: {type: string}}
        more: {type: boolean, description: there may be more matches}
    OutboxDelayedMessage:
      type: object
      required: [message_id, tenant_id, key, aggregate_type, aggregate_key, message_type, version, correlation_id, due_at, written_at, state]
      additionalProperties: false
      properties:
        message_id: {$ref: '#/components/schemas/Id'}
        tenant_id: {type: string}
        key: {type: [string, 'null']}
        aggregate_type: {type: string}
        aggregate_key: {type: string}
        message_type: {type: string}
        version: {type: string}
        correlation_id: {$ref: '#/components/schemas/Id'}
        due_at: {$ref: '#/components/schemas/Time'}
        written_at: {$ref: '#/components/schemas/Time'}
        state: {enum: [waiting, overdue, id_taken], description: 'overdue: due for over a minute; id_taken: never sent, because another message got its id'}
    OutboxDelayed:
      type: object
      required: [linhas, proximo]
      additionalProperties: false
      properties:
        linhas: {type: array, items: {$ref: '#/components/schemas/OutboxDelayedMessage'}}
        proximo: {oneOf: [{$ref: '#/components/schemas/Place'}, {type: 'null'}]}
        counts:
          type: object
          description: of the whole outbox; absent in an answer for one tenant
          required: [waiting, overdue, next_due_at]
          additionalProperties: false
          properties:
            waiting: {type: integer, description: 'on PostgreSQL an estimate above 100000'}
            overdue: {type: integer, description: 'counted up to 100000'}
            next_due_at: {oneOf: [{$ref: '#/components/schemas/Time'}, {type: 'null'}]}
        schedules:
          type: array
          description: of the whole outbox; absent in an answer for one tenant
          items: {$ref: '#/components/schemas/OutboxSchedule'}
    OutboxSchedule:
      type: object
      required: [name, cron, time_zone, last_at, last_message_id, next_at, succeeded_at, stuck_message_id, state]
      additionalProperties: false
      properties:
        name: {type: string}
        cron: {type: string}
        time_zone: {type: string}
        last_at: {oneOf: [{$ref: '#/components/schemas/Time'}, {type: 'null'}]}
        last_message_id: {oneOf: [{$ref: '#/components/schemas/Id'}, {type: 'null'}]}
        next_at: {oneOf: [{$ref: '#/components/schemas/Time'}, {type: 'null'}]}
        succeeded_at: {oneOf: [{$ref: '#/components/schemas/Time'}, {type: 'null'}], description: when an occurrence last reached all its destinations}
        stuck_message_id: {oneOf: [{$ref: '#/components/schemas/Id'}, {type: 'null'}], description: 'the occurrence that fails, or that the last one waits for'}
        state: {type: string, enum: [scheduled, waiting, failing, overdue], description: '`failing`: an occurrence retries or is dead, and none has succeeded since; `waiting`: the last occurrence waits for an earlier one; `overdue`: `next_at` passed over a minute ago'}
    OutboxCancelled:
      type: object
      required: [message_id, cancelled]
      additionalProperties: false
      properties:
        message_id: {type: string}
        cancelled: {const: true}
    OutboxMessages:
      type: object
      required: [linhas, proximo]
      additionalProperties: false
      properties:
        linhas: {type: array, items: {$ref: '#/components/schemas/OutboxMessageSummary'}}
        failures:
          type: array
          description: why deliveries of this page have failed; empty until the outbox is upgraded
          items: {$ref: '#/components/schemas/MessageFailure'}
        proximo: {oneOf: [{$ref: '#/components/schemas/Place'}, {type: 'null'}]}
    MessageFailure:
      type: object
      required: [message_id, destination, error_code]
      additionalProperties: false
      properties:
        message_id: {$ref: '#/components/schemas/Id'}
        destination: {type: string}
        error_code: {type: string}
        error_class: {type: string}
        error_location: {type: string}
    LogStatus:
      type: object
      required: [first_sequence, last_sequence, oldest_at, database_bytes, free_bytes, archive, layout, partitions, months]
      additionalProperties: false
      properties:
        first_sequence: {type: string, pattern: '^[0-9]+$', description: 'of the events that are not archived; 0 without any'}
        last_sequence: {type: string, pattern: '^[0-9]+$'}
        oldest_at: {oneOf: [{$ref: '#/components/schemas/Time'}, {type: 'null'}]}
        database_bytes: {type: integer, description: 'the log with its indexes; on SQLite, the used part of the file'}
        free_bytes: {type: [integer, 'null'], description: 'unused pages of an SQLite file'}
        archive:
          type: object
          required: [last_sequence, parts, events, bytes, index_bytes, unfinished_parts, archived_at]
          additionalProperties: false
          properties:
            last_sequence: {type: string, pattern: '^[0-9]+$'}
            parts: {type: integer}
            events: {type: integer}
            bytes: {type: integer}
            index_bytes: {type: [integer, 'null'], description: 'what the database keeps of archived events'}
            unfinished_parts: {type: integer}
            archived_at: {oneOf: [{$ref: '#/components/schemas/Time'}, {type: 'null'}]}
            ids_expired_to: {$ref: '#/components/schemas/Sequence', description: 'the last event whose id has expired; absent if none has'}
            ids_expired_at: {oneOf: [{$ref: '#/components/schemas/Time'}, {type: 'null'}], description: when that event was stored}
        layout: {type: string, enum: [plain, converting, partitioned], description: 'only a partitioned log has the next three members'}
        open_month: {type: string, pattern: '^[0-9]{4}-[0-9]{2}$'}
        room: {type: integer, description: 'events that can still be published without maintenance'}
        maintenance_overdue: {type: boolean}
        partitions:
          type: array
          items:
            type: object
            required: [name, bounds, bytes, estimated_events]
            additionalProperties: false
            properties:
              name: {type: string}
              month: {type: string, pattern: '^[0-9]{4}-[0-9]{2}$', description: 'for which it was opened; absent for the spare'}
              bounds: {type: string}
              bytes: {type: integer}
              estimated_events: {type: [integer, 'null']}
        months:
          type: array
          items:
            type: object
            required: [month, first_sequence, last_sequence, parts, events, bytes]
            additionalProperties: false
            properties:
              month: {type: string, pattern: '^[0-9]{4}-[0-9]{2}$'}
              first_sequence: {$ref: '#/components/schemas/Sequence'}
              last_sequence: {$ref: '#/components/schemas/Sequence'}
              parts: {type: integer}
              events: {type: integer}
              bytes: {type: integer}
    OutboxAttempt:
      type: object
      required: [destination, attempt, at, worker, error_code, error_text]
      additionalProperties: false
      properties:
        destination: {type: string, description: Where the attempt failed.}
        attempt: {type: integer, minimum: 1, description: "The attempt's number, from 1. It counts on through retries and corrections."}
        at: {$ref: '#/components/schemas/Time', description: When it failed.}
        worker: {type: [string, 'null'], description: "The worker that made it, as 'host:pid:random'."}
        error_code: {type: [string, 'null'], description: The failure's code; LEASE_EXPIRED if the worker reported no result.}
        error_text: {type: [string, 'null'], description: The failure's text. The part that can quote the payload is returned only when the errors are revealed.}
        cause: {$ref: '#/components/schemas/Cause', description: 'If a handler threw: the id that selects the failures with this class and location.'}
        error_class: {type: string, description: The class of the error that the handler threw.}
        error_location: {type: string, description: Where in the code it was thrown.}
    OutboxAttempts:
      type: object
      required: [linhas]
      additionalProperties: false
      properties:
        linhas: {type: array, items: {$ref: '#/components/schemas/OutboxAttempt'}}
