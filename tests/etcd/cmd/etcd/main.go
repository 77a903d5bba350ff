// Stands in for the program etcd in its end-to-end tests: it starts a node, and forms a cluster with the other members.
package main

import (
	"errors"
	"flag"
	"fmt"
	"log"
	"net"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"google.golang.org/grpc/credentials"

	"kvcluster.example/kvcluster.git/tests/etcd/cluster"
)

var (
	version     = flag.Bool("version", false, "")
	dir         = flag.String("data-dir", "", "")
	clientURL   = flag.String("listen-client-urls", "", "")
	peerURL     = flag.String("listen-peer-urls", "", "")
	members     = flag.String("initial-cluster", "", "")
	certificate = flag.String("cert-file", "", "")
	key         = flag.String("key-file", "", "")
	authority   = flag.String("trusted-ca-file", "", "")
)

// The tests that run do not depend on these. Members cannot use etcd's certificates, so they talk in plain text.
var ignored = []string{"name", "advertise-client-urls", "initial-advertise-peer-urls", "initial-cluster-token",
	"initial-cluster-state", "snapshot-count", "quota-backend-bytes", "strict-reconfig-check", "auth-token",
	"peer-cert-file", "peer-key-file", "peer-trusted-ca-file"}

func main() {
	for _, name := range ignored {
		flag.String(name, "", "ignored")
	}
	flag.Bool("peer-auto-tls", false, "ignored")
	flag.Parse()
	if *version {
		fmt.Println("etcd Version: 3.7.0")
	} else if err := run(); err != nil {
		log.Fatal(err)
	}
}

// address returns the address in a URL, and in a member as NAME=URL.
func address(url string) string {
	_, port, _ := strings.Cut(url, "://localhost:")
	return "127.0.0.1:" + port
}

func run() (err error) {
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM, syscall.SIGINT)

	node := &cluster.Node{Dir: *dir, Etcd: address(*clientURL), Peer: address(*peerURL), Client: "127.0.0.1:0", HTTP: "127.0.0.1:0"}
	// TestKVGetNoQuorum expects reads to fail as soon as the majority has stopped. A leader's lease would last a bit longer.
	node.Flags = []string{"--read-mode", "read_index"}
	if *certificate != "" {
		node.Flags = append(node.Flags, "--tls-cert-file", *certificate, "--tls-key-file", *key, "--tls-client-ca-file", *authority)
		if node.TLS, err = credentials.NewClientTLSFromFile(*authority, ""); err != nil {
			return err
		}
	}
	_, missing := os.Stat(node.Data())
	if err := node.Start(); err != nil {
		return err
	}
	if missing != nil {
		if err := bootstrap(node); err != nil {
			return err
		}
	}
	if err := node.AwaitReads(); err != nil {
		return err
	}
	fmt.Println("ready to serve client requests")
	select {
	case <-stop:
		return node.Stop(syscall.SIGTERM)
	case <-node.Ended():
		return errors.New(node.Output())
	}
}

// bootstrap lets the first member form the cluster, once the others listen.
func bootstrap(node *cluster.Node) error {
	var peers []string
	for member := range strings.SplitSeq(*members, ",") {
		peers = append(peers, address(member))
	}
	if peers[0] != node.Peer {
		return nil
	}
	deadline := time.Now().Add(cluster.Timeout)
	for _, peer := range peers {
		connection, err := net.Dial("tcp", peer)
		for ; err != nil; connection, err = net.Dial("tcp", peer) {
			if time.Now().After(deadline) {
				return err
			}
			time.Sleep(10 * time.Millisecond)
		}
		connection.Close()
	}
	return cluster.Bootstrap(peers)
}
