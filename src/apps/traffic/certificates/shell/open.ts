/** The real cryptography and network behind the ports. */
import { AcmeClient } from "./acme-client.ts";
import { DnsCommand, type DnsCommandModules } from "./dns-command.ts";
import { checkName } from "./name-check.ts";
import { pki } from "./pki.ts";
import type { CertificatePorts } from "./ports.ts";

export { CertificateOperations } from "./operations.ts";

export function realPorts(modules: DnsCommandModules): CertificatePorts {
  return {
    pki,
    checkName,
    openAcme: (options) => new AcmeClient(options, modules.clock),
    openDns: (command, environment, signal) => new DnsCommand({ command, environment, signal }, modules),
  };
}
