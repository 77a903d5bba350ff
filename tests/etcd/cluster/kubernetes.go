package cluster

import (
	"testing"
	"time"
)

// ForKubernetes starts a node in place of the etcd that Kubernetes' tests embed, and returns its endpoints. An interval
// of zero keeps the default for progress notifications.
func ForKubernetes(t testing.TB, progress time.Duration) []string {
	var flags []string
	if progress != 0 {
		flags = []string{"--etcd-progress-interval", progress.String()}
	}
	return []string{"http://" + Plan(t.TempDir(), 1, flags...).StartFor(t)[0].Etcd}
}
