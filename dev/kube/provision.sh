#!/usr/bin/env bash
# The provisioner of localkube's StorageClasses. It creates a folder on this machine for each claim, as a volume of type
# "local". For these, unlike for host paths, the kubelet changes the group to the fsGroup of the pod. In the class "sized",
# the folder is a file system of the size that was claimed.
set -uo pipefail
. "$(dirname "$0")/env.sh"

limit() { # limit FOLDER SIZE: mounts a new file system there. Its image disappears when it is unmounted.
  truncate --size "${2}B" "$1.image" && mkfs.ext4 -q -m 0 -i 65536 -O ^has_journal "$1.image" &&
    mount -o loop "$1.image" "$1" && rm "$1.image"
}

provide() { # provide NAMESPACE CLAIM UID ACCESS_MODE SIZE CLASS: creates a volume for a claim
  mkdir -p "$state/volumes/pvc-$3"
  if [ "$6" = sized ]; then limit "$state/volumes/pvc-$3" "$5" || return; fi
  kubectl create -f - <<YAML
apiVersion: v1
kind: PersistentVolume
metadata: {name: pvc-$3}
spec:
  storageClassName: $6
  capacity: {storage: $5}
  accessModes: [$4]
  persistentVolumeReclaimPolicy: Delete
  claimRef: {apiVersion: v1, kind: PersistentVolumeClaim, namespace: $1, name: $2, uid: $3}
  local: {path: $state/volumes/pvc-$3}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [$node]}]}]}}
YAML
}

claims() { # creates volumes for new claims
  local columns='{.status.phase} {.spec.storageClassName} {.metadata.namespace} {.metadata.name} {.metadata.uid} {.spec.accessModes[0]} {.spec.resources.requests.storage}'
  # The scheduler sets this annotation once it has chosen a node for the pod of the claim.
  columns+=' {.metadata.annotations.volume\.kubernetes\.io/selected-node}'
  kubectl get persistentvolumeclaims --all-namespaces --watch --output "jsonpath=$columns{\"\n\"}" |
    while read -r phase class namespace claim uid access size for_node; do
      if [[ "$phase $class $for_node" =~ ^Pending\ (standard|sized)\ $node$ && ! -d $state/volumes/pvc-$uid ]]; then
        provide "$namespace" "$claim" "$uid" "$access" "$size" "$class"
      fi
    done
}

volumes() { # deletes released volumes, since Kubernetes has no controller that does this for the type "local"
  kubectl get persistentvolumes --watch --output 'jsonpath={.status.phase} {.spec.storageClassName} {.metadata.name}{"\n"}' |
    while read -r phase class volume; do
      if [[ "$phase $class" =~ ^(Released|Failed)\ (standard|sized)$ ]]; then
        kubectl delete persistentvolume "$volume" --ignore-not-found --wait=false
        if [ "$class" = sized ]; then umount --lazy "$state/volumes/$volume"; fi
        rm -rf "${state:?}/volumes/$volume"
      fi
    done
}

# The API server ends every watch after some time, and some tests suspend it.
(while :; do volumes; sleep 1; done) &
while :; do claims; sleep 1; done
