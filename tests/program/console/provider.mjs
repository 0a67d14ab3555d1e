// A real OpenID provider (oidc-provider) on loopback: provider.mjs CONSOLE_URL. Prints its issuer, and ends with its input.
// The login form takes any name; the name chooses the roles and the tenant.
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { createRequire } from 'node:module';
import { text } from 'node:stream/consumers';

const { default: Provider } = await import(createRequire(new URL('../../../tools/node/', import.meta.url)).resolve('oidc-provider'));

const accounts = {
  ana: { roles: ['operator', 'sources'], tenant: '*' },
  vera: { roles: ['viewer', 'sources'], tenant: '*' },
  tito: { roles: ['operator'], tenant: 'acme' },
  nina: { roles: ['operator'], tenant: [42] },
  olga: { roles: ['operator'], tenant: { id: 42 } },
  noa: { roles: ['operator'] },
};
const server = createServer().listen(0, '127.0.0.1');
await once(server, 'listening');
const issuer = `http://127.0.0.1:${server.address().port}`;
const redirect_uris = [`${process.argv[2]}/console/callback`], post_logout_redirect_uris = [`${process.argv[2]}/console/`];
const provider = new Provider(issuer, {
  clients: [
    { client_id: 'confidential', client_secret: 'se:cr+et/~?>', redirect_uris, post_logout_redirect_uris, id_token_signed_response_alg: 'ES256' },
    { client_id: 'public', token_endpoint_auth_method: 'none', redirect_uris, post_logout_redirect_uris, id_token_signed_response_alg: 'ES256' },
  ],
  jwks: { keys: [generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey.export({ format: 'jwk' })] },
  pkce: { required: () => true },
  claims: { openid: ['sub', 'roles', 'tenant', 'email'] },
  cookies: { keys: ['test'] },
  features: { devInteractions: { enabled: false }, rpInitiatedLogout: { // the default pages load a font from the internet
    logoutSource: (context, form) => void (context.body = `${form}<button form="op.logoutForm" name="logout" value="yes">Sign out</button>`),
    postLogoutSuccessSource: (context) => void (context.body = '<p>Signed out</p>') } },
  findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, email: `${sub}@example.com`, ...accounts[sub] }) }),
});
const handle = provider.callback();

server.on('request', async (request, response) => {
  if (!request.url.startsWith('/interaction/')) return handle(request, response);
  if (request.method === 'GET') {
    response.setHeader('Content-Type', 'text/html');
    return response.end('<form method="post"><input name="login" aria-label="login"><button>Log in</button></form>');
  }
  const accountId = new URLSearchParams(await text(request)).get('login');
  const { params } = await provider.interactionDetails(request, response);
  const grant = new provider.Grant({ accountId, clientId: params.client_id });
  grant.addOIDCScope('openid');
  await provider.interactionFinished(request, response, { login: { accountId }, consent: { grantId: await grant.save() } });
});
console.log(issuer);
process.stdin.on('end', () => process.exit()).resume();
