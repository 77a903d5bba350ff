# Sourced by the other scripts. Changes to the root of the checkout and chooses the folders for build artifacts and
# tools. All checkouts on a machine share them, so that a new clone builds only what differs. Set CARGO_TARGET_DIR or
# KVCLUSTER_CACHE to use other folders.
# shellcheck shell=bash

cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit

: "${KVCLUSTER_CACHE:=${XDG_CACHE_HOME:-${HOME:-$PWD/target}/.cache}/kvcluster}"
if ! mkdir -p "$KVCLUSTER_CACHE" 2>/dev/null || ! [ -w "$KVCLUSTER_CACHE" ]; then
  # Without a writable home folder, uses one inside the checkout.
  KVCLUSTER_CACHE=$PWD/target/cache
  mkdir -p "$KVCLUSTER_CACHE"
fi
export KVCLUSTER_CACHE
export CARGO_TARGET_DIR="${CARGO_TARGET_DIR:-$KVCLUSTER_CACHE/target}"
# Development tools are installed next to the build artifacts, not into the user's own folders.
export PATH="$KVCLUSTER_CACHE/tools/bin:$KVCLUSTER_CACHE/tools/go/bin:$PATH"

if [ -n "${CI:-}" ] || ! [ -t 1 ]; then
  export CARGO_TERM_COLOR=never CARGO_TERM_PROGRESS_WHEN=never
fi

# Number of parallel simulations.
JOBS=${JOBS:-$(nproc 2>/dev/null || echo 2)}

# Cargo chooses the features of dependencies by the packages that a command selects, and compiles them again for each
# choice. So all scripts select the same.
# shellcheck disable=SC2034
WORKSPACE=(--workspace --locked --features e2e-tests/kubernetes)

# shellcheck disable=SC2034
VERSION=$(sed -n '/^version = /{s/.*"\(.*\)"/\1/p;q}' Cargo.toml)

# cargo ARGUMENT...: points a command that compiles to a RocksDB from dev/rocksdb, which builds it much faster than the
# crate would. ROCKSDB_LIB_DIR names another one.
cargo() {
  local rocksdb=${ROCKSDB_LIB_DIR:-} variant=()
  if [[ -z $rocksdb && ${1:-} =~ ^(build|check|clippy|doc|nextest|run|test)$ ]]; then
    if [[ " $* " =~ \ --profile[\ =]dist\  ]]; then variant=(dist); fi
    rocksdb=$(dev/rocksdb "${variant[@]}") || return
  fi
  if [ -n "$rocksdb" ]; then ROCKSDB_LIB_DIR=$rocksdb ROCKSDB_STATIC=1 command cargo "$@"; else command cargo "$@"; fi
}

fail() {
  printf '\n%s: %s\n' "${0##*/}" "$*" >&2
  exit 1
}

# need_component COMPONENT CHECK...: installs a component of the Rust toolchain, unless the check succeeds.
need_component() {
  if command "${@:2}" >/dev/null 2>&1; then return; fi
  command -v rustup >/dev/null || fail "install the component \"$1\" of your Rust toolchain"
  echo "$1 is missing, installing it" >&2
  rustup component add "$1" >&2
}
