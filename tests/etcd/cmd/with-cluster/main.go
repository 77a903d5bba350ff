// Runs a command beside three fresh nodes: with-cluster COMMAND [ARGUMENT...]. The variable ETCD_PORT has the port of the
// second node, which is on 127.0.0.1.
package main

import (
	"errors"
	"log"
	"net"
	"os"
	"os/exec"

	"kvcluster.example/kvcluster.git/tests/etcd/cluster"
)

func main() {
	if len(os.Args) < 2 {
		log.Fatal("usage: with-cluster COMMAND [ARGUMENT...]")
	}
	if err := run(exec.Command(os.Args[1], os.Args[2:]...)); err != nil {
		log.Fatal(err)
	}
}

func run(command *exec.Cmd) (err error) {
	dir, err := os.MkdirTemp("", "with-cluster")
	if err != nil {
		return err
	}
	nodes := cluster.Plan(dir, 3)
	defer func() { err = errors.Join(err, nodes.Kill(), os.RemoveAll(dir)) }()
	if err := nodes.Start(); err != nil {
		return err
	}
	_, port, err := net.SplitHostPort(nodes[1].Etcd)
	if err != nil {
		return err
	}
	command.Env = append(os.Environ(), "ETCD_PORT="+port)
	command.Stdout, command.Stderr = os.Stdout, os.Stderr
	return command.Run()
}
