#!/bin/sh
# A watch handler that ignores its input and reads the instances from the catalog.
set -eu

curl --fail --silent http://127.0.0.1:8500/v1/catalog/service/shop \
    | jq -r '"backend shop", (.[] | "    server \(.Node) \(.Address):\(.ServicePort) check")' >/etc/haproxy/shop.cfg
service haproxy reload
