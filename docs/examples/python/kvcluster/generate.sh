#!/usr/bin/env bash
# Generates the Python types of the KvCluster API in the folder v1 next to this file. Usage: generate.sh [FOLDER]
# FOLDER is `proto/proto` in a checkout of KvCluster, and can be omitted within a checkout. Uses the active virtual
# environment, or creates one in .venv next to the folder kvcluster.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
contract=$(cd "${1:-$here/../../../../proto/proto}" && pwd)
if [[ -z ${VIRTUAL_ENV:-} ]]; then
  VIRTUAL_ENV=$here/../.venv
  if [[ ! -x $VIRTUAL_ENV/bin/pip ]]; then python3 -m venv "$VIRTUAL_ENV"; fi
fi
"$VIRTUAL_ENV/bin/pip" install --quiet grpcio-tools==1.85.1 grpcio-status==1.85.1
"$VIRTUAL_ENV/bin/python" -m grpc_tools.protoc -I "$contract" --python_out="$here/.." --pyi_out="$here/.." \
  --grpc_python_out="$here/.." kvcluster/v1/kv.proto kvcluster/v1/cluster.proto
