// The payloads of ../types, for the compiler. Consumers receive the stored ones, which are redacted.
import 'trilha';

declare module 'trilha' {
  interface EventTypes {
    'demanda.recebida': { demanda_id: string; texto_bruto: string; cidadao_id: string };
    'demanda.normalizada': { demanda_id: string; titulo: string };
  }
  interface StoredEventTypes {
    'demanda.recebida': { demanda_id: string; texto_bruto: string };
    'demanda.normalizada': { demanda_id: string; titulo: string };
  }
}
