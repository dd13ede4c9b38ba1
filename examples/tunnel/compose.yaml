# Connects every host's proxy to a Cloudflare tunnel, so no host needs an open port.
services:
  cloudflared:
    image: docker.io/cloudflare/cloudflared:2025.11.1
    command: tunnel --no-autoupdate run
    # On the host's network, the tunnel reaches the proxy from 127.0.0.1, which no other container can.
    network_mode: host
    deploy:
      mode: global
    environment:
      TUNNEL_TOKEN_FILE: /run/secrets/tunnel-token
    secrets: [tunnel-token]

secrets:
  tunnel-token:
    external: true
