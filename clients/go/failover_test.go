// The rules of failover that the scenarios of tests/clients do not reach.
package raftbank_test

import (
	"context"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"raftbank"
)

const (
	ready = `{"leader":"n1"}`
	stale = `{"id":"a","stale":true}`
)

// gateway returns the URL of a server with one handler for probes and one for the rest.
func gateway(t *testing.T, status, rest http.HandlerFunc) string {
	routes := http.NewServeMux()
	routes.Handle("/v1/status", status)
	routes.Handle("/", rest)
	server := httptest.NewServer(routes)
	t.Cleanup(server.Close)
	return server.URL
}

func hang(_ http.ResponseWriter, r *http.Request) {
	// The server notices a closed connection only after the body.
	_, _ = io.Copy(io.Discard, r.Body)
	<-r.Context().Done()
}

func connect(urls ...string) *raftbank.Client {
	return must(raftbank.New(raftbank.Options{URLs: urls, Token: "s3cret", Timeout: time.Minute}))
}

// lookUpAt returns the answer of the gateway that has kept a call with a short timeout.
func lookUpAt(urls ...string) string {
	short, cancel := context.WithTimeout(ctx, 1500*time.Millisecond)
	defer cancel()
	found, err := connect(urls...).Request(short, "a")
	if err != nil {
		return ""
	}
	return found.ID
}

func recordWarnings(t *testing.T) *strings.Builder {
	var text strings.Builder
	before := slog.Default()
	slog.SetDefault(slog.New(slog.NewTextHandler(&text, &slog.HandlerOptions{Level: slog.LevelWarn})))
	t.Cleanup(func() {
		slog.SetDefault(before)
		log.SetOutput(os.Stderr)
	})
	return &text
}

// eventually repeats a trial that a busy machine can spoil, because it makes any gateway look silent.
func eventually(t *testing.T, holds func() bool) {
	t.Helper()
	for range 20 {
		if holds() {
			return
		}
	}
	t.Error("it never held")
}

func TestProbeThatIsExcusedDoesNotMoveTheCall(t *testing.T) {
	for _, status := range []int{404, 429, 501} {
		probes := make(chan bool, 1000)
		excuse := func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			probes <- true
		}
		slow := gateway(t, excuse, func(w http.ResponseWriter, r *http.Request) {
			for range 4 {
				select {
				case <-probes:
				case <-r.Context().Done():
				}
			}
			fmt.Fprint(w, `{"id":"slow"}`)
		})
		other := gateway(t, respond(200, ready), respond(200, `{"id":"other"}`))
		eventually(t, func() bool { return lookUpAt(slow, other) == "slow" })
	}
}

func TestArrivingBytesEndTheSilence(t *testing.T) {
	dripping := gateway(t, respond(502, ""), func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"id":"slow"`)
		for range 40 {
			w.(http.Flusher).Flush()
			time.Sleep(20 * time.Millisecond)
			fmt.Fprint(w, " ")
		}
		fmt.Fprint(w, "}")
	})
	other := gateway(t, respond(200, ready), respond(200, `{"id":"other"}`))
	eventually(t, func() bool { return lookUpAt(dripping, other) == "slow" })
}

func TestCancelledCallStaysWithAGatewayThatAnswersOthers(t *testing.T) {
	warnings := recordWarnings(t)
	running, cancel := context.WithCancel(ctx)
	var bank atomic.Pointer[raftbank.Client]
	busy := gateway(t, respond(200, ready), func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/requests/stuck" {
			must(bank.Load().Request(ctx, "a"))
			cancel()
			hang(w, r)
		}
		fmt.Fprint(w, `{"id":"busy"}`)
	})
	bank.Store(connect(busy, gateway(t, respond(502, ""), respond(200, `{"id":"other"}`))))
	failure(t, second(bank.Load().Request(running, "stuck")), raftbank.NotExecuted, "aborted")
	equal(t, must(bank.Load().Request(ctx, "a")).ID, "busy")
	equal(t, warnings, "")
}

func TestCancelledLookupDropsItsStaleAnswer(t *testing.T) {
	running, cancel := context.WithCancel(ctx)
	cancelling := gateway(t, respond(200, ready), func(w http.ResponseWriter, r *http.Request) {
		cancel()
		hang(w, r)
	})
	bank := connect(gateway(t, respond(200, ready), respond(200, stale)), cancelling)
	failure(t, second(bank.Request(running, "a")), raftbank.NotExecuted, "aborted")
}

func TestStreamWarnsOnlyOfAFailure(t *testing.T) {
	warnings := recordWarnings(t)
	events := func(text string) string {
		return gateway(t, respond(200, ready), func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "text/event-stream")
			fmt.Fprint(w, text)
		})
	}
	unavailable := events("event: unavailable\ndata: quoted\n\n")
	bank := connect(unavailable, events(""), events("event: caught_up\ndata: {}\n\n"))
	all(bank.Events(ctx, raftbank.EventOptions{UntilCaughtUp: true}))
	equal(t, strings.Count(warnings.String(), "leaving the gateway"), 1)
	equal(t, strings.Contains(warnings.String(), unavailable+": "), true)
	equal(t, strings.Contains(warnings.String(), "quoted"), false)
}

func TestGatewayIsReportedAgainAfterItHasRecovered(t *testing.T) {
	warnings := recordWarnings(t)
	var count atomic.Int32
	flaky := gateway(t, respond(200, ready), func(w http.ResponseWriter, _ *http.Request) {
		if count.Add(1)%2 == 1 {
			w.WriteHeader(502)
		}
		fmt.Fprint(w, "{}")
	})
	bank := connect(flaky, flaky)
	for range 3 {
		must(bank.Request(ctx, "a"))
	}
	equal(t, strings.Count(warnings.String(), "HTTP 502"), 3)
}
