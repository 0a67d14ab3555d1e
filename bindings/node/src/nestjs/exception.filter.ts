import { type ArgumentsHost, Catch, HttpException, HttpStatus, Logger } from '@nestjs/common';
import { BaseExceptionFilter } from '@nestjs/core';
import { TrilhaError } from '../foundation/errors.js';

/** Their kind blames the caller, but the caller is the application's code and not its HTTP client. */
const SERVER_FAULTS = /^(DATABASE_ERROR|TRANSACTION_ABORTED|LEASE_LOST|PAYLOAD_NOT_JSON|EVENT_TYPE_.*)$/;
const RETRY_AFTER_S = '1';

function statusOf({ code, kind, retriable }: TrilhaError): number {
  if (retriable || ['unavailable', 'outcome unknown', 'timeout', 'cancelled'].includes(kind))
    return HttpStatus.SERVICE_UNAVAILABLE;
  if (SERVER_FAULTS.test(code)) return HttpStatus.INTERNAL_SERVER_ERROR;
  if (code === 'PAYLOAD_TOO_LARGE') return HttpStatus.PAYLOAD_TOO_LARGE;
  if (kind === 'invalid' || code === 'ARGUMENT_INVALID' || code === 'FILTER_INVALID') return HttpStatus.BAD_REQUEST;
  if (kind === 'conflict') return HttpStatus.CONFLICT;
  return code === 'EVENT_NOT_FOUND' || code === 'DEAD_LETTER_NOT_FOUND'
    ? HttpStatus.NOT_FOUND
    : HttpStatus.INTERNAL_SERVER_ERROR;
}

/**
 * Answers an HTTP request that failed with a TrilhaError: `{ provide: APP_FILTER, useClass: TrilhaExceptionFilter }`.
 *
 * The message of a 5xx can name hosts and paths, so it is logged and not sent.
 */
@Catch(TrilhaError)
export class TrilhaExceptionFilter extends BaseExceptionFilter<TrilhaError | HttpException> {
  override catch(error: TrilhaError, host: ArgumentsHost): void {
    const adapter = this.applicationRef ?? this.httpAdapterHost?.httpAdapter;
    if (host.getType() !== 'http' || !adapter) throw error;
    const statusCode = statusOf(error);
    const { code, message, payloadErrors, stack } = error;
    const response: unknown = host.switchToHttp().getResponse();
    if (statusCode >= 500) new Logger('EventBus').error(`${code}: ${message}`, stack);
    if (statusCode === 503 && !adapter.isHeadersSent(response))
      adapter.setHeader(response, 'Retry-After', RETRY_AFTER_S);
    const body =
      statusCode < 500
        ? { statusCode, code, message, payloadErrors }
        : { statusCode, code, message: statusCode === 503 ? 'Service Unavailable' : 'Internal Server Error' };
    super.catch(new HttpException(body, statusCode, { cause: error }), host);
  }
}
