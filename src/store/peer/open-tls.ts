/** TLS for the peer port, and for connections to peers. */
import { dialing } from "../../host/tls/dialing.ts";
import type { PeerTls } from "../../host/tls/port-tls.ts";
import type { TlsPortModules } from "../../host/tls/tls-port.ts";
import { TlsPort } from "../../host/tls/tls-port.ts";
import type { PeerSecurity } from "./transport.ts";

/** Throws TlsFileError. */
export function openPeerTls({ port, dial }: PeerTls, modules: TlsPortModules): PeerSecurity {
  return { front: port && new TlsPort(port, modules), dialing: dialing(dial, modules) };
}
