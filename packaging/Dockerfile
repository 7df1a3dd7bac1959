# SPDX-License-Identifier: Apache-2.0
# A container image for one node, built from the packages of `./dev package`:
#   docker build -t firn -f packaging/Dockerfile build/package/debian
# Unlike a release's image, which has only the program, glibc and BusyBox, this one has apt. You can
# therefore add packages, such as RocksDB's library for `firn import`.
FROM debian:12-slim
COPY firn_*.deb /tmp/
RUN apt-get update \
  && apt-get install -y --no-install-recommends ca-certificates /tmp/firn_*.deb \
  && ln -s /usr/bin/firn /usr/local/bin/etcd \
  && rm -rf /tmp/firn_*.deb /var/lib/apt/lists/*

# A release's image shares the rest of this file (release/image.py).
# kubeadm's keys and data directory belong to root: build its image with --build-arg RUN_AS=root.
ARG RUN_AS=firn
USER $RUN_AS
WORKDIR /var/lib/firn
VOLUME /var/lib/firn
# Clients, peers, and status pages with metrics.
EXPOSE 7101 7201 7301
# Every setting of `firn serve`, including certificates, has an environment variable. With these
# addresses, the node starts only with certificates or with FIRN_INSECURE=true.
ENV FIRN_DATA=/var/lib/firn \
  FIRN_LISTEN=0.0.0.0:7101 \
  FIRN_PEER_LISTEN=0.0.0.0:7201 \
  FIRN_HTTP_LISTEN=0.0.0.0:7301

STOPSIGNAL SIGTERM
# With TLS, this needs the FIRN_CLIENT_TLS_* variables, and a node certificate that names 127.0.0.1.
HEALTHCHECK --interval=10s --timeout=5s --start-period=60s \
  CMD ["firn", "status", "--node", "127.0.0.1:7101"]
# Advertises the container's host name by default.
ENTRYPOINT ["/bin/sh", "-c", "export FIRN_ADVERTISE=\"${FIRN_ADVERTISE:-$(hostname):7101}\" FIRN_PEER_ADVERTISE=\"${FIRN_PEER_ADVERTISE:-$(hostname):7201}\"; exec firn \"$@\"", "firn"]
CMD ["serve"]
