/** Ends an npm script on another system. A script runs it before `exec`, which the shell of Windows does not have. */
if (process.platform !== "linux") {
  const advice = process.platform === "darwin" ? "run npm run install-client" : "install a released client";
  console.error(
    `argosy: this script needs Linux; to manage a cluster from here, ${advice} (docs/guide/installation.md)`,
  );
  process.exit(1);
}
