// Reads a request with the official Standard Webhooks verifier or with the CloudEvents SDK. JSON in and out; see test_webhooks.py.
const library = require('node:module').createRequire(`${__dirname}/../../tools/node/`);
const { headers, body, secret } = JSON.parse(require('node:fs').readFileSync(0, 'utf8'));

const readers = {
  standardwebhooks({ Webhook, WebhookVerificationError }) {
    try {
      return new Webhook(secret).verify(body, headers);
    } catch (error) {
      if (error instanceof WebhookVerificationError) return null;
      throw error;
    }
  },
  cloudevents({ HTTP }) {
    // The HTTP binding requires percent-decoding, which this SDK leaves to its caller.
    for (const name in headers) if (name.startsWith('ce-')) headers[name] = decodeURIComponent(headers[name]);
    const event = HTTP.toEvent({ headers, body });
    event.validate();
    return event;
  },
};
console.log(JSON.stringify(readers[process.argv[2]](library(process.argv[2]))));
