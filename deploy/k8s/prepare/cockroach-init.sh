#!/bin/bash
# Initializes a CockroachDB cluster of three regions, and creates the database.
# The arguments are the connection flags for one node. The script waits for that node to start.
#
#   cockroach-init.sh --certs-dir=/cockroach/certs --host=cockroachdb-0.cockroachdb
#
# The optional variable LICENSE_KEY holds the licence key. It is safe to run the script again.
set -euo pipefail
cockroach=${COCKROACH_BINARY:-/cockroach/cockroach}
at=("$@")

run() { timeout 10 "$cockroach" sql "${at[@]}" --format=csv --execute "$1"; }

regions() { run 'SELECT count(*) FROM [SHOW REGIONS FROM CLUSTER]' | tail -n 1; }

until run 'SELECT 1'; do
  timeout 10 "$cockroach" init "${at[@]}" || true # fails if the node is not up yet, or is already initialized
  sleep 1
done
until [[ $(regions) == 3 ]]; do sleep 1; done # a database can only use regions that have joined

# CockroachDB pipelines at most this many writes of a statement. A batch of 512 reactions has
# about 2,000 writes. Older versions call the setting kv.transaction.write_pipelining_max_batch_size.
run 'SET CLUSTER SETTING kv.transaction.write_pipelining.max_batch_size = 2048'
run 'CREATE DATABASE IF NOT EXISTS likewise'

if [[ -n ${LICENSE_KEY:-} ]]; then # sent on standard input, because other processes can read a command line
  printf "SET CLUSTER SETTING enterprise.license = '%s';\n" "${LICENSE_KEY//[[:space:]]/}" | timeout 10 "$cockroach" sql "${at[@]}"
else
  echo 'LICENSE_KEY is not set: a cluster without a licence key is throttled after seven days' >&2
fi
