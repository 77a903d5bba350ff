# Sourced by the scripts that run outside clients, and take the names of their parts as arguments.
# shellcheck shell=bash

. "$(dirname "${BASH_SOURCE[0]}")/env.sh"

# choose_parts ALL [PART...]: sets $parts to those that are named, or else to all.
choose_parts() {
  local part all=$1
  shift
  parts=" ${*:-$all} "
  for part in $parts; do [[ " $all " == *" $part "* ]] || fail "unknown part \"$part\""; done
}

# wanted PART...: succeeds if one of the parts should run.
wanted() {
  local part
  for part in "$@"; do if [[ $parts == *" $part "* ]]; then return; fi; done
  return 1
}

# choose_python NAME REQUIREMENTS: sets $venv to the folder for the Python packages in this file. Each set of versions has
# a folder of its own, so that checkouts do not replace each other's packages.
choose_python() {
  requirements=$2
  venv=$KVCLUSTER_CACHE/tools/$1-$({
    python3 -c 'import sys; print(sys.base_prefix, sys.version)'
    cat "$requirements"
  } | sha256sum | cut -c 1-12)
}

# fetch_python: installs those packages in $venv, unless they are there.
fetch_python() (
  mkdir -p "$KVCLUSTER_CACHE/tools"
  exec 8>"${venv%-*}.lock"
  flock 8
  if [ -e "$venv/complete" ]; then exit; fi
  python3 -m venv --clear "$venv" &&
    "$venv/bin/pip" --quiet --disable-pip-version-check install --no-compile --requirement "$requirements" &&
    touch "$venv/complete"
)
