/**
 * Tells the service manager that the service is up: READY=1 to the datagram socket of $NOTIFY_SOCKET (sd_notify(3)). Node has no unix
 * datagrams, so this goes through koffi, which is loaded only where somebody listens.
 */
import { messageOf } from "../../base/errors.ts";
import type { Logger } from "../../base/ports.ts";

const unixFamily = 1;
/** SOCK_DGRAM | SOCK_CLOEXEC */
const datagramType = 0o2000002;
/** MSG_NOSIGNAL */
const noSignal = 0x4000;

/** Does nothing without a listener. A listener that is gone is a line in the log. */
export async function notifyReady(
  logger: Logger,
  path: string | undefined = process.env.NOTIFY_SOCKET,
): Promise<void> {
  if (!path) return;
  try {
    const { libc, errno: lastErrno } = await import("../../host/libc.ts");
    const socket = libc.func("int socket(int, int, int)");
    const sendto = libc.func("long sendto(int, const void *, size_t, int, const void *, uint32_t)");
    const close = libc.func("int close(int)");
    const address = addressOf(path);
    const message = Buffer.from("READY=1");
    const fd = socket(unixFamily, datagramType, 0);
    const sent = sendto(fd, message, message.length, noSignal, address, address.length);
    const errno = lastErrno();
    close(fd);
    if (sent !== message.length) throw new Error(`errno ${errno}`);
  } catch (error) {
    logger.warn(
      { path, error: messageOf(error) },
      "failed to send readiness notification to the service manager",
    );
  }
}

/** struct sockaddr_un. A path that begins with @ is a name without a file. */
function addressOf(path: string): Buffer {
  const family = Buffer.alloc(2);
  family.writeUInt16LE(unixFamily);
  const name = path.startsWith("@") ? `\0${path.slice(1)}` : `${path}\0`;
  return Buffer.concat([family, Buffer.from(name)]);
}
