# Build from the root of the repository:
#
#   docker build -f Packaging/container/Dockerfile -t apus .
#
# After `make stage` on Debian 12, `--build-arg PROGRAMS_FROM=host` saves the second compilation.
ARG PROGRAMS_FROM=build

FROM swift:6.3-bookworm AS build
RUN apt-get update && apt-get install -y --no-install-recommends make
WORKDIR /src
COPY Packaging/install-deps.sh Packaging/
# The script looks for this folder to decide whether RocksDB is needed.
RUN mkdir -p CShims/CRocksDB && Packaging/install-deps.sh
COPY . .
# For sources without git history: the commit that `apus --version` names.
ARG COMMIT
RUN make stage

FROM scratch AS host
# Docker's legacy builder also runs unused stages. With a file beside it, the pattern may match nothing.
COPY LICENSE .buil[d]/stage /src/.build/stage/

FROM ${PROGRAMS_FROM} AS programs

FROM debian:bookworm-slim
RUN apt-get update \
    && apt-get install -y --no-install-recommends \
        ca-certificates libargon2-1 libcrypt1 libcurl4 libjemalloc2 librocksdb7.8 libssl3 \
        liburing2 libyaml-0-2 libpq5 librdkafka1 \
    && rm -rf /var/lib/apt/lists/* \
    && groupadd --gid 10001 apus \
    && useradd --uid 10001 --gid apus --home-dir /var/lib/apus --shell /usr/sbin/nologin apus \
    && install -d -m 770 -o apus -g root /var/lib/apus
COPY --from=programs /src/.build/stage/bin /usr/local/bin
COPY --from=programs /src/.build/stage/share/doc /usr/local/share/doc
COPY Packaging/container/apus.yaml /etc/apus/apus.yaml
COPY Packaging/container/entrypoint.sh /usr/local/bin/apus-entrypoint

# The data is in a subdirectory, which the node creates and owns, whoever owns the volume.
ENV APUS_DATA_DIRECTORY=/var/lib/apus/data
# Numeric, so that Kubernetes can verify runAsNonRoot.
USER 10001:10001
WORKDIR /var/lib/apus
VOLUME /var/lib/apus
EXPOSE 1883 8083
HEALTHCHECK --interval=10s --timeout=5s --start-period=60s CMD ["apus", "health"]
ENTRYPOINT ["sh", "/usr/local/bin/apus-entrypoint"]
CMD ["serve", "--config", "/etc/apus/apus.yaml"]
