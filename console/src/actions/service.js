// Actions on an instance of the service.
/** @import { Action, Values } from '../core/dialog.js' */
import { V1, post } from '../core/api.js';
import { code, facts } from '../core/view.js';
import { t } from '../core/words.js';

/** @param {Values} v @param {string} verb */
const instance = (v, verb) => `${V1}/instances/${encodeURIComponent(v.instance)}/${verb}`;
const requested = () =>
  t('Requested. The instance acts within seconds.', 'Solicitado. A instância atende em alguns segundos.');

/** @type {Record<string, (v: Values) => Action>} */
export const serviceActions = {
  startPart: (v) => ({
    title: t('Start this part', 'Iniciar esta parte'),
    text: facts([t('Part', 'Parte'), code(v.part)], [t('Instance', 'Instância'), code(v.instance)]),
    confirm: t('Start', 'Iniciar'),
    run: () => post(instance(v, 'start'), { part: v.part, reason: v.reason }).then(requested),
  }),
  reloadInstance: (v) => ({
    title: t('Reload this instance', 'Recarregar esta instância'),
    text: [
      facts([t('Instance', 'Instância'), code(v.instance)]),
      t(
        'It reads its configuration file again. If the file is not valid, the present configuration goes on.',
        'Ela lê de novo o arquivo de configuração. Se o arquivo não for válido, a configuração atual continua.',
      ),
    ],
    confirm: t('Reload', 'Recarregar'),
    run: () => post(instance(v, 'reload'), { reason: v.reason }).then(requested),
  }),
};
