#!/bin/sh
# The entry point of the busybox image. It passes flags to the server, and runs anything else as a program.

case ${1:--} in
-*) exec nats-server "$@" ;;
*) exec "$@" ;;
esac
