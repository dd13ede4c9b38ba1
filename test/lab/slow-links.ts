/** Links with a long round trip. The kernel of the test machine may lack netem, so a process behind a TUN device delays the packets. */
import { existsSync } from "node:fs";
import { type Host, until } from "./hosts.ts";

export const slowLinkSkipReason =
  existsSync("/usr/bin/python3") && existsSync("/dev/net/tun") ? null : "needs python3 and /dev/net/tun";

/** With a network as its last argument, it sends a packet for x.x.x.N to host N of that network. Otherwise the device gets it back. */
const relay = `import collections, fcntl, os, select, socket, struct, sys, time
name, delay, net = sys.argv[1], float(sys.argv[2]) / 1000, sys.argv[3:]
tun = os.open("/dev/net/tun", os.O_RDWR)
fcntl.ioctl(tun, 0x400454CA, struct.pack("16sH", name.encode(), 0x1001))
udp = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
udp.bind(("", 41641))
queue = collections.deque()
while True:
    ready = select.select([tun, udp], [], [], max(0, queue[0][0] - time.monotonic()) if queue else None)[0]
    try:
        if tun in ready: queue.append((time.monotonic() + delay, os.read(tun, 2000)))
        if udp in ready: os.write(tun, udp.recv(2000))
        while queue and queue[0][0] <= time.monotonic():
            packet = queue.popleft()[1]
            if packet[0] >> 4 != 4: continue
            if net: udp.sendto(packet, (f"{net[0]}.{packet[19]}", 41641))
            else: os.write(tun, packet)
    except OSError: pass
`;

async function startRelay(host: Host, device: string, words: string): Promise<void> {
  host.write("/opt/relay.py", relay);
  await host.must(`mkdir -p /dev/net; test -e /dev/net/tun || mknod /dev/net/tun c 10 200
    systemd-run -q --collect --unit relay --nice=-10 /usr/bin/python3 /opt/relay.py ${device} ${words}`);
  await until(
    `${host.name} has ${device}`,
    async () => (await host.exec(`ip link show ${device}`)).code === 0,
  );
}

export const vpnAddress = ({ name }: Host): string => `100.64.0.${name.slice(1)}`;

/** As Tailscale's: a TUN device with an MTU of 1280, a /32 address, and routes in a table of their own. The round trip is 100 ms. */
export async function startVpn(host: Host): Promise<void> {
  await startRelay(host, "vpn0", `50 ${host.ip.replace(/\.\d+$/, "")}`);
  await host.must(`set -e; ip address add ${vpnAddress(host)}/32 dev vpn0; ip link set vpn0 mtu 1280 up
    ip route add 100.64.0.0/24 dev vpn0 table 52; ip rule add priority 5270 lookup 52 || true`);
}

/** The device goes with its process. */
export async function stopVpn(host: Host): Promise<void> {
  await host.must("systemctl stop relay");
}

/** Delays the packets that the host sends to `network` by 100 ms, and gives them the source `address`. */
export async function makeDistant(host: Host, address: string, network: string): Promise<void> {
  await startRelay(host, "far0", "100");
  await host.must(`set -e; ip link set far0 up
    sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.far0.accept_local=1
    for device in all far0 eth0; do sysctl -qw net.ipv4.conf.$device.rp_filter=0; done
    ip address add ${address}/32 dev eth0
    ip route add ${network} dev far0 src ${address} table 100; ip rule add iif lo lookup 100`);
}
