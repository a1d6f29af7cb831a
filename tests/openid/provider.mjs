// A real OpenID provider on this machine, for the tests. It knows one client, and lets anybody in: whoever signs in as `ada` has
// the address ada@example.com. Only `bob` is in a group, `guards`. Prints its own address.
//
//     node provider.mjs FOLDER-WITH-NODE_MODULES CLIENT-SECRET REDIRECT-ADDRESS

import { createServer } from "node:http";
import { pathToFileURL } from "node:url";

const [modules, secret, redirect] = process.argv.slice(2);
const { default: Provider } = await import(pathToFileURL(`${modules}/oidc-provider/lib/index.js`));

const server = createServer();
server.listen(0, "127.0.0.1", () => {
  const issuer = `http://127.0.0.1:${server.address().port}`;
  const provider = new Provider(issuer, {
    clients: [{ client_id: "holdfast", client_secret: secret, redirect_uris: [redirect] }],
    claims: { email: ["email", "email_verified"], groups: ["groups"] },
    conformIdTokenClaims: false,
    cookies: { keys: [secret] },
    findAccount: (_, id) => ({
      accountId: id,
      claims: () => ({ sub: id, email: `${id}@example.com`, email_verified: id !== "eve", groups: id === "bob" ? ["guards"] : [] }),
    }),
  });
  server.on("request", provider.callback());
  console.log(issuer);
});
