/** A user's token lives for minutes, a lock or a mirror for days: it is replaced long before it runs out. */
import { KvError } from "../../../store/errors.ts";
import type { CallOptions } from "../../../store/kv.ts";

const renewEveryMs = 60_000;

export interface Identity {
  /** On whose behalf; always with the newest token. */
  readonly options: CallOptions;
  end(): void;
}

/** `login` gives a token, or null while nobody needs to be somebody. Throws what that throws the first time. */
export async function identify(
  user: string,
  login: () => Promise<string | null>,
  everyMs = renewEveryMs,
): Promise<Identity> {
  let token = await login();
  if (token === null) return { options: {}, end() {} };
  const timer = setInterval(() => {
    login().then(
      (next) => {
        token = next ?? token;
      },
      (error: unknown) => {
        // A server that is away for a moment: the next turn comes before the token is too old.
        if (!(error instanceof KvError)) throw error;
      },
    );
  }, everyMs);
  const caller = {
    user,
    authRevision: 0,
    get token() {
      return token!;
    },
  };
  return { options: { caller }, end: () => clearInterval(timer) };
}
