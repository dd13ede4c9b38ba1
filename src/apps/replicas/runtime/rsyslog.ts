/** Keeps the replicas' output out of rsyslog's files. Unlike the journal they have no size limit, and are rotated only weekly. */
import { existsSync } from "node:fs";
import { replicaFacility } from "../driver/core/render.ts";

/** Sorts before the distribution's rules. */
export const rsyslogPath = "/etc/rsyslog.d/10-argosy.conf";
export const rsyslogRule: string = `${replicaFacility}.* stop`;

/** A file with other content is the operator's choice. */
export function lacksRsyslogRule(): boolean {
  return existsSync("/usr/sbin/rsyslogd") && !existsSync(rsyslogPath);
}
