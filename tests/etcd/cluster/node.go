// Package cluster runs nodes on loopback ports. It finds kv-node and kvctl in the PATH.
package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
)

// Timeout limits each wait for something that must happen.
const Timeout = time.Minute

// Node describes one kv-node, which can be started again after it has ended.
type Node struct {
	// Dir holds its data, and what it prints.
	Dir string
	// The addresses on which it listens.
	Etcd, Client, Peer, HTTP string
	// Flags are added to its command line.
	Flags []string
	// TLS is how clients connect to Etcd, or nil for plain text.
	TLS credentials.TransportCredentials

	process *exec.Cmd
	ended   chan struct{}
}

// Data returns its data folder.
func (n *Node) Data() string { return filepath.Join(n.Dir, "data") }

func (n *Node) output() string { return filepath.Join(n.Dir, "output") }

// Start returns once the process has opened its ports, so that no request can reach another owner of them.
func (n *Node) Start() error {
	if err := os.MkdirAll(n.Dir, 0o700); err != nil {
		return err
	}
	output, err := os.Create(n.output())
	if err != nil {
		return err
	}
	defer output.Close()
	arguments := []string{"run", "--data-dir", n.Data(), "--memory-bytes", "512MiB", "--etcd-listen", n.Etcd,
		"--client-listen", n.Client, "--peer-listen", n.Peer, "--http-listen", n.HTTP}
	process, ended := exec.Command("kv-node", append(arguments, n.Flags...)...), make(chan struct{})
	process.Stdout, process.Stderr = output, output
	// A test that panics or times out must not leave nodes behind.
	process.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := process.Start(); err != nil {
		return err
	}
	n.process, n.ended = process, ended
	go func() {
		_ = process.Wait()
		close(ended)
	}()
	return n.await(func(context.Context) error {
		if !strings.Contains(n.Output(), "kv-node starts") {
			return errors.New("it does not listen")
		}
		return nil
	})
}

// Ended is closed when the process has ended.
func (n *Node) Ended() <-chan struct{} { return n.ended }

// Signal sends a signal to the process. It fails if that has ended.
func (n *Node) Signal(signal syscall.Signal) error {
	if err := n.process.Process.Signal(signal); err != nil {
		return n.failure(err)
	}
	return nil
}

// Stop sends a signal, and waits for the end of the process. It fails if that had already ended.
func (n *Node) Stop(signal syscall.Signal) error {
	err := n.Signal(signal)
	<-n.ended
	return err
}

// Output returns the end of what the process has printed.
func (n *Node) Output() string {
	text, err := os.ReadFile(n.output())
	if err != nil {
		return err.Error()
	}
	return string(text[max(0, len(text)-16<<10):])
}

// AwaitReads waits until the node serves linearizable reads.
func (n *Node) AwaitReads() error {
	connection, err := Dial(n.Etcd, n.TLS)
	if err != nil {
		return err
	}
	defer connection.Close()
	return n.await(func(ctx context.Context) error {
		_, err := pb.NewKVClient(connection).Range(ctx, &pb.RangeRequest{Key: []byte("ready")})
		return err
	})
}

// await repeats an attempt until it succeeds, for as long as the process runs.
func (n *Node) await(attempt func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), Timeout)
	defer cancel()
	for {
		err := attempt(ctx)
		if err == nil {
			return nil
		}
		select {
		case <-n.ended:
			return n.failure(fmt.Errorf("%s: %w", n.process.ProcessState, err))
		case <-ctx.Done():
			return n.failure(err)
		case <-time.After(10 * time.Millisecond):
		}
	}
}

func (n *Node) failure(err error) error {
	return fmt.Errorf("the node at %s: %w\n%s", n.Etcd, err, n.Output())
}

// Bootstrap forms a cluster of the nodes with these peer addresses, whose ids then count from 1.
func Bootstrap(peers []string) error { return Admin(peers, "bootstrap") }

// Admin runs a subcommand of `kvctl admin`.
func Admin(peers []string, arguments ...string) error {
	command := exec.Command("kvctl", append([]string{"admin"}, arguments...)...)
	command.Env = []string{"KVCTL_ADMIN_ENDPOINT=" + strings.Join(peers, ",")}
	if output, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", command, err, output)
	}
	return nil
}

// Dial prepares a connection that tries again soon, and accepts responses of any size.
func Dial(address string, tls credentials.TransportCredentials) (*grpc.ClientConn, error) {
	if tls == nil {
		tls = insecure.NewCredentials()
	}
	soon := backoff.Config{BaseDelay: 20 * time.Millisecond, Multiplier: 1.5, MaxDelay: time.Second}
	return grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(tls),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: soon, MinConnectTimeout: Timeout}),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(1<<30)))
}
