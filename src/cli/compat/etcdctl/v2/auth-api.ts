/** /v2/auth (etcd.md 14.8). */
import { parseAnswer, type V2Answer, type V2Cluster } from "./cluster.ts";
import { AnswerError } from "./cluster-error.ts";
import { elementOf } from "./escape.ts";

export interface V2Role {
  readonly role: string;
  readonly permissions: Permissions;
}

export interface Permissions {
  readonly kv: { readonly read: readonly string[] | null; readonly write: readonly string[] | null };
}

export interface V2User {
  readonly user: string;
  readonly roles?: readonly V2Role[] | null;
}

/** What changes at a user; the body of the request. */
export interface UserChange {
  readonly user: string;
  readonly password?: string;
  readonly roles?: null;
  readonly grant?: readonly string[];
  readonly revoke?: readonly string[];
}

export interface RoleChange extends V2Role {
  readonly grant?: Permissions;
  readonly revoke?: Permissions;
}

export async function usersOf(cluster: V2Cluster): Promise<readonly V2User[]> {
  return (await read<{ readonly users: readonly V2User[] | null }>(cluster, "users")).users ?? [];
}

export function userNamed(cluster: V2Cluster, name: string): Promise<V2User> {
  return read(cluster, `users/${elementOf(name)}`);
}

/** Made if it was not there. */
export async function putUser(cluster: V2Cluster, change: UserChange): Promise<void> {
  await write(cluster, "PUT", `users/${elementOf(change.user)}`, change);
}

export async function removeUser(cluster: V2Cluster, name: string): Promise<void> {
  await write(cluster, "DELETE", `users/${elementOf(name)}`);
}

export async function rolesOf(cluster: V2Cluster): Promise<readonly V2Role[]> {
  const answer = await cluster.send({ method: "GET", path: "/v2/auth/roles" });
  // The one answer whose message etcd's own does not show.
  if (answer.status !== 200) throw new AnswerError(`unexpected status code ${answer.status}`, answer.status);
  return parseAnswer<{ readonly roles: readonly V2Role[] | null }>(answer).roles ?? [];
}

export function roleNamed(cluster: V2Cluster, name: string): Promise<V2Role> {
  return read(cluster, `roles/${elementOf(name)}`);
}

export async function putRole(cluster: V2Cluster, change: RoleChange): Promise<void> {
  await write(cluster, "PUT", `roles/${elementOf(change.role)}`, change);
}

export async function removeRole(cluster: V2Cluster, name: string): Promise<void> {
  await write(cluster, "DELETE", `roles/${elementOf(name)}`);
}

export async function switchAuth(cluster: V2Cluster, on: boolean): Promise<void> {
  await write(cluster, on ? "PUT" : "DELETE", "enable");
}

async function read<Body>(cluster: V2Cluster, what: string): Promise<Body> {
  return parseAnswer<Body>(accepted(await cluster.send({ method: "GET", path: `/v2/auth/${what}` })));
}

async function write(
  cluster: V2Cluster,
  method: "PUT" | "DELETE",
  what: string,
  body?: object,
): Promise<void> {
  const json = body && { type: "application/json", text: JSON.stringify(body) };
  accepted(await cluster.send({ method, path: `/v2/auth/${what}`, ...(json ? { body: json } : {}) }));
}

/** Throws AnswerError with the server's message. */
function accepted(answer: V2Answer): V2Answer {
  if (answer.status === 200 || answer.status === 201) return answer;
  const { message } = parseAnswer<{ readonly message?: string }>(answer);
  throw new AnswerError(message ?? `unexpected status code ${answer.status}`, answer.status);
}
