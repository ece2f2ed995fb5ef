#!/bin/sh
# This script gives Docker the archives of pack.sh, under the names of the images that they replace.
set -eu
cd /standins

tar -rf golang.tar -C /mnt/dist/container gopush-amd64
docker import -c 'ENV PATH=/bin:/standins' golang.tar golang:1.27
tar -rf node.tar -C /mnt/dist/container gopush.js
docker import -c 'ENV PATH=/bin:/standins' node.tar node:26-slim
docker import -c 'USER haproxy' -c 'STOPSIGNAL SIGUSR1' \
	-c 'CMD ["haproxy", "-W", "-db", "-f", "/usr/local/etc/haproxy/haproxy.cfg"]' haproxy.tar haproxy:3.2
docker import -c 'USER postgres' -c 'STOPSIGNAL SIGINT' -c 'ENV PATH=/bin:/usr/lib/postgresql/17/bin' \
	-c 'CMD ["/standins/start-postgres"]' postgres.tar postgres:18
