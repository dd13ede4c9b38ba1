# refused: mac_address
services:
  vpn:
    mac_address: 02:00:00:00:00:01
    image: localhost/vpn:1
    privileged: true
    cap_add: [NET_ADMIN]
    devices: [/dev/net/tun]
    sysctls:
      - net.ipv4.ip_forward=1
    ports:
      - 51820:51820/udp
