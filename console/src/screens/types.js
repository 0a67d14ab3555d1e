// Registered types: versions, what the log keeps of each field, and who consumes them.
/** @import { EventType, Handler } from '../records.js' */
/** @import { Page, Resource } from '../core/api.js' */
import { ONCE, V1, use } from '../core/api.js';
import { here, href, query, state } from '../core/state.js';
import {
  badge,
  card,
  code,
  copyButton,
  e,
  empty,
  filters,
  h,
  heading,
  jsonBlock,
  link,
  list,
  loaded,
  note,
  stateColumn,
  table,
  timeColumn,
} from '../core/view.js';
import { t } from '../core/words.js';

const TYPES_SHOWN = 200;

/** The codes of docs/reference/registry-reviews.md. @type {Map<string, string[]>} */
const REASONS = new Map(
  Object.entries({
    rule: ['by its rule', 'pela sua regra'],
    inherited: ['inside a value that is kept whole', 'dentro de um valor mantido inteiro'],
    whole: ['fields without a rule are kept', 'campos sem regra são mantidos'],
    structure: ['each field has its own rule', 'cada campo tem sua regra'],
    null: ['null stays null', 'null continua null'],
    remover: ['its rule is remover', 'sua regra é remover'],
    sealed: ['sealed', 'selado'],
    nothing_stored: ['nothing inside it is stored', 'nada dentro dele é gravado'],
    no_rule: ['it has no rule, so it is not stored', 'não tem regra, por isso não é gravado'],
    unlisted: ['names that the schema does not list are not stored', 'nomes fora do schema não são gravados'],
    conflict: ['its subschemas have different rules', 'seus subschemas têm regras diferentes'],
    leaf_rule: ['its rule does not apply to an object or list', 'sua regra não vale para objeto ou lista'],
    not_decimal: ['if it is not a decimal', 'se não for um decimal'],
    coordinate: [
      'not stored if the payload also has a partner coordinate that is not rounded alike',
      'não é gravada se o payload também tiver uma coordenada par que não seja arredondada igual',
    ],
    too_complex: ['the schema is too complex to explain', 'o schema é complexo demais para explicar'],
    partly_readable: [
      'one branch protects it, and another keeps it readable',
      'um ramo o protege e outro o mantém legível',
    ],
    unreachable: ['this rule applies to no stored field', 'esta regra não vale para nenhum campo gravado'],
    malformed: ['the rule or option is malformed', 'a regra ou opção está malformada'],
    no_subject: ['the subject pointer names no field', 'o ponteiro do titular não indica um campo'],
    nullable: ['nullable does not admit null here', 'nullable não admite null aqui'],
  }),
);

/** @param {string} name */
function reason(name) {
  const [english, portuguese] = REASONS.get(name) ?? [name, name];
  return t(english, portuguese);
}

/** @param {EventType} version */
function fields({ tipo, versao, explanation = { tipo, versao } }) {
  if (explanation.error) return e('p.failure', explanation.error.text, ' ', code(explanation.error.code));
  return [
    explanation.warnings?.map((warning) => e('p.callout.warn', code(warning.pointer), ' ', reason(warning.reason))),
    table(
      explanation.fields ?? [],
      [
        { title: t('Field', 'Campo'), show: (field) => code(field.pointer || '/') },
        {
          title: t('In the log', 'No log'),
          kind: 'wide',
          show: (field) => [
            field.same_as !== undefined && [t('like ', 'como '), code(field.same_as || '/')],
            field.outcomes?.map((outcome) =>
              e(
                'div',
                badge(outcome.stored),
                ' ',
                e(
                  'span.muted',
                  [
                    reason(outcome.reason),
                    outcome.types?.join(', '),
                    outcome.places !== undefined && t(`${outcome.places} places`, `${outcome.places} casas`),
                    outcome.sealed_for && t(`sealed for ${outcome.sealed_for}`, `selado para ${outcome.sealed_for}`),
                  ]
                    .filter(Boolean)
                    .join(' · '),
                ),
              ),
            ),
          ],
        },
      ],
      t('The schema names no fields.', 'O schema não define campos.'),
    ),
  ];
}

/** @param {string} tipo */
function oneType(tipo) {
  /** @type {Resource<Page<EventType>>} */
  const versions = use(`${V1}/event-types`, { tipo }, ONCE);
  /** @type {Resource<Page<Handler>> | false} */
  const handlers = state.me.all_tenants && use(`${V1}/handlers`, { tipo }, 15_000);
  const all = versions.data?.linhas ?? [],
    shown = all.find((one) => one.versao === query().version) ?? all.at(-1);
  return [
    heading(
      tipo,
      shown?.descricao,
      handlers && link(href('events', { tipo }), t('Its events', 'Ver eventos')),
      e(
        'div.segments',
        all.map((one) => h('a', { href: here({ version: one.versao }), 'aria-current': one === shown }, one.versao)),
      ),
    ),
    loaded(versions, () =>
      shown
        ? card(
            [t('What is kept of each field ', 'O que é guardado de cada campo '), badge(shown.status)],
            fields(shown),
          )
        : card(null, empty(t('This type is not registered.', 'Este tipo não está registrado.'))),
    ),
    handlers &&
      card(
        t('Who consumes it', 'Quem consome'),
        list(
          handlers,
          [
            { title: t('Colony', 'Colônia'), value: (row) => row.colonia },
            { title: t('Kind', 'Modo'), value: (row) => row.handler, show: (row) => badge(row.handler) },
            {
              title: t('Guarantee', 'Garantia'),
              value: (row) => row.guarantee,
              show: (row) => [code(row.guarantee), note(row.because)],
            },
            stateColumn((row) => (row.running ? 'running' : 'stopped')),
          ],
          t('Nobody consumes this type.', 'Ninguém consome este tipo.'),
        ),
      ),
    shown?.schema != null && card('Schema', jsonBlock(String(shown.schema)), copyButton(String(shown.schema))),
  ];
}

export function types() {
  const { tipo, name = '', apos } = query(),
    first = Number(apos) || 0;
  if (tipo) return oneType(tipo);
  /** @type {Resource<Page<EventType>>} */
  const { data, error } = use(`${V1}/event-types`, {}, ONCE);
  const matching = data?.linhas.filter((row) => row.tipo.toLowerCase().includes(name.toLowerCase()));
  const page = matching && {
    linhas: matching.slice(first, first + TYPES_SHOWN),
    proximo: matching.length > first + TYPES_SHOWN ? String(first + TYPES_SHOWN) : null,
  };
  return [
    heading(t('Types', 'Tipos'), t('The log accepts only registered types.', 'O log só aceita tipos registrados.')),
    filters({ name: 'name', label: t('Name contains', 'Nome contém') }),
    card(
      null,
      list(
        { data: page, error },
        [
          {
            title: t('Type', 'Tipo'),
            value: (row) => row.tipo,
            show: (row) => link(href('types', { tipo: row.tipo, version: row.versao }), row.tipo),
          },
          { title: t('Version', 'Versão'), kind: 'tight', value: (row) => row.versao },
          stateColumn((row) => row.status),
          { title: t('Description', 'Descrição'), kind: 'wide', value: (row) => row.descricao },
          timeColumn(t('Registered', 'Registrado'), (row) => row.criado_em),
        ],
        t(
          'No type matches. Register one with “trilha registry apply”.',
          'Nenhum tipo encontrado. Registre um com “trilha registry apply”.',
        ),
      ),
    ),
  ];
}
