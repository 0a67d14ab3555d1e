// Prints a schema with references, recursion and unions as Zod writes it for each target. shapes.py has the same shape.
import { createRequire } from 'node:module';
import process from 'node:process';
import { URL } from 'node:url';

const { z } = createRequire(new URL('../../../../tools/node/package.json', import.meta.url))('zod');

const rule = (schema, name) => schema.meta({ 'x-redacao': name });
const keep = (schema) => rule(schema, 'manter');
const tree = z.object({
  label: keep(z.string()),
  weight: rule(z.number(), 'hash'),
  get children() {
    return z.array(tree);
  },
});
const shapes = z.object({
  pet: z.discriminatedUnion('kind', [
    z.object({ kind: keep(z.literal('cat')), lives: keep(z.number().int()) }),
    z.object({ kind: keep(z.literal('dog')), owner: rule(z.string(), 'remover') }),
  ]),
  size: keep(z.enum(['small', "it's \"big\""])).describe('ends */ export const broken = ; /*\n@ts-expect-error'),
  note: keep(z.string()).nullable().optional(),
  'content-type': keep(z.union([z.string(), z.number()])),
  tree,
});

process.stdout.write(JSON.stringify({
  'zod.shapes': z.toJSONSchema(shapes),
  'zod.shapes-draft-07': z.toJSONSchema(shapes, { target: 'draft-7', reused: 'ref' }),
  'zod.shapes-input': z.toJSONSchema(shapes, { io: 'input' }),
}));
