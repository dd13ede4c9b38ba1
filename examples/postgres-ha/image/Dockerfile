FROM docker.io/library/debian:12-slim
# The fixed user ID keeps existing volumes readable after a rebuild.
RUN useradd --system --uid 999 --user-group --home-dir /var/lib/postgresql postgres \
 && apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends patroni postgresql-15 python3-etcd \
 && rm -rf /var/lib/apt/lists/* /var/lib/postgresql/15
COPY leader-lock.py no-dns-cache.py /usr/local/src/
RUN cat /usr/local/src/*.py >>/usr/lib/python3/dist-packages/patroni/dcs/etcd3.py
COPY --chmod=755 entrypoint create-database copy-database /usr/local/bin/
ENV PATH=/usr/lib/postgresql/15/bin:$PATH PATRONICTL_CONFIG_FILE=/etc/patroni.yml
USER postgres
ENTRYPOINT ["entrypoint"]
CMD ["patroni", "/etc/patroni.yml"]
