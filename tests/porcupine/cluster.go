package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"raftbank"
	"raftbank/raftbanktest"
)

var nodes = []string{"n1", "n2", "n3"}

// cluster is a development cluster with a gateway on each node.
type cluster struct {
	*raftbanktest.Ledger
	urls     []string
	gateways []*exec.Cmd
}

func startCluster(engine string) *cluster {
	balances := fmt.Sprintf("a0:%d,a1:%[1]d,a2:%[1]d", openingBalance)
	c := &cluster{gateways: make([]*exec.Cmd, len(nodes))}
	c.Ledger = must(raftbanktest.Start(context.Background(), "--nodes", "3", "--engine", engine, "--accounts", balances))
	for at, node := range nodes {
		free := must(net.Listen("tcp", "127.0.0.1:0"))
		config := fmt.Sprintf("[bank]\nnodes = [%q]\n[http]\ncluster_tokens = true\nlisten = %q\ntokens = %q\n",
			c.file(node+".sock"), free.Addr(), c.file("http-tokens.toml"))
		check(os.WriteFile(c.file(node+"-http.toml"), []byte(config), 0o600))
		check(free.Close())
		c.urls = append(c.urls, "http://"+free.Addr().String())
		c.startGateway(at)
	}
	return c
}

func (c *cluster) file(name string) string { return filepath.Join(c.Dir, name) }

func program(name string, arguments ...string) *exec.Cmd {
	command := exec.Command(filepath.Join(os.Getenv("RAFTBANK_BIN"), name), arguments...)
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return command
}

func (c *cluster) startGateway(at int) {
	c.gateways[at] = program("raftbank-httpd", "--config", c.file(nodes[at]+"-http.toml"))
	check(c.gateways[at].Start())
}

func (c *cluster) killGateway(at int) {
	check(c.gateways[at].Process.Kill())
	must(c.gateways[at].Process.Wait())
}

func (c *cluster) stop() {
	for at := range nodes {
		c.killGateway(at)
	}
	check(c.Close())
}

func (c *cluster) bankctl(arguments ...string) {
	command := program("bankctl", append([]string{"--socket", c.file("n1.sock")}, arguments...)...)
	if output, err := command.CombinedOutput(); err != nil {
		log.Panicf("bankctl %v: %v: %s", arguments, err, output)
	}
}

func (c *cluster) pid(at int) int {
	var description struct{ Nodes []struct{ PID int } }
	check(json.Unmarshal(must(os.ReadFile(c.file("cluster.json"))), &description))
	return description.Nodes[at].PID
}

// leader waits until the cluster confirms a read.
func (c *cluster) leader() int {
	for {
		must(c.Client.Balance(context.Background(), name(0)))
		var status struct{ Leader string }
		check(c.Client.Call(context.Background(), raftbank.Call{Path: "/v1/status"}, &status))
		if at := slices.Index(nodes, status.Leader); at >= 0 {
			return at
		}
	}
}

// injectFaults applies each kind of fault twice in a round: to the leader, and to any node.
func (c *cluster) injectFaults(rounds int, random *rand.Rand) {
	for turn := range rounds * 8 {
		at := c.leader()
		if turn/4%2 == 1 {
			at = random.IntN(len(nodes))
		}
		node := nodes[at]
		lasting := func(fault string) {
			log.Printf("%s %s", fault, node)
			time.Sleep(time.Duration(1500+random.IntN(2000)) * time.Millisecond)
		}
		switch turn % 4 {
		case 0:
			c.bankctl("dev", "kill", node, "--dir", c.Dir)
			lasting("killed")
			c.bankctl("dev", "start", node, "--dir", c.Dir)
		case 1:
			pid := c.pid(at)
			check(syscall.Kill(pid, syscall.SIGSTOP))
			lasting("paused")
			check(syscall.Kill(pid, syscall.SIGCONT))
		case 2:
			c.bankctl("partition", "set", node+"/"+strings.Join(slices.Delete(slices.Clone(nodes), at, at+1), ","))
			lasting("cut off")
			c.bankctl("partition", "heal")
		case 3:
			c.killGateway(at)
			lasting("killed the gateway of")
			c.startGateway(at)
		}
		time.Sleep(2 * time.Second)
	}
}
