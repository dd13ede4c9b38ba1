/** `etcdctl make-mirror`. */
import { type Action, text, whole, yes } from "../command.ts";

export const makeMirror: Action = {
  name: "make-mirror",
  takes: "DESTINATION",
  summary: "Continuously mirror keys to another cluster; prints the number copied every 30 s",
  flags: [
    text("prefix", "Mirror only the keys with this prefix"),
    text("dest-prefix", "Prefix that replaces --prefix at the destination"),
    yes("no-dest-prefix", "Remove --prefix from the keys at the destination"),
    whole("rev", "Revision to start from, skipping the initial copy", "0"),
    whole("max-txn-ops", "Maximum number of operations in one transaction at the destination", "128"),
    text("dest-user", "User at the destination, as NAME or NAME:PASSWORD"),
    text("dest-password", "Password of --dest-user"),
    text("dest-cacert", "Path to the CA bundle that verifies the destination's certificate"),
    text("dest-cert", "Path to the client certificate for the destination"),
    text("dest-key", "Path to the private key of --dest-cert"),
    yes(
      "dest-insecure-transport",
      "Connect to the destination without TLS unless the URL or a certificate flag requires it",
      "true",
    ),
  ],
  examples: [["make-mirror --prefix /config/ http://10.1.0.1:2379", "Mirror a prefix to another cluster"]],
  load: async () => (await import("./make-mirror.ts")).handleMakeMirror,
};
