#!/usr/bin/env bash
# Runs a KvCluster of three nodes on loopback, in which localkube keeps its state after "up.sh --on-kvcluster".
#   dev/kube/store.sh start FOLDER   forms it with the kv-node and kvctl of that folder, and prints its URLs for etcd's clients
#   dev/kube/store.sh disturb        kills one node after another (SIGKILL) and restarts it, until it gets SIGTERM
# Both fail if a node exits by itself, or is not ready within a minute.
set -euo pipefail
. "$(dirname "$0")/env.sh"

nodes=(1 2 3)
# Seconds for which a node stays down, and for which all nodes run before the next one is killed.
down=2 up=5

# Each node has ten ports, which end in the same digits as the usual ones.
client=0 peer=1 http=2 etcd=9
address() { echo "127.0.0.1:224$1$2"; } # address NODE PORT

fail() {
  echo "localkube: $*" >&2
  exit 1
}

start_node() {
  setsid nohup "$state/store/kv-node" run --data-dir "$state/store/$1" --memory-bytes 1GiB \
    --client-listen "$(address "$1" $client)" --peer-listen "$(address "$1" $peer)" \
    --http-listen "$(address "$1" $http)" --etcd-listen "$(address "$1" $etcd)" >>"$state/log/kv-node-$1.log" 2>&1 </dev/null &
  echo $! >"$state/pid/kv-node-$1"
  disown
}

# runs NODE: a process that nobody has waited for still takes signals, so this asks for its program.
runs() { [ -e "/proc/$(cat "$state/pid/kv-node-$1")/exe" ]; }

answers() { # answers NODE PATH
  python3 -c 'import http.client as h, sys
c = h.HTTPConnection(sys.argv[1], timeout=2); c.request("GET", sys.argv[2]); sys.exit(c.getresponse().status != 200)' \
    "$(address "$1" $http)" "$2" 2>/dev/null
}

wait_for_all() { # wait_for_all PATH: waits until every node passes this health check
  local end=$((SECONDS + 60)) n
  for n in "${nodes[@]}"; do
    until answers "$n" "$1"; do
      runs "$n" || fail "kv-node $n has exited: see $state/log/kv-node-$n.log"
      ((SECONDS < end)) || fail "kv-node $n does not pass $1 after 60 s: see $state/log/kv-node-$n.log"
      sleep 0.3
    done
  done
}

list() { # list PREFIX PORT: prints the addresses of all nodes
  for n in "${nodes[@]}"; do echo "$1$(address "$n" "$2")"; done | paste -s -d ,
}

start() {
  mkdir -p "$state/store"
  # A build must not change the program between two restarts.
  cp "$1/kv-node" "$state/store/"
  for n in "${nodes[@]}"; do start_node "$n"; done
  wait_for_all /livez
  "$1/kvctl" --endpoints "$(list "" $client)" admin --admin-endpoint "$(list "" $peer)" bootstrap >&2
  wait_for_all /readyz
  list http:// $etcd
}

disturb() {
  local kills=0 is_over="" n
  trap 'is_over=1' TERM
  wait_for_all /readyz
  until [ -n "$is_over" ]; do
    n=${nodes[kills++ % ${#nodes[@]}]}
    kill -KILL "$(cat "$state/pid/kv-node-$n")"
    sleep $down
    start_node "$n"
    sleep $up
    wait_for_all /readyz
  done
  echo "localkube: nodes of the store were killed $kills times"
}

case "${1:-} $#" in
  "start 2") start "$2" ;;
  "disturb 1") disturb ;;
  *) fail "usage: dev/kube/store.sh start FOLDER | disturb" ;;
esac
