/** The real oauth2-proxy, with a minimal OpenID provider at which anyone can log in by typing a name. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { createServer } from "node:http";
import { homedir } from "node:os";
import { exportJWK, generateKeyPair, SignJWT } from "jose";
import { until } from "../../../../support/until.ts";

const prefix = `${homedir()}/.cache/argosy-test/oauth2-proxy`;
const program = `${prefix}/bin/oauth2-proxy`;

export const noOauth2Proxy =
  !existsSync(program) && `needs oauth2-proxy: micromamba create -y -p ${prefix} -c conda-forge oauth2-proxy`;

async function startProvider(): Promise<string> {
  const { publicKey, privateKey } = await generateKeyPair("RS256");
  const server = createServer(async (request, response) => {
    const { pathname, searchParams: query } = new URL(request.url, issuer);
    const send = (value) => response.setHeader("content-type", "application/json").end(JSON.stringify(value));
    if (pathname === "/keys") return send({ keys: [{ ...(await exportJWK(publicKey)), alg: "RS256" }] });
    if (pathname === "/login") {
      const form = `<form action="${query.get("redirect_uri")}"><input name="code" aria-label="User"><input type="hidden" name="state" value="${query.get("state")}"><button>Log in</button></form>`;
      return response.setHeader("content-type", "text/html").end(form);
    }
    if (pathname !== "/token")
      return send({
        issuer,
        authorization_endpoint: `${issuer}/login`,
        token_endpoint: `${issuer}/token`,
        jwks_uri: `${issuer}/keys`,
      });
    const user = new URLSearchParams((await request.toArray()).join("")).get("code");
    const token = new SignJWT({ email: `${user}@example.com`, email_verified: true, sub: user, aud: "tool" });
    token.setProtectedHeader({ alg: "RS256" }).setIssuer(issuer).setExpirationTime("1h");
    send({
      access_token: "token",
      token_type: "Bearer",
      expires_in: 3600,
      id_token: await token.sign(privateKey),
    });
  });
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  const issuer = `http://127.0.0.1:${server.address().port}`;
  return issuer;
}

/** With the options of docs/reference/ingress.md. */
export async function startOauth2Proxy() {
  const target = { address: "127.0.1.4", port: 4180 };
  const flags = `--http-address=${target.address}:${target.port} --upstream=static://202 --reverse-proxy --set-xauthrequest
    --skip-provider-button --provider=oidc --oidc-issuer-url=${await startProvider()} --client-id=tool --client-secret=secret
    --email-domain=example.com --cookie-secret=${"c".repeat(32)}`;
  const child = spawn(program, flags.split(/\s+/), { stdio: "ignore" });
  await until("oauth2-proxy listens", () =>
    fetch(`http://${target.address}:${target.port}/ping`).then(
      ({ ok }) => ok,
      () => false,
    ),
  );
  return { target, stop: () => child.kill() && once(child, "exit") };
}
