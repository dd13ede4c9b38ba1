/** Ends an npm script on another system. A script runs it before `exec`, which the shell of Windows does not have. */
if (process.platform !== "linux") {
  console.error(
    "argosy: this script needs Linux; to manage a cluster from here, install the client (docs/guide/installation.md)",
  );
  process.exit(1);
}
