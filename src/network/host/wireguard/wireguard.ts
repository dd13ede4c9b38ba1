/** WireGuard devices by generic netlink: what rtnetlink does not say of them. Methods throw NetlinkError and WireguardError. */
import type { KeyRotation } from "../../core/backends/backend.ts";
import type { WireguardDevice, WireguardPeer } from "../../core/kernel-state.ts";
import type { Libc } from "../netlink/libc.ts";
import { RequestSocket } from "../netlink/request-socket.ts";
import { NETLINK_GENERIC } from "../netlink/socket.ts";
import { rotatedKey, type WireguardKey, wireguardKey } from "./key-file.ts";
import {
  decodeFamily,
  decodeWireguard,
  encodeAccess,
  encodeDeviceQuery,
  encodeDeviceSetup,
  encodeFamilyQuery,
  encodePeer,
  encodePeerRemoval,
  mergePeers,
  nlctrl,
  type WireguardAccess,
} from "./messages.ts";

/** Where the private key is, unless WIREGUARD_KEY_FILE says otherwise. */
export const keyPathDefault = "/run/flannel/wgkey";

export class Wireguard {
  readonly #libc: Libc;
  readonly #keyPath: string;
  /** Opened at the first use: most hosts have no such devices. */
  #socket: RequestSocket | null = null;
  #family = 0;
  #key: WireguardKey | null = null;
  /** The key of each device. After a rotation, a device keeps its old key until the host's lease has the new one. */
  readonly #deviceKeys = new Map<string, WireguardKey>();
  /** Ports of our devices. */
  readonly #ports = new Map<string, number>();
  /**
   * Where we last told each device to find each peer. The device itself follows a peer that answers from elsewhere, which is no damage.
   */
  readonly #told = new Map<string, WireguardPeer>();

  constructor(options: { readonly keyPath: string }, modules: { readonly libc: Libc }) {
    this.#keyPath = options.keyPath;
    this.#libc = modules.libc;
  }

  /** By which peers know this host; made if there is none. */
  get publicKey(): string {
    return this.#ownKey().publicKey;
  }

  /** Replaces the key file unless this request has been carried out before. Returns the public key. */
  rotate(rotation: KeyRotation): string {
    this.#key = rotatedKey(this.#keyPath, rotation);
    return this.#key.publicKey;
  }

  setKey(name: string, publicKey: string): void {
    this.#useKey(name, publicKey);
    this.#set(`replace the key of ${name}`, encodeAccess(this.#access(name)));
  }

  /** Gives a new device its key and port. */
  setUp(device: WireguardDevice): void {
    this.#family = 0;
    this.#ports.set(device.name, device.port);
    this.#useKey(device.name, device.publicKey);
    this.#set(`set up ${device.name}`, encodeDeviceSetup(this.#access(device.name)));
  }

  setPeer(peer: WireguardPeer): void {
    this.#told.set(placeOf(peer), peer);
    this.#set(`set peer ${peer.publicKey} of ${peer.device}`, encodePeer(this.#access(peer.device), peer));
  }

  deletePeer({ device, publicKey }: WireguardPeer): void {
    this.#told.delete(placeOf({ device, publicKey }));
    this.#set(`delete peer ${publicKey} of ${device}`, encodePeerRemoval(this.#access(device), publicKey));
  }

  /** What the device of that name is like. */
  read(name: string): { publicKey: string | null; port: number | null; peers: WireguardPeer[] } {
    this.#family = 0;
    const request = { type: this.#familyNumber(), flags: 0, operation: `read ${name}` };
    const parts = this.#open().dump({ ...request, parts: encodeDeviceQuery(name) }, decodeWireguard);
    const port = parts.find((part) => part.port !== null)?.port ?? null;
    if (port !== null) this.#ports.set(name, port);
    const peers = mergePeers(parts).map((found) => {
      const { address, port } =
        this.#told.get(placeOf({ device: name, publicKey: found.publicKey })) ?? found;
      return { ...found, device: name, address, port };
    });
    return {
      publicKey: parts.find((part) => part.publicKey !== null)?.publicKey ?? null,
      port,
      peers,
    };
  }

  close(): void {
    this.#socket?.close();
  }

  #set(operation: string, parts: Buffer[]): void {
    this.#open().change({ operation, type: this.#familyNumber(), flags: 0, parts });
  }

  #access(name: string): WireguardAccess {
    const key = this.#deviceKeys.get(name) ?? this.#ownKey();
    this.#deviceKeys.set(name, key);
    return { name, privateKey: key.privateKey, port: this.#ports.get(name) ?? 0 };
  }

  #useKey(name: string, publicKey: string): void {
    if (this.#deviceKeys.get(name)?.publicKey !== publicKey) this.#deviceKeys.set(name, this.#ownKey());
  }

  #ownKey(): WireguardKey {
    this.#key ??= wireguardKey(this.#keyPath);
    return this.#key;
  }

  #open(): RequestSocket {
    this.#socket ??= new RequestSocket(this.#libc, NETLINK_GENERIC);
    return this.#socket;
  }

  /** The number changes when the module is reloaded, so `setUp` and `read` discard it: one of them comes first for any new device. */
  #familyNumber(): number {
    if (this.#family !== 0) return this.#family;
    const request = { operation: "look up WireGuard", type: nlctrl, flags: 0 };
    this.#family =
      this.#open().query({ ...request, parts: encodeFamilyQuery("wireguard") }, decodeFamily) ?? 0;
    return this.#family;
  }
}

function placeOf({ device, publicKey }: Pick<WireguardPeer, "device" | "publicKey">): string {
  return `${device} ${publicKey}`;
}
