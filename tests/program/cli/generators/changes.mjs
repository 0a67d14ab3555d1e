// Prints versions of a recursive tagged union as zod and TypeBox write them. Each adds an optional field or a branch.
import { createRequire } from 'node:module';
import process from 'node:process';
import { URL } from 'node:url';

const require = createRequire(new URL('../../../../tools/node/package.json', import.meta.url));
const { z } = require('zod');
const { z: z3 } = require('zod/v3');
const { zodToJsonSchema } = require('zod-to-json-schema');
const { Type } = require('@sinclair/typebox');

function withZod(zod, step) {
  const money = zod.object({ cents: zod.number().int(), ...(step >= 3 ? { currency: zod.string().optional() } : {}) });
  const rule = zod.lazy(() =>
    zod.discriminatedUnion('kind', [
      zod.object({ kind: zod.literal('price'), least: money, most: money.nullable() }),
      ...(step >= 2 ? [zod.object({ kind: zod.literal('not'), rule })] : []),
      zod.object({ kind: zod.literal('all'), rules: zod.array(rule), ...(step >= 1 ? { note: zod.string().optional() } : {}) }),
    ]),
  );
  return zod.object({ rule, fallback: rule.nullable() });
}

function withTypeBox(step) {
  const money = Type.Object({ cents: Type.Integer(), ...(step >= 3 ? { currency: Type.Optional(Type.String()) } : {}) });
  const rule = Type.Recursive(
    (self) =>
      Type.Union([
        Type.Object({ kind: Type.Literal('price'), least: money, most: Type.Union([money, Type.Null()]) }),
        ...(step >= 2 ? [Type.Object({ kind: Type.Literal('not'), rule: self })] : []),
        Type.Object({ kind: Type.Literal('all'), rules: Type.Array(self), ...(step >= 1 ? { note: Type.Optional(Type.String()) } : {}) }),
      ]),
    { $id: 'Rule' },
  );
  return Type.Object({ rule });
}

const steps = [0, 1, 2, 3];
process.stdout.write(
  JSON.stringify({
    zod4: steps.map((step) => z.toJSONSchema(withZod(z, step), { reused: 'ref' })),
    'zod4.input': steps.map((step) => z.toJSONSchema(withZod(z, step), { io: 'input' })),
    zod3: steps.map((step) => zodToJsonSchema(withZod(z3, step))),
    typebox: steps.map(withTypeBox),
  }),
);
