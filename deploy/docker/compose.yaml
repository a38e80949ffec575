# One server with streams, which only this machine can reach. The dashboard is at http://localhost:8222/.
# docs/install.md shows how to get the image.
#
#   docker compose -f deploy/docker/compose.yaml up --wait

name: shoal

services:
  shoal:
    image: shoal
    pull_policy: never
    command: ["--name", "shoal", "--jetstream", "--http_port", "8222"]
    ports: ["127.0.0.1:4222:4222", "127.0.0.1:8222:8222"]
    volumes: ["streams:/data"]
    read_only: true
    tmpfs: ["/run"]
    restart: unless-stopped
    healthcheck:
      test: ["CMD", "shoal", "health"]
      interval: 5s
      start_period: 1m

volumes:
  streams:
