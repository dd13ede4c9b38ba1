/**
 * In its default mode, a socket sets "don't fragment" only on messages that fit the path MTU as a whole. Runs of datagrams would
 * lack the flag, and routers would fragment them instead of reporting the MTU. The batched path therefore enforces the flag, and
 * returns to the default mode for a datagram that is too large, which the kernel then fragments (ip(7), IP_MTU_DISCOVER).
 */
import { libc } from "../../../host/libc.ts";

const SOL_IP = 0;
const IP_MTU_DISCOVER = 10;
const IP_PMTUDISC_WANT = 1;
const IP_PMTUDISC_DO = 2;

export class DontFragment {
  readonly #socket: number;
  readonly #default = new Int32Array(1);
  readonly #enforced: Int32Array;
  readonly #setsockopt: (
    fd: number,
    level: number,
    option: number,
    value: Int32Array,
    length: number,
  ) => number = libc.func("int setsockopt(int, int, int, const void *, uint32_t)");

  constructor(socket: number) {
    this.#socket = socket;
    libc.func("int getsockopt(int, int, int, void *, void *)")(
      socket,
      SOL_IP,
      IP_MTU_DISCOVER,
      this.#default,
      Int32Array.of(4),
    );
    // A host with net.ipv4.ip_no_pmtu_disc has another default, and keeps it.
    this.#enforced = this.#default[0] === IP_PMTUDISC_WANT ? Int32Array.of(IP_PMTUDISC_DO) : this.#default;
    this.enforce();
  }

  enforce(): void {
    this.#setsockopt(this.#socket, SOL_IP, IP_MTU_DISCOVER, this.#enforced, 4);
  }

  allowFragments(): void {
    this.#setsockopt(this.#socket, SOL_IP, IP_MTU_DISCOVER, this.#default, 4);
  }
}
