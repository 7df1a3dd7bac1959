#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# install.sh [FOLDER] installs the rivals of measure.py and their clients. Needs micromamba, npm, Go 1.27 and Python 3.15.
set -euo pipefail
here=$(dirname "$(realpath "$0")")
folder=$(realpath -m "${1:-$here/../../build/rivals}")

[ -x "$folder/bin/postgres" ] ||
  micromamba create -y -p "$folder" -c conda-forge postgresql=18.6 valkey-server=9.1.0 >/dev/null
# The client-side cache of redis-py refuses Valkey, whose package also has a redis-server.
[ -x "$folder/redis/bin/redis-server" ] ||
  micromamba create -y -p "$folder/redis" -c conda-forge redis-server=8.8.0 >/dev/null
ln -sf ../redis/bin/redis-server "$folder/bin/redis-8-server"
ln -sf ../redis/bin/redis-cli "$folder/bin/redis-8-cli"
python3 -m pip install --quiet --upgrade --target "$folder/python" redis==8.2.1 hiredis==3.5.0 \
  'psycopg[binary]==3.3.11'
npm install --silent --prefix "$folder/node" --ignore-scripts --no-audit --no-fund ioredis@6.2.0 \
  quadstore@15.4.1 rdf-data-factory@2.1.0
# Debian and conda-forge have only etcd 3.4. Without loads, this script just builds the current one.
python3 "$here/../requests/measure.py" firn --folder "$folder/requests" --loads >/dev/null
ln -sf ../requests/etcd "$folder/bin/etcd"
go build -C "$here/go" -buildvcs=false -o "$folder/bin/firn-bench-go"
