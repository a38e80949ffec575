# An image that contains only shoal, like that of scripts/release. Build it from the root of the repository:
#
#   docker build -f deploy/docker/Dockerfile -t shoal .

FROM golang:1.26-bookworm AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN CGO_ENABLED=0 go build -trimpath -ldflags="-s -w" -o /image/shoal .
RUN sh deploy/docker/layout /image

FROM scratch
COPY --from=build /image/ /
# The user is numeric, because Kubernetes cannot verify that a named user is not root.
USER 65532:65532
# /run holds the admin socket. With -js, streams are stored in /data/streams.
ENV PATH=/usr/local/bin:/usr/bin:/bin XDG_RUNTIME_DIR=/run STATE_DIRECTORY=/data
VOLUME /data
# Clients, other servers (which also gossip over UDP), and monitoring.
EXPOSE 4222/tcp 6222/tcp 6222/udp 8222/tcp
ENTRYPOINT ["/nats-server"]
CMD ["--config","/nats-server.conf"]
