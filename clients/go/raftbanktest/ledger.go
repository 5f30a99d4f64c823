// Package raftbanktest starts throwaway ledgers for tests. It needs a POSIX shell.
package raftbanktest

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"raftbank"
)

const (
	startMax = 2 * time.Minute
	// The paths of the ledger's Unix sockets must stay below about 100 bytes.
	temporaryBytesMax = 50
)

// supervisor runs a ledger until its standard input closes, and then deletes its directory. That also happens if the
// test is killed.
const supervisor = `trap '' INT HUP
dir=$1; shift
exec 3<&0
"$@" </dev/null >"$dir/log" 2>&1 3<&- &
ledger=$!
{ read -r _ <&3; [ -e "$dir/exited" ] || kill $ledger; } &
wait $ledger
: >"$dir/exited"
wait
rm -rf "$dir"`

// Ledger is a running development cluster.
type Ledger struct {
	Client *raftbank.Client
	URL    string
	// Token has every right.
	Token string
	// Dir is the directory of `bankctl dev up`, or empty if the ledger runs in a container.
	Dir string

	stop func() error
}

// New is [Start] for a test, which closes the ledger when it ends.
func New(t testing.TB, flags ...string) *Ledger {
	t.Helper()
	ledger, err := Start(context.Background(), flags...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := ledger.Close(); err != nil {
			t.Error(err)
		}
	})
	return ledger
}

// Start starts a new ledger, by default of one node. The flags are those of `bankctl dev up`, such as "--asset", "EUR".
//
// It runs the container image RAFTBANK_IMAGE if that is set, with RAFTBANK_ENGINE, docker or podman. Otherwise it runs
// bankctl from the directory RAFTBANK_BIN, or from PATH.
func Start(ctx context.Context, flags ...string) (*Ledger, error) {
	if hasFlag(flags, "--dir", "--listen", "--token", "--no-http") {
		return nil, errors.New("raftbanktest: the flags --dir, --listen, --token and --no-http are not for a test")
	}
	if !hasFlag(flags, "-n", "--nodes") {
		flags = slices.Concat([]string{"--nodes", "1"}, flags)
	}
	if !hasFlag(flags, "--relays") {
		flags = slices.Concat([]string{"--relays", "1"}, flags)
	}
	ctx, cancel := context.WithTimeout(ctx, startMax)
	defer cancel()
	ledger := &Ledger{Token: randomHex(), stop: func() error { return nil }}
	if err := ledger.start(ctx, flags); err != nil {
		return nil, errors.Join(fmt.Errorf("raftbanktest: the ledger did not start: %w", err), ledger.stop())
	}
	return ledger, nil
}

// Close closes the client, stops the ledger and deletes its data. The end of the process does so too.
func (l *Ledger) Close() error {
	l.Client.Close()
	return l.stop()
}

func (l *Ledger) start(ctx context.Context, flags []string) error {
	image := os.Getenv("RAFTBANK_IMAGE")
	program, err := findProgram(image != "")
	if err != nil {
		return err
	}
	parent := os.TempDir()
	if len(parent) > temporaryBytesMax {
		parent = "/tmp"
	}
	dir, err := os.MkdirTemp(parent, "raftbank-")
	if err != nil {
		return err
	}
	name := "raftbank-" + randomHex()
	command := []string{"run", "--rm", "--name", name, "--publish", "127.0.0.1::8645", "--env", "BANKCTL_DEV_TOKEN", image}
	if image == "" {
		l.Dir = filepath.Join(dir, "bank")
		command = []string{"dev", "up", "--dir", l.Dir}
	}
	if err := l.supervise(dir, slices.Concat([]string{program}, command, flags)); err != nil {
		return errors.Join(err, os.Remove(dir))
	}
	if err := awaitReady(ctx, dir); err != nil {
		return err
	}
	if image == "" {
		l.URL, err = urlOfCluster(l.Dir)
	} else {
		l.URL, err = urlOfContainer(ctx, program, name)
	}
	if err != nil {
		return err
	}
	if l.Client, err = raftbank.New(raftbank.Options{URLs: []string{l.URL}, Token: l.Token}); err != nil {
		return err
	}
	// An engine can publish the port a moment after the gateway listens.
	return l.Client.Call(ctx, raftbank.Call{Path: "/v1/status"}, nil)
}

func (l *Ledger) supervise(dir string, command []string) error {
	command = slices.Concat([]string{"sh", "-c", supervisor, "sh", dir}, command)
	// A test runner may kill the test's whole process group. macOS has no setsid.
	if setsid, err := exec.LookPath("setsid"); err == nil {
		command = slices.Insert(command, 0, setsid)
	}
	shell := exec.Command(command[0], command[1:]...)
	shell.Env = append(os.Environ(), "BANKCTL_DEV_TOKEN="+l.Token)
	input, err := shell.StdinPipe()
	if err != nil {
		return err
	}
	if err := shell.Start(); err != nil {
		return err
	}
	l.stop = sync.OnceValue(func() error { return errors.Join(input.Close(), shell.Wait()) })
	keepOpen(input)
	return nil
}

// inputs keeps the garbage collector from closing the supervisor's input while only the client is still in use.
var inputs sync.Map

func keepOpen(input io.Closer) { inputs.Store(input, nil) }

func findProgram(isContainer bool) (string, error) {
	if !isContainer {
		dir := os.Getenv("RAFTBANK_BIN")
		program, err := exec.LookPath(filepath.Join(dir, "bankctl"))
		if err != nil {
			return "", fmt.Errorf("cannot find bankctl in %s: set RAFTBANK_BIN to the directory of raftbank's programs, "+
				"or RAFTBANK_IMAGE to its container image", cmp.Or(dir, "PATH"))
		}
		return program, nil
	}
	if engine := os.Getenv("RAFTBANK_ENGINE"); engine != "" {
		return engine, nil
	}
	for _, engine := range []string{"docker", "podman"} {
		if program, err := exec.LookPath(engine); err == nil {
			return program, nil
		}
	}
	return "", errors.New("RAFTBANK_IMAGE is set, but neither docker nor podman is in PATH: set RAFTBANK_ENGINE")
}

func awaitReady(ctx context.Context, dir string) error {
	for {
		_, noExit := os.Stat(filepath.Join(dir, "exited"))
		log, err := os.ReadFile(filepath.Join(dir, "log"))
		switch {
		case err != nil && !errors.Is(err, os.ErrNotExist):
			return err
		case noExit == nil:
			return fmt.Errorf("it exited:\n%s", log)
		case slices.Contains(strings.Split(string(log), "\n"), "ready"):
			return nil
		case ctx.Err() != nil:
			return fmt.Errorf("%w:\n%s", ctx.Err(), log)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

func urlOfCluster(dir string) (string, error) {
	text, err := os.ReadFile(filepath.Join(dir, "cluster.json"))
	if err != nil {
		return "", err
	}
	var cluster struct{ HTTP struct{ URL string } }
	err = json.Unmarshal(text, &cluster)
	return cluster.HTTP.URL, err
}

func urlOfContainer(ctx context.Context, engine, name string) (string, error) {
	output, err := exec.CommandContext(ctx, engine, "port", name, "8645/tcp").Output()
	address, _, _ := strings.Cut(string(output), "\n")
	return "http://" + strings.TrimSpace(address), err
}

func hasFlag(flags []string, names ...string) bool {
	return slices.ContainsFunc(flags, func(flag string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(flag, name) })
	})
}

func randomHex() string {
	random := make([]byte, 16)
	if _, err := rand.Read(random); err != nil {
		panic(err)
	}
	return hex.EncodeToString(random)
}
