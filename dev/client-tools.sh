# Sourced after env.sh by the scripts for the Go and Python clients. Provides their tools and dependencies.
# shellcheck shell=bash

# These versions decide what the generated code looks like. Those for Python are in requirements-dev.txt.
generators=(google.golang.org/protobuf/cmd/protoc-gen-go@v1.36.12 google.golang.org/grpc/cmd/protoc-gen-go-grpc@v1.6.2)

# Each set of versions has a folder of its own, so that checkouts do not replace each other's tools. A virtual
# environment also depends on the Python that made it.
tools=$KVCLUSTER_CACHE/tools/clients-$({
  echo "${generators[@]}"
  python3 -c 'import sys; print(sys.base_prefix, sys.version)'
  cat clients/python/{pyproject.toml,requirements-dev.txt}
} | sha256sum | cut -c 1-12)

# fetch_modules FOLDER: downloads the dependencies of a Go module. Unlike a plain "go mod download", this includes what
# "go mod tidy" needs.
fetch_modules() {
  awk '$2 !~ /go.mod$/ { print $1 "@" $2 }' "$1/go.sum" | xargs go -C "$1" mod download
}

# fetch_tools: downloads whatever is missing. Afterwards the Python package can be installed from $tools/wheels alone.
fetch_tools() (
  mkdir -p "$tools"
  exec 8>"$tools/.lock"
  flock 8
  fetch_modules clients/go || exit
  if [ -e "$tools/complete" ]; then exit; fi
  for generator in "${generators[@]}"; do GOBIN=$tools/bin go install "$generator" || exit; done
  python3 -m venv --clear "$tools/python" &&
    "$tools/python/bin/pip" --quiet download --dest "$tools/wheels" 'flit_core<5' ./clients/python &&
    "$tools/python/bin/pip" --quiet install --no-compile --requirement clients/python/requirements-dev.txt &&
    touch "$tools/complete"
)

export PIP_DISABLE_PIP_VERSION_CHECK=1
# With this flag, Go compiles a package once for all the folders that have a copy of it.
GOFLAGS="$(go env GOFLAGS) -trimpath"
export GOFLAGS
