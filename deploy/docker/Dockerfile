# An image that contains only shoal. Build it from the root of the repository:
#
#   docker build -f deploy/docker/Dockerfile -t shoal .

FROM golang:1.26-bookworm AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN CGO_ENABLED=0 go build -trimpath -ldflags="-s -w" -o /image/shoal .
# /run holds the admin socket, and /data holds persistent state.
RUN mkdir -m 0700 /image/run /image/data

FROM scratch
COPY --from=build --chown=65532:65532 /image/ /
# The user is numeric, because Kubernetes cannot verify that a named user is not root.
USER 65532:65532
# With -js, streams are stored in /data/streams.
ENV XDG_RUNTIME_DIR=/run STATE_DIRECTORY=/data
VOLUME /data
# Clients, other servers (which also gossip over UDP), and monitoring.
EXPOSE 4222 6222/tcp 6222/udp 8222
ENTRYPOINT ["/shoal"]
# The first server generates the cluster password. "docker exec CONTAINER /shoal invite" passes it to the next server.
CMD ["-m", "8222", "--cluster", "nats://0.0.0.0:6222", "--cluster_pass_file", "/data/password", "--state_dir", "/data/state"]
