# refused: cap_add sysctls devices privileged
services:
  vpn:
    image: localhost/vpn:1
    privileged: true
    cap_add: [NET_ADMIN]
    devices: [/dev/net/tun]
    sysctls:
      - net.ipv4.ip_forward=1
    ports:
      - 51820:51820/udp
