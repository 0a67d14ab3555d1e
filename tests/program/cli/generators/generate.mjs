// Prints one order schema as each generator of the Node ecosystem writes it.
import { createRequire } from 'node:module';
import process from 'node:process';
import { URL } from 'node:url';

const require = createRequire(new URL('../../../../tools/node/package.json', import.meta.url));
const { z } = require('zod');
const { z: z3 } = require('zod/v3');
const { zodToJsonSchema } = require('zod-to-json-schema');
const { Type } = require('@sinclair/typebox');

const rules = { keep: 'manter', hash: 'hash', round: { arredondar: 1 }, whole: { manter: 'tudo' } };

function order(zod, rule) {
  return zod.object({
    id: rule(zod.string().uuid(), 'keep'),
    phone: rule(zod.string(), 'hash').nullable(),
    total: rule(zod.string(), 'round'),
    count: rule(zod.number().int().positive(), 'keep'),
    tags: zod.array(rule(zod.string(), 'keep')),
    scores: zod.array(rule(zod.number(), 'keep').nullable()),
    size: zod.tuple([rule(zod.number(), 'keep'), rule(zod.number(), 'keep')]),
    attrs: rule(zod.record(zod.string(), zod.string()), 'whole'),
    shipping: zod.object({ city: rule(zod.string(), 'keep') }).nullable(),
  });
}

const zod4 = order(z, (schema, name) => schema.meta({ 'x-redacao': rules[name] }));
const zod3 = order(z3, (schema, name) => schema.describe(name));
const postProcess = (schema, def) => (def.description ? { ...schema, 'x-redacao': rules[def.description] } : schema);
const x = (name) => ({ 'x-redacao': rules[name] });
const side = Type.Number({ ...x('keep'), $id: 'Side' });

process.stdout.write(JSON.stringify({
  zod: z.toJSONSchema(zod4),
  'zod-draft-07': z.toJSONSchema(zod4, { target: 'draft-7' }),
  'zod-openapi': z.toJSONSchema(zod4, { target: 'openapi-3.0' }),
  'zod-to-json-schema': zodToJsonSchema(zod3, { postProcess }),
  'zod-to-json-schema-openapi': zodToJsonSchema(zod3, { postProcess, target: 'openApi3' }),
  typebox: Type.Object({
    id: Type.String({ format: 'uuid', ...x('keep') }),
    phone: Type.Union([Type.String(x('hash')), Type.Null()]),
    total: Type.String(x('round')),
    count: Type.Integer({ exclusiveMinimum: 0, ...x('keep') }),
    tags: Type.Array(Type.String(x('keep'))),
    scores: Type.Array(Type.Union([Type.Number(x('keep')), Type.Null()])),
    size: Type.Tuple([side, side]),
    attrs: Type.Record(Type.String(), Type.String(), x('whole')),
    shipping: Type.Union([Type.Object({ city: Type.String(x('keep')) }), Type.Null()]),
  }),
}));
