# Two stages: the first builds the executable from a checkout, the second holds it and the libraries that it needs.
#
#   docker build -t argosy .
#   docker run --rm -p 2379:2379 -v argosy:/data argosy
#
# Units would run inside the container, where there is nothing to run: put the executable into an image of your own for that, and leave out
# --units off. To schedule units and the overlay on the host itself give it the host:
#   docker run -d --restart always --net host --privileged -v argosy:/data -v /etc/machine-id:/etc/machine-id:ro \
#     -v /run/systemd:/run/systemd -v /run/fleet:/run/fleet -v /run/flannel:/run/flannel argosy run --data-dir /data
# The volume holds the store, and the machine id makes every such container the same machine to the cluster. The image includes nft for the
# overlay's firewall rules. Units keep running when the container stops.

FROM node:20-bookworm AS build
RUN apt-get update && apt-get install -y --no-install-recommends binutils ca-certificates nftables && rm -rf /var/lib/apt/lists/*
WORKDIR /argosy
# First what the dependencies depend on, so that they are fetched again only when it changes.
COPY package.json package-lock.json ./
RUN npm ci --ignore-scripts --no-audit --no-fund
COPY . .
RUN npm run build
# The whole image: the executable, nft, the loader and libraries that ldd names for them, the CA bundle, and empty directories.
RUN set -eu; root=/image; mkdir -p "$root/usr/bin" "$root/data" "$root/tmp" "$root/etc" "$root/run" "$root/var"; \
    chmod 1777 "$root/tmp"; ln -s ../run "$root/var/run"; \
    cp dist/agent "$root/usr/bin/agent"; \
    { echo /usr/sbin/nft; echo /etc/protocols; echo /etc/ssl/certs/ca-certificates.crt; { ldd dist/agent; ldd /usr/sbin/nft; } | grep -o '/[^ ]*'; } \
      | sort -u | while read -r file; do cp -L --parents "$file" "$root"; done; \
    printf '127.0.0.1 localhost\n::1 localhost\n' > "$root/etc/hosts"; \
    printf 'root:x:0:0:root:/:/usr/bin/agent\n' > "$root/etc/passwd"

FROM scratch
COPY --from=build /image/ /
ENV PATH=/usr/bin
VOLUME /data
EXPOSE 2379 2380
ENTRYPOINT ["/usr/bin/agent"]
# Inside a container loopback reaches nobody: serve on all addresses. A cluster gives its own flags in place of these.
CMD ["run", "--data-dir", "/data", "--units", "off", "--listen-client-urls", "http://0.0.0.0:2379", "--advertise-client-urls", "http://127.0.0.1:2379"]
