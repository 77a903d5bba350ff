# Sourced by dev/sql-clients and dev/sql-suites, which run the same clients on PostgreSQL and on kv-sql.
# shellcheck shell=bash

. "$(dirname "${BASH_SOURCE[0]}")/parts.sh"

# The longest time for one client, in seconds.
LIMIT=300

programs=$PWD/tests/sql/clients
choose_python sql-clients "$programs/requirements.txt"

work=$(mktemp -d) servers=()
# stop: ends the servers at once, since their data is not needed. After KILL, PostgreSQL's other processes would stay.
stop() {
  if [ -n "${postgres:-}" ]; then kill -QUIT "$postgres" 2>/dev/null || true; fi
  if [ ${#servers[@]} -gt 0 ]; then kill -KILL "${servers[@]}" 2>/dev/null || true; fi
  wait 2>/dev/null
  rm -rf "$work"
}
trap stop EXIT

# free_ports COUNT: prints the first of so many free ports in a row. They are below those of outgoing connections.
free_ports() {
  python3 - "$1" <<'END'
import random, socket, sys
while True:
    first = random.randrange(20000, 32000)
    try:
        for port in range(first, first + int(sys.argv[1])):
            socket.create_server(("127.0.0.1", port)).close()
        break
    except OSError:
        pass
print(first)
END
}

# start NAME PATTERN COMMAND...: starts a server, and waits until it prints a line that matches. Its id is then in $!.
start() {
  : >"$work/$1.log"
  "${@:3}" >>"$work/$1.log" 2>&1 &
  if [ "$1" = postgres ]; then postgres=$!; else servers+=($!); fi
  until grep -q "$2" "$work/$1.log"; do
    if ! kill -0 $! 2>/dev/null; then fail "$1 did not start: $(<"$work/$1.log")"; fi
    sleep 0.1
  done
}

# start_servers: starts PostgreSQL on $postgres_port, and kv-sql with three nodes on $gateway_port.
start_servers() {
  local first as_user=(env --chdir "$work/postgres" LC_ALL=C)
  if [ -z "${KV_NODE_BINARY:-}" ] || [ -z "${KV_SQL_BINARY:-}" ]; then dev/build; fi
  : "${KV_NODE_BINARY:=$CARGO_TARGET_DIR/debug/kv-node}" "${KV_SQL_BINARY:=$CARGO_TARGET_DIR/debug/kv-sql}"
  # The servers would take these for settings of theirs.
  export -n KV_NODE_BINARY KV_SQL_BINARY
  # The user's own settings must not lead the clients elsewhere.
  unset "${!PG@}"
  export PGHOST=127.0.0.1 PGUSER=postgres PGDATABASE=postgres TZ=UTC PYTHONUNBUFFERED=1

  # The nodes take 23 ports.
  first=$(free_ports 25)
  gateway_port=$((first + 23)) postgres_port=$((first + 24))

  mkdir "$work/postgres"
  # PostgreSQL refuses to run as root.
  if [ "$(id -u)" -eq 0 ]; then
    chmod +x "$work"
    chown 65534 "$work/postgres"
    as_user+=(setpriv --reuid 65534 --regid 65534 --clear-groups)
  fi
  "${as_user[@]}" "$POSTGRES_BIN/initdb" -D data --username postgres --locale C --encoding UTF8 --no-sync --auth trust >/dev/null
  start postgres "ready to accept" \
    "${as_user[@]}" "$POSTGRES_BIN/postgres" -D data -k "" -h 127.0.0.1 -p "$postgres_port" --fsync=off --timezone=UTC

  # Its first line appears once there is a leader.
  start kv-node "127.0.0.1:$first" "$KV_NODE_BINARY" dev --data "$work/nodes" --first-port "$first" --log-level error
  start kv-sql "^listening on" "$KV_SQL_BINARY" --listen "127.0.0.1:$gateway_port" \
    --endpoints "127.0.0.1:$first,127.0.0.1:$((first + 10)),127.0.0.1:$((first + 20))"
}

# The clients connect to PGPORT.
sql() {
  timeout "$LIMIT" "$POSTGRES_BIN/psql" --no-psqlrc "$@"
}

empty_database() {
  sql --quiet --command 'SET client_min_messages = warning' \
    --command 'DROP SCHEMA IF EXISTS public, archive CASCADE; CREATE SCHEMA public'
}
