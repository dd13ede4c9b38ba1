/** /v2/members (etcd.md 14.7). */

import { jsonOrNull } from "../../../../base/json.ts";
import { parseAnswer, type V2Answer, type V2Cluster, type V2Request } from "./cluster.ts";
import { AnswerError } from "./cluster-error.ts";

export interface V2Member {
  readonly id: string;
  /** Empty as long as it has not started. */
  readonly name: string;
  readonly peerURLs: readonly string[];
  readonly clientURLs: readonly string[];
}

const path = "/v2/members";

export async function membersOf(cluster: V2Cluster): Promise<readonly V2Member[]> {
  const answer = await ask(cluster, { method: "GET", path }, [200]);
  return parseAnswer<{ readonly members: readonly V2Member[] | null }>(answer).members ?? [];
}

/** The leader's id. Throws ClusterError when there is none. */
export async function leaderOf(cluster: V2Cluster): Promise<string> {
  return parseAnswer<V2Member>(await ask(cluster, { method: "GET", path: `${path}/leader` }, [200])).id;
}

export async function addMember(cluster: V2Cluster, peerUrl: string): Promise<V2Member> {
  const request = { method: "POST", path, body: peerUrls([peerUrl]), once: true } as const;
  return parseAnswer<V2Member>(await ask(cluster, request, [201]));
}

export async function removeMember(cluster: V2Cluster, id: string): Promise<void> {
  await ask(cluster, { method: "DELETE", path: `${path}/${id}`, once: true }, [204, 410]);
}

export async function updateMember(cluster: V2Cluster, id: string, urls: readonly string[]): Promise<void> {
  await ask(cluster, { method: "PUT", path: `${path}/${id}`, body: peerUrls(urls) }, [204]);
}

function peerUrls(urls: readonly string[]): { readonly type: string; readonly text: string } {
  return { type: "application/json", text: JSON.stringify({ peerURLs: urls }) };
}

/** Statuses whose answer says why in a message. */
const explained: readonly number[] = [400, 404, 409, 410, 415];

async function ask(cluster: V2Cluster, request: V2Request, expected: readonly number[]): Promise<V2Answer> {
  const answer = await cluster.send(request);
  if (expected.includes(answer.status)) return answer;
  const said = explained.includes(answer.status) ? messageIn(answer) : undefined;
  throw new AnswerError(said ?? `unexpected status code ${answer.status}`, answer.status);
}

function messageIn({ text }: V2Answer): string | undefined {
  return jsonOrNull(text)?.message;
}
