/** Where the members of a new cluster meet: each writes its line, and the first ones to do so are the cluster (etcd.md 14.9, 17.2). */

export interface Registration {
  /** The member's id, in hex. */
  readonly id: string;
  /** `name=peerURL,name=peerURL` */
  readonly text: string;
}

/** Rejects with anything if it cannot be reached; the caller tries again. */
export interface Registry {
  /** For messages: the token at its place. */
  readonly place: string;
  /** How many members the cluster is to have, as text; null if nobody has said it. */
  size(): Promise<string | null>;
  /** In the order in which they were made. */
  list(): Promise<readonly Registration[]>;
  /** False if there is one of this id already. */
  register(registration: Registration): Promise<boolean>;
  /** Resolves when there may be something new since the last `list`. */
  changed(): Promise<void>;
}
