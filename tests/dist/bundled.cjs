// Uses each bundled library once, on the store of the argument, and prints the result.
const { writeFileSync } = require('node:fs');
const { openBus } = require('/app/bindings/node');

process.env.TRILHA_ERASURE_LEDGER = `${Date.now()}.erasures`;
writeFileSync('type.yaml', `
tipo: host.seen
versao: 1.0.0
schema:
  type: object
  properties:
    host: {type: string, format: idn-hostname, x-redacao: manter}
    twice: {type: string, pattern: '^(\\p{L}+)-\\1$', x-redacao: manter}
    who: {type: string, x-redacao: {selar: {titular: /who}}}
`);
openBus({ store: process.argv[2], migrate: true, keys: `k1:${Buffer.alloc(32, 7).toString('base64')}`, types: 'type.yaml', logger: () => undefined })
  .then(async (bus) => {
    const publish = (payload) => bus.publicar({ tipo: 'host.seen', origem: 'test', payload }).then(() => 'stored', (error) => error.code);
    const outcomes = [await publish({ host: 'ação.example', twice: 'é-é', who: 'ana' }), await publish({ host: 'a·b.example' }), await publish({ twice: 'é-e' })];
    console.log(JSON.stringify([outcomes, (await bus.replayDeSequence(0)).map((event) => event.payload)]));
    await bus.close();
  });
