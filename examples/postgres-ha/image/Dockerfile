FROM docker.io/library/debian:13-slim
# This must match existing volumes. Debian 13 has only PostgreSQL 17, so 15 comes from Debian 12's archive.
ARG POSTGRES_VERSION=15
COPY debian-12.list /etc/apt/sources.list.d/
# The fixed user ID keeps existing volumes readable after a rebuild.
RUN useradd --system --uid 999 --user-group --home-dir /var/lib/postgresql postgres \
 && apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends patroni postgresql-$POSTGRES_VERSION python3-etcd \
 && rm -rf /var/lib/apt/lists/* /var/lib/postgresql/$POSTGRES_VERSION
COPY no-dns-cache.py keep-last-standby.py /usr/local/src/
RUN cat /usr/local/src/no-dns-cache.py >>/usr/lib/python3/dist-packages/patroni/dcs/etcd3.py \
 && cat /usr/local/src/keep-last-standby.py >>/usr/lib/python3/dist-packages/patroni/ha.py
COPY --chmod=755 entrypoint create-database copy-database step-down /usr/local/bin/
ENV POSTGRES_VERSION=$POSTGRES_VERSION PATH=/usr/lib/postgresql/$POSTGRES_VERSION/bin:$PATH PATRONICTL_CONFIG_FILE=/etc/patroni.yml
USER postgres
ENTRYPOINT ["entrypoint"]
CMD ["patroni", "/etc/patroni.yml"]
