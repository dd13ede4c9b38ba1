/** `etcdctl make-mirror`. */
import { type Action, text, whole, yes } from "../command.ts";

export const makeMirror: Action = {
  name: "make-mirror",
  takes: "DESTINATION",
  summary:
    "Copy all keys to another cluster, and then every change, until this is stopped; prints every 30 s how many",
  flags: [
    text("prefix", "only keys that begin so"),
    text("dest-prefix", "what they begin with at the destination; the same unless given"),
    yes("no-dest-prefix", "there without the prefix"),
    whole("rev", "go on from this revision, leaving out what was before", "0"),
    whole("max-txn-ops", "most changes in one request to the destination", "128"),
    text("dest-user", "name, or name:password, at the destination"),
    text("dest-password", "password of --dest-user"),
    text("dest-cacert", "file of the authorities that signed the destination's certificate"),
    text("dest-cert", "file of the client's certificate for the destination"),
    text("dest-key", "file of that certificate's key"),
    yes("dest-insecure-transport", "no TLS there where neither URL nor files ask for it", "true"),
  ],
  examples: [["make-mirror --prefix /config/ http://10.1.0.1:2379", "to another site"]],
  load: async () => (await import("./make-mirror.ts")).handleMakeMirror,
};
