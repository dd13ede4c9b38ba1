/**
 * TLS on connections that somebody else accepts: raw sockets in, plain ones out, once their clients are let in. What they
 * speak then is not this module's business.
 */

import { constants, X509Certificate } from "node:crypto";
import type { Socket } from "node:net";
import { createServer, type DetailedPeerCertificate, type TLSSocket } from "node:tls";
import { unmapped } from "../../base/address-text.ts";
import { errnoOf, messageOf } from "../../base/errors.ts";
import { LimitedLog } from "../../base/limited-log.ts";
import type { Clock, Logger } from "../../base/ports.ts";
import { comesFrom, commonName, refusalOf, revocationOf } from "./admission.ts";
import { setClientCertificate } from "./client-certificate.ts";
import { chainMax, clientChainProblem } from "./client-chain.ts";
import type { FreshFiles } from "./fresh-files.ts";
import { HandshakeTurns } from "./handshake-turns.ts";
import { type PortSecrets, portFiles, readPort } from "./port-files.ts";
import type { PortTls } from "./port-tls.ts";
import { selfSignedFiles } from "./self-signed.ts";
import { clientAnchors } from "./trust.ts";

/** For the whole handshake. */
const handshakeMs = 10_000;

/** Takes a connection over. `user` is the common name of its certificate, where that says who calls. */
export type Secured = (socket: Socket, user: string | null) => void;

/** Further rules for a port that requires client certificates. */
export interface TlsPolicy {
  /** Why a verified certificate may not connect, or null. Never rejects. */
  admit(socket: Socket, certificate: X509Certificate): Promise<string | null>;
  /** Takes over the connections without a certificate, which are otherwise closed. */
  readonly anonymous?: (socket: Socket) => void;
}

export interface TlsPortModules {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly policy?: TlsPolicy | undefined;
}

export class TlsPort {
  readonly #policy: TlsPolicy | undefined;
  readonly #options: PortTls;
  readonly #files: FreshFiles<PortSecrets>;
  readonly #clock: Clock;
  readonly #refusals: LimitedLog;

  /** Reads the files, or makes them. Throws TlsFileError. */
  constructor(options: PortTls, modules: TlsPortModules) {
    this.#policy = modules.policy;
    const { identity } = options;
    const files = identity.type === "files" ? identity : selfSignedFiles(identity);
    this.#options = options;
    this.#clock = modules.clock;
    this.#refusals = new LimitedLog({ message: "rejected TLS connection", counter: "refusals" }, modules);
    this.#files = portFiles(options, { files, logger: modules.logger });
    this.#files.current();
  }

  /** What to do with raw connections, so that `secured` gets them. Those that are refused are closed. */
  server(secured: Secured): (raw: Socket) => void {
    let secrets = this.#files.current();
    let anchors = clientAnchors(secrets.authorities, Date.now());
    // A resumed session lacks the intermediate certificates that the second verification needs.
    const noTickets = this.#options.requireCertificate ? constants.SSL_OP_NO_TICKET : 0;
    // In a second handshake, a client could present another certificate.
    const secureOptions = noTickets | constants.SSL_OP_NO_RENEGOTIATION;
    const server = createServer({
      secureOptions,
      ...secrets.context,
      ca: anchors.ca,
      requestCert: this.#options.requireCertificate,
      // Judged below, to say why in the log.
      rejectUnauthorized: false,
      handshakeTimeout: handshakeMs,
      ALPNCallback(this: TLSSocket, { protocols }) {
        // Node remembers the address once it was read, and has none for a socket that is already closed.
        void this.remoteAddress;
        return protocolOf(protocols);
      },
    });
    server.on("secureConnection", (socket) => void this.#admit(socket, secured));
    // A client that only checks whether the port is open sends nothing, and never gets this far.
    server.on("tlsClientError", (error, socket) => this.#refuse(socket, handshakeProblem(error)));
    const begin = (raw: Socket): void => {
      const now = this.#files.current();
      if (now !== secrets || Date.now() >= anchors.untilMs) {
        anchors = clientAnchors(now.authorities, Date.now());
        server.setSecureContext({ secureOptions, ...now.context, ca: anchors.ca });
      }
      secrets = now;
      server.emit("connection", raw);
    };
    const turns = new HandshakeTurns({ silenceMs: handshakeMs }, { clock: this.#clock, begin });
    return (raw) => turns.add(raw);
  }

  /** Never rejects. */
  async #admit(socket: TLSSocket, secured: Secured): Promise<void> {
    socket.on("error", () => {}); // `close` follows
    const { requireCertificate, checkAddress, namesUser } = this.#options;
    if (!requireCertificate) {
      secured(socket, null);
      return;
    }
    // First, because Node forgets the rest of the chain in getPeerX509Certificate (nodejs/node#65579).
    const presented = socket.authorized ? null : socket.getPeerCertificate(true);
    const certificate = socket.getPeerX509Certificate();
    if (certificate === undefined) {
      if (this.#policy?.anonymous) this.#policy.anonymous(socket);
      else this.#refuse(socket, "client did not present a certificate");
      return;
    }
    const secrets = this.#files.current();
    const problem =
      (presented && verifyAgain(presented, String(socket.authorizationError), secrets)) ??
      revocationOf(certificate, secrets) ??
      refusalOf(certificate, this.#options) ??
      (this.#policy ? await this.#policy.admit(socket, certificate) : null);
    if (problem !== null) {
      this.#refuse(socket, problem);
      return;
    }
    const { remoteAddress } = socket;
    if (checkAddress && remoteAddress !== undefined && !(await comesFrom(certificate, remoteAddress))) {
      this.#refuse(
        socket,
        `the certificate (${certificate.subjectAltName}) is not valid for the remote address`,
      );
      return;
    }
    setClientCertificate(socket, certificate);
    if (!socket.destroyed) secured(socket, namesUser ? commonName(certificate) : null);
  }

  #refuse(socket: Socket, error: string): void {
    const { remoteAddress } = socket;
    socket.destroy();
    this.#refusals.warn({ remoteAddress: remoteAddress && unmapped(remoteAddress), error }, error);
  }
}

/** Null if Go would accept the certificate that OpenSSL has rejected; else the reason, with OpenSSL's code. */
function verifyAgain(
  presented: DetailedPeerCertificate,
  code: string,
  { authorities }: PortSecrets,
): string | null {
  try {
    const leaf = new X509Certificate(presented.raw);
    const sent: X509Certificate[] = [];
    for (
      let next = presented.issuerCertificate;
      next?.raw && sent.length < chainMax;
      next = next.issuerCertificate
    )
      sent.push(new X509Certificate(next.raw));
    const problem = clientChainProblem(leaf, { sent, authorities }, Date.now());
    return problem && `${problem} (${code})`;
  } catch (error) {
    return `the certificate cannot be parsed: ${messageOf(error)} (${code})`;
  }
}

function handshakeProblem(error: Error & { reason?: string }): string {
  const code = errnoOf(error);
  if (code === "ECONNRESET")
    return "the client closed the connection during the handshake; it may not trust this port's certificate";
  if (code === "ERR_SSL_HTTP_REQUEST" || code === "ERR_SSL_WRONG_VERSION_NUMBER")
    return `the client does not speak TLS (${error.reason}); it must use https://`;
  return error.reason ?? messageOf(error);
}

/** Throws TlsFileError for files that cannot be used. Changes nothing. */
export function assertPortUsable(options: PortTls): void {
  if (options.identity.type === "files") readPort(options, options.identity);
}

/**
 * Who offers HTTP/1.1 beside HTTP/2 is a browser or curl, and wants pages; gRPC offers only HTTP/2. Who offers neither is
 * refused, who offers nothing is known by what it says (store/api/listener.ts).
 */
function protocolOf(offered: readonly string[]): string | undefined {
  return ["http/1.1", "h2"].find((protocol) => offered.includes(protocol));
}
