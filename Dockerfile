# Builds the two container images. See docs/guides/containers.md.
#
#   docker build --tag registry-agent .
#   docker build --tag registry-haproxy --target haproxy .
#
# Both commands compile the source tree. To use a distribution that is already built and includes a Java runtime,
# replace the "dist" stage: --build-context dist=target/with-runtime/registry

FROM debian:13-slim AS build
# binutils strips the native libraries. curl downloads Maven, and sends the requests that train the AOT caches.
RUN apt-get update \
    && apt-get install -y --no-install-recommends binutils ca-certificates curl make openjdk-25-jdk-headless \
    && rm -rf /var/lib/apt/lists/*
WORKDIR /src
COPY . .
# An AOT cache works only with the Java runtime that created it. "make dist" creates the image's runtime and its caches,
# so "make build" skips the caches.
RUN --mount=type=cache,target=/root/.m2,sharing=locked dev/install/maven.sh && make build AOT=no && make dist

FROM scratch AS dist
COPY --from=build /src/target/with-runtime/registry /

FROM debian:13-slim AS base
# Script checks and container health checks commonly use curl, which Consul's image also provides.
RUN apt-get update \
    && apt-get install -y --no-install-recommends ca-certificates curl iproute2 tini \
    && rm -rf /var/lib/apt/lists/*
COPY --from=dist / /opt/registry
RUN ln -s /opt/registry/bin/registry /opt/registry/bin/registry-haproxy /usr/local/bin \
    && ln -s registry /usr/local/bin/consul
# Like BusyBox's shell in Consul's image, Bash replaces itself with the last command of "sh -c". Debian's dash stays its
# parent and does not forward SIGTERM, so the program would be killed without a graceful shutdown.
RUN ln -sf bash /bin/sh

FROM base AS haproxy
# User 99 is the user of the official HAProxy image. Mode 1777 lets the container run as any other user.
RUN apt-get update \
    && apt-get install -y --no-install-recommends haproxy \
    && rm -rf /var/lib/apt/lists/* /etc/haproxy/haproxy.cfg \
    && groupmod --gid 99 haproxy \
    && usermod --uid 99 haproxy \
    && install -d -o haproxy -g haproxy -m 1777 /etc/haproxy /run/haproxy /var/lib/registry-haproxy
USER 99:99
VOLUME /var/lib/registry-haproxy
ENTRYPOINT ["tini", "--", "registry-haproxy"]
CMD ["run", "-exec"]

FROM base AS agent
# Health checks and scripts that were written for Consul's image also use its jq, nc and wget. That wget is BusyBox's.
# With GNU wget, --spider sends a HEAD request, which the API rejects.
RUN apt-get update \
    && apt-get install -y --no-install-recommends busybox jq netcat-openbsd \
    && rm -rf /var/lib/apt/lists/* \
    && ln -s /usr/bin/busybox /usr/local/bin/wget
# The user and group IDs are those of Consul's image, so existing volumes keep their owner. Mode 1777 lets the
# container run as any other user.
RUN groupadd --gid 1000 consul \
    && useradd --system --uid 100 --gid consul --home-dir /consul consul \
    && install -d -o consul -g consul /consul /consul/config \
    && install -d -o consul -g consul -m 1777 /consul/data
COPY deploy/packages/container/docker-entrypoint.sh /usr/local/bin/
# There is no USER instruction: the entry point needs root to change the owner of a bind mount, and then drops privileges.
VOLUME /consul/data
EXPOSE 8300 8301 8301/udp 8302 8302/udp 8500 8600 8600/udp
ENTRYPOINT ["tini", "--", "docker-entrypoint.sh"]
CMD ["agent", "-dev", "-client", "0.0.0.0"]
