/** `--peer-urls` of a member. */
import { badArguments, CtlError, exitCode } from "../exit.ts";
import type { Given } from "../given.ts";

/** Throws CtlError if there are none, or one is no URL. */
export function peerUrlsOf(given: Given): string[] {
  const text = given.text("peer-urls");
  if (text === "") throw badArguments("member peer urls not provided");
  const urls = text.split(",");
  for (const url of urls) {
    if (url.startsWith(":"))
      throw new CtlError(exitCode.failed, `parse ${JSON.stringify(url)}: missing protocol scheme`);
    if (!/^(https?|unixs?):/.test(url))
      throw new CtlError(exitCode.failed, `URL scheme must be http, https, unix, or unixs: ${url}`);
  }
  return urls;
}
