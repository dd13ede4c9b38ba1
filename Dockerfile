# Two stages: the first builds the executable from a checkout, the second holds it and the libraries that it needs.
#
#   docker build --build-arg ARGOSY_COMMIT=$(git rev-parse HEAD) -t argosy .
#   docker run -d --name argosy -v argosy:/data argosy
#   docker exec argosy agent status
#
# For a secured cluster, and for units and the overlay on the host, see "Run in a container" in docs/reference/platforms.md.

FROM node:20-bookworm AS build
RUN apt-get update && apt-get install -y --no-install-recommends binutils ca-certificates nftables && rm -rf /var/lib/apt/lists/*
WORKDIR /argosy
# First what the dependencies depend on, so that they are fetched again only when it changes.
COPY package.json package-lock.json ./
COPY build/bundled build/bundled
RUN npm ci --ignore-scripts --no-audit --no-fund
COPY . .
# For `agent version`: the build context has no .git.
ARG ARGOSY_COMMIT
RUN npm run build
RUN sh build/image-root.sh /image

FROM scratch
COPY --from=build /image/ /
ENV PATH=/usr/bin:/usr/sbin
VOLUME /data
EXPOSE 2379 2380
ENTRYPOINT ["/usr/bin/agent"]
# Listens only on loopback, unless `init` or `join` has prepared /data; then it serves the host's address with mutual TLS.
CMD ["run", "--data-dir", "/data", "--units", "off"]
