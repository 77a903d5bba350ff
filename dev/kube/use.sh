# Sourced after dev/env.sh. Chooses the Kubernetes cluster for tests and the demo, and loads images into it.
# shellcheck shell=bash

local_kubeconfig=$(. dev/kube/env.sh && echo "$state/admin.kubeconfig")

# kube_runs: succeeds if use_kube would find a running cluster.
kube_runs() {
  if other_kube; then return; fi
  (. dev/kube/env.sh && is_running)
}

# other_kube: succeeds if KUBECONFIG names a cluster other than that of dev/kube.
other_kube() {
  [ -n "${KUBECONFIG:-}" ] && [ "$KUBECONFIG" != "$local_kubeconfig" ]
}

# is_kind: succeeds if the current context is a kind cluster, into which kind can load images.
is_kind() {
  [[ "$(kubectl config current-context)" == kind-* ]]
}

# can_use_kube: fails with a message if a requirement of use_kube is missing.
can_use_kube() {
  local program
  if other_kube; then
    for program in kubectl helm; do
      command -v "$program" >/dev/null || fail "KUBECONFIG is set, but $program is not installed"
    done
    kubectl version --request-timeout=10s >/dev/null ||
      fail "the cluster of KUBECONFIG does not answer; unset KUBECONFIG to start one on this machine"
    [ -n "${KVCLUSTER_REGISTRY:-}" ] || is_kind ||
      fail "set KVCLUSTER_REGISTRY to a registry from which the cluster \"$(kubectl config current-context)\" can pull images"
  else
    [ "$(id -u)" -eq 0 ] || fail "run this as root to start a Kubernetes on this machine, or set KUBECONFIG to an existing cluster, such as one of kind"
    if (. dev/kube/env.sh && other_kubernetes_runs); then
      fail "another Kubernetes is running on this machine (iptables has KUBE- rules): set KUBECONFIG to use it"
    fi
  fi
}

# use_kube [OPTION...]: uses the cluster of KUBECONFIG, or starts one on this machine, with these options of up.sh.
# Exports KUBECONFIG, and a PATH with kubectl and helm. Sets started_kube if it has started the cluster, which
# dev/kube/down.sh then stops.
use_kube() {
  local programs
  export started_kube=""
  can_use_kube
  if other_kube; then return; fi
  programs=$(dev/kube/build.sh)
  export PATH="$programs:$PATH"
  if ! kube_runs; then started_kube=1; fi
  KUBECONFIG=$(dev/kube/up.sh "$@")
  export KUBECONFIG
}

# image_name NAME [TAG]: prints the full name of an image. The default tag is the version in Cargo.toml.
image_name() {
  echo "${KVCLUSTER_REGISTRY:-localhost}/$1:${2:-$VERSION}"
}

# load_image ARCHIVE IMAGE...: makes an image available to the nodes of the cluster, under all of its names.
load_image() {
  local archive=$1 image context
  shift
  if ! other_kube; then
    dev/kube/image.sh load "$archive" >&2
    return
  fi
  if [ -n "${KVCLUSTER_REGISTRY:-}" ]; then
    command -v skopeo >/dev/null || fail "skopeo is needed to push images to $KVCLUSTER_REGISTRY"
    for image in "$@"; do skopeo copy "docker-archive:$archive" "docker://$image" >&2; done
  else
    context=$(kubectl config current-context)
    kind load image-archive "$archive" --name "${context#kind-}" >&2
  fi
}
