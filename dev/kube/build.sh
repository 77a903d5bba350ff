#!/usr/bin/env bash
# Puts the programs of a single-node Kubernetes, and kubectl, helm and etcdctl, into a folder of the project's cache, and
# prints that folder. They come from conda-forge. Failing that, they are built from their Go modules, which takes about
# 12 minutes on two cores.
# Names select programs: dev/kube/build.sh helm
set -euo pipefail
programs=("$@")
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
. "$here/../env.sh"

inputs=$(cat dev/tool "$here"/build.sh "$here"/modules/*/go.mod "$here"/modules/*/*.go | sha256sum | cut -c1-12)
bin=$KVCLUSTER_CACHE/kubernetes/$inputs
mkdir -p "$bin"
exec 9>"$bin/.lock"
flock 9
export GOFLAGS="-buildvcs=false -trimpath -mod=mod"
# With cgo for only some programs, most packages of Kubernetes would be compiled twice.
export CGO_ENABLED=0

kube=$(sed -n 's/^\(require \|\t\)k8s.io\/kubernetes \(v[0-9.]*\)$/\2/p' "$here/modules/kubernetes/go.mod" | head -1)
version="k8s.io/component-base/version"
kube_ld="-s -w -X $version.gitVersion=$kube -X $version.gitMajor=1 -X $version.gitMinor=$(cut -d. -f2 <<<"$kube") -X $version.gitTreeState=clean"

# wants NAME: succeeds if this program should be built.
wants() {
  [ ${#programs[@]} -eq 0 ] || [[ " ${programs[*]} " == *" $1 "* ]]
}

# provide MODULE LDFLAGS OUTPUT PACKAGE: installs or builds a program, unless it is already there or not wanted.
provide() {
  local folder
  if [ -x "$bin/$3" ] || ! wants "$3"; then return; fi
  if folder=$(dev/tool "$3"); then
    ln -sf "$folder/$3" "$bin/$3"
    return
  fi
  dev/setup go >&2
  echo "building $3" >&2
  (cd "$here/modules/$1" && go build -ldflags "$2" -o "$bin/$3.tmp" "$4")
  mv "$bin/$3.tmp" "$bin/$3"
}

for program in kube-apiserver kube-controller-manager kube-scheduler kube-proxy kubelet kubectl; do
  provide kubernetes "$kube_ld" "$program" "k8s.io/kubernetes/cmd/$program"
done
provide etcd "-s -w" etcd go.etcd.io/etcd/server/v3
provide etcd "-s -w" etcdctl go.etcd.io/etcd/etcdctl/v3
provide coredns "-s -w" coredns .
provide helm "-s -w" helm helm.sh/helm/v3/cmd/helm
echo "$bin"
