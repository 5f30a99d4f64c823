# A ledger for development and tests: `bankctl dev up`, without TLS. See docs/guide/container.md.
# packaging/container/build makes the same image from prebuilt programs.
#
#   docker build -t raftbank .
#   docker run -p 127.0.0.1:8645:8645 -e BANKCTL_DEV_TOKEN=test raftbank --asset EUR

FROM docker.io/library/rust:1.95-bookworm AS build
WORKDIR /src
COPY . .
RUN cargo build --release --locked && packaging/container/assemble target/release /image

FROM scratch
COPY --from=build /image/root/ /
COPY --from=build --chown=10001:10001 /image/data/ /data/
ENV PATH=/usr/bin
USER 10001:10001
# Every bankctl command finds the cluster here, in ./raftbank-dev.
WORKDIR /data
VOLUME /data
EXPOSE 8645
HEALTHCHECK --interval=2s --timeout=5s --start-period=60s CMD ["bankctl", "dev", "health", "--timeout", "4s"]
ENTRYPOINT ["bankctl", "dev", "up", "--listen", "0.0.0.0:8645"]
