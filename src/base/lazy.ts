/** Something that is opened at its first use. */

export interface Lazy<Value> {
  (): Promise<Value>;
  /** Undefined until the first call. */
  readonly opened?: Promise<Value> | undefined;
}

/** Shares one run of `open` among its callers, and runs it again after a failure. */
export function lazy<Value>(open: () => Promise<Value>): Lazy<Value> {
  const get = (): Promise<Value> =>
    (get.opened ??= open().catch((error: unknown) => {
      get.opened = undefined;
      throw error;
    }));
  get.opened = undefined as Promise<Value> | undefined;
  return get;
}
