// Package robustness runs etcd's traffic against three nodes under faults, and lets etcd's validator judge what the
// clients saw. The validator gets the committed requests from the nodes' Raft logs.
package robustness

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/tests/v3/robustness/client"
	"go.etcd.io/etcd/tests/v3/robustness/identity"
	"go.etcd.io/etcd/tests/v3/robustness/model"
	"go.etcd.io/etcd/tests/v3/robustness/report"
	"go.etcd.io/etcd/tests/v3/robustness/traffic"
	"go.etcd.io/etcd/tests/v3/robustness/validate"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest"
	"golang.org/x/time/rate"

	"kvcluster.example/kvcluster.git/tests/etcd/cluster"
)

type scenario struct {
	traffic traffic.Traffic
	load    traffic.KeyValue
	faults  []fault
	// All nodes but the first get a short log.
	snapshots bool
	// The faults are repeated until this time is over.
	atLeast time.Duration
}

func init() {
	// With etcd's 200 ms, a debug build on a busy machine would fail too many requests even without faults.
	traffic.RequestTimeout = time.Second
}

// One fault at a time, as in etcd's own runs: each write with an unknown outcome multiplies the orders to check.
func TestKillLeader(t *testing.T)      { withEachTraffic(t, killLeader, false) }
func TestKillFollower(t *testing.T)    { withEachTraffic(t, killFollower, false) }
func TestKillAll(t *testing.T)         { withEachTraffic(t, killAll, false) }
func TestStopLeader(t *testing.T)      { withEachTraffic(t, stopLeader, false) }
func TestPauseLeader(t *testing.T)     { withEachTraffic(t, pauseLeader, false) }
func TestPauseFollower(t *testing.T)   { withEachTraffic(t, pauseFollower, false) }
func TestIsolateLeader(t *testing.T)   { withEachTraffic(t, isolateLeader, false) }
func TestIsolateFollower(t *testing.T) { withEachTraffic(t, isolateFollower, false) }
func TestSnapshot(t *testing.T)        { withEachTraffic(t, forceSnapshot, true) }

// History is removed only a minute after its compaction. In this traffic, the log tells the outcome of every write.
func TestSweep(t *testing.T) {
	faults := []fault{isolateFollower, killFollower, pauseFollower}
	log := run(t, scenario{traffic: traffic.EtcdPut, load: traffic.KeyValueVeryLow, faults: faults, atLeast: 75 * time.Second})
	require.Positive(t, log[len(log)-1].Threshold, "no history was removed")
}

func withEachTraffic(t *testing.T, one fault, snapshots bool) {
	for name, kind := range map[string]traffic.Traffic{"Etcd": traffic.EtcdPutDeleteLease, "Kubernetes": traffic.Kubernetes} {
		s := scenario{traffic: kind, load: traffic.KeyValueMedium, faults: []fault{one}, snapshots: snapshots}
		t.Run(name, func(t *testing.T) { run(t, s) })
	}
}

func run(t *testing.T, s scenario) []entry {
	nodes := cluster.Plan(t.TempDir(), 3, "--etcd-progress-interval", "100ms")
	withWholeLog := nodes
	if s.snapshots {
		withWholeLog = nodes[:1]
		for _, node := range nodes[1:] {
			node.Flags = append(node.Flags, shortLog...)
		}
	}
	network := connect(t, nodes)
	nodes.StartFor(t)
	reports, revision := record(stage{t, nodes, network}, s)
	require.NoError(t, nodes.Kill())
	log := committed(t, withWholeLog, revision)
	judge(t, validate.Config{ExpectRevisionUnique: s.traffic.ExpectUniqueRevision()}, reports, requests(t, log))
	return log
}

// record returns what the clients saw, and the last revision, which the watches on all nodes have reached.
func record(on stage, s scenario) ([]report.ClientReport, int64) {
	ctx, cancel := context.WithTimeout(on.Context(), s.atLeast+5*cluster.Timeout)
	defer cancel()
	endpoints, quiet := on.nodes.Endpoints(), zap.NewNop()
	clients := client.NewSet(identity.NewIDProvider(), time.Now())
	defer clients.Close()
	require.NoError(on, traffic.CheckEmptyDatabaseAtStart(ctx, quiet, endpoints, clients))

	lastRevision, watched := make(chan int64, 1), make(chan error, 1)
	defer close(lastRevision)
	go func() {
		watched <- client.CollectClusterWatchEvents(ctx, client.CollectClusterWatchEventsParam{
			Lg: quiet, Endpoints: endpoints, MaxRevisionChan: lastRevision, ClientSet: clients})
	}()

	var running sync.WaitGroup
	finish := make(chan struct{})
	stop := sync.OnceFunc(func() { close(finish) })
	defer stop()
	limiter := rate.NewLimiter(rate.Limit(s.load.MaximalQPS), s.load.BurstableQPS)
	keys, objects := traffic.NewKeyStore(10, "key"), traffic.NewKubernetesStorage()
	require.NoError(on, traffic.SimulateKeyValueTraffic(ctx, &running, &s.load, endpoints, clients, s.traffic, traffic.RunTrafficLoopParam{
		QPSLimiter: limiter, IDs: clients.IdentityProvider(), LeaseIDStorage: identity.NewLeaseIDStorage(),
		NonUniqueRequestConcurrencyLimiter: traffic.NewConcurrencyLimiter(s.load.MaxNonUniqueRequestConcurrency),
		KeyStore:                           keys, Storage: objects, Finish: finish}))
	require.NoError(on, traffic.SimulateWatchTraffic(ctx, &running, &traffic.WatchDefault, endpoints, clients, s.traffic, traffic.RunWatchLoopParam{
		Config: traffic.WatchDefault, QPSLimiter: limiter, KeyStore: keys, Storage: objects, Finish: finish, Logger: quiet}))
	require.NoError(on, traffic.SimulateCompactionTraffic(ctx, &running, &traffic.CompactionDefault, endpoints, clients, s.traffic,
		traffic.RunCompactLoopParam{Period: traffic.CompactionDefault.Period, Finish: finish}))

	time.Sleep(calm)
	for i := 0; i < len(s.faults) || time.Since(clients.BaseTime()) < s.atLeast; i++ {
		s.faults[i%len(s.faults)](on)
		require.NoError(on, on.nodes.AwaitReads())
		time.Sleep(calm)
	}
	stop()
	running.Wait()
	// Only a quiet watch gets progress notifications, and not every fault interrupts the traffic.
	time.Sleep(calm)

	last, err := clients.NewClient(endpoints)
	require.NoError(on, err)
	put, err := last.Put(ctx, "last", "put")
	require.NoError(on, err)
	lastRevision <- put.Header.Revision
	select {
	case err := <-watched:
		require.NoError(on, err)
	case <-time.After(cluster.Timeout):
		on.Fatalf("not all watches have reached revision %d", put.Header.Revision)
	}
	return clients.Reports(), put.Header.Revision
}

// judge requires that every check has run and passed, and that it had something to look at.
func judge(t *testing.T, config validate.Config, reports []report.ClientReport, committed []model.EtcdRequest) {
	var answered, failed, old, watches, events, progress int
	for _, client := range reports {
		for _, operation := range client.KeyValue {
			if operation.Output.(model.MaybeEtcdResponse).Error != "" {
				failed++
				continue
			}
			answered++
			if read := operation.Input.(model.EtcdRequest).Range; read != nil && read.Revision != 0 {
				old++
			}
		}
		for _, watch := range client.Watch {
			watches++
			for _, response := range watch.Responses {
				events += len(response.Events)
				if response.IsProgressNotify {
					progress++
				}
			}
		}
	}
	t.Logf("%d requests answered, %d of them reads at a revision; %d failed, %d committed; %d watches with %d events and %d progress notifications",
		answered, old, failed, len(committed), watches, events, progress)

	logger := zaptest.NewLogger(t, zaptest.Level(zap.WarnLevel))
	result := validate.ValidateAndReturnVisualize(logger, config, reports, committed, 5*time.Minute)
	require.NoError(t, result.Error())
	// The validator reports no error for a check that it has skipped.
	for _, check := range []validate.Result{result.Assumptions, result.Linearization.Result, result.Watch, result.Serializable} {
		require.Equal(t, validate.Success, check.Status)
	}
	require.True(t, len(committed) >= 100 && old > 0 && events >= 100 && progress > 0, "too little has happened")

	t.Log("all checks have passed; now the validator prints events that were removed on purpose")
	result = validate.ValidateAndReturnVisualize(zap.NewNop(), config, withLostEvents(t, reports), committed, time.Minute)
	require.Contains(t, result.Watch.Message, "broke Reliable", "the validator must notice lost events")
}

// withLostEvents returns the first read, and one watch that lacks a response.
func withLostEvents(t *testing.T, reports []report.ClientReport) []report.ClientReport {
	for _, client := range reports {
		for _, watch := range client.Watch {
			responses := slices.DeleteFunc(slices.Clone(watch.Responses), func(r model.WatchResponse) bool { return len(r.Events) == 0 })
			if len(responses) >= 3 {
				watch.Responses = slices.Delete(responses, 1, 2)
				return []report.ClientReport{reports[0], {Watch: []model.WatchOperation{watch}}}
			}
		}
	}
	t.Fatal("no watch has had three responses")
	return nil
}
