// What no real gateway of today shows. The faults of networks are in the scenarios of tests/clients.
package raftbank_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"raftbank"
)

const committed = `{"id":"a","outcome":"committed","height":1,"index":0,"duplicate":false,"novel":{"x":[1]}}`

func respond(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	}
}

// serve responds to each request with the next handler.
func serve(t *testing.T, handlers ...http.HandlerFunc) *raftbank.Client {
	var count atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		must(io.ReadAll(r.Body))
		if r.URL.Path == "/v1/status" {
			fmt.Fprintf(w, `{"cluster":"%064d"}`, 1)
			return
		}
		handlers[count.Add(1)-1](w, r)
	}))
	t.Cleanup(func() {
		server.Close()
		equal(t, count.Load(), len(handlers))
	})
	return must(raftbank.New(raftbank.Options{URLs: []string{server.URL}, Token: "s3cret"}))
}

func TestZeroValuesSendNothing(t *testing.T) {
	bank := serve(t)
	for _, step := range []raftbank.Step{
		raftbank.Refund{Payment: "p"}, raftbank.Capture{Hold: "h"}, raftbank.Draw{From: []string{"a"}, To: "b"}, pay(""),
	} {
		err := failure(t, second(bank.Transaction(ctx, "a", []raftbank.Step{pay("1"), step})), raftbank.WrongUsage, "bad_amount")
		equal(t, *err.Step, 1)
	}
	failure(t, second(bank.Refund(ctx, "a", raftbank.Refund{Payment: "p"})), raftbank.WrongUsage, "bad_amount")
	failure(t, second(bank.Capture(ctx, "a", raftbank.Capture{Hold: "h"})), raftbank.WrongUsage, "bad_amount")
	for _, id := range []string{"", " a", `"a"`, "a/1"} {
		failure(t, second(bank.Transfer(ctx, id, pay("1"))), raftbank.WrongUsage, "bad_id")
	}
	for _, err := range []error{
		second(bank.RefundAll(ctx, "a", raftbank.RefundAll{})),
		second(bank.Hold(ctx, "a", raftbank.Hold{From: "a", To: "b", Amount: "1", ExpiresIn: 600})),
		second(bank.Transfer(ctx, "a", raftbank.Transfer{From: "a", To: "b", Amount: "1", Memo: "€"[:2]})),
		second(bank.Transaction(ctx, "a", []raftbank.Step{nil})),
		second(bank.Transfer(ctx, "a", pay("1"), *new(raftbank.WriteOption))),
		second(bank.Balance(ctx, "")),
		second(bank.RefundAll(ctx, "a", raftbank.RefundAll{Payment: "p", Step: raftbank.StepNumber(-1)})),
		bank.Call(ctx, raftbank.Call{Path: "/v1/credits", ID: "a"}, raftbank.Committed{}),
		second(raftbank.New(raftbank.Options{URLs: []string{"https://bank.example"}, Token: "t", Timeout: 30})),
		second(raftbank.New(raftbank.Options{URLs: []string{"http://bank.example"}, Token: "t"})),
	} {
		failure(t, err, raftbank.WrongUsage, "bad_argument")
	}
	for _, options := range []raftbank.EventOptions{{After: "\n"}, {Resume: true}} {
		for _, err := range bank.Events(ctx, options) {
			failure(t, err, raftbank.WrongUsage, "bad_cursor")
		}
	}
	equal(t, strings.Contains(fmt.Sprintf("%+v %#v", bank, *bank), "s3cret"), false)
}

func firstError[T any](items iter.Seq2[T, error]) error {
	for _, err := range items {
		return err
	}
	return nil
}

func TestEmptyFiltersSendNothing(t *testing.T) {
	bank := serve(t)
	for _, search := range []raftbank.Search{
		{Account: ""}, {Account: "", Text: "order"}, {Text: " "}, {By: ""}, {Amount: raftbank.Amount("")}, {Amount: 10},
		{Account: (*string)(nil)}, {Metadata: map[string]string{}},
	} {
		failure(t, firstError(bank.Search(ctx, search)), raftbank.WrongUsage, "bad_argument")
	}
	failure(t, firstError(bank.Events(ctx, raftbank.EventOptions{Account: ""})), raftbank.WrongUsage, "bad_argument")
	failure(t, firstError(bank.Accounts(ctx, "")), raftbank.WrongUsage, "bad_argument")
	failure(t, firstError(bank.Holds(ctx, "")), raftbank.WrongUsage, "bad_name")
	failure(t, second(bank.AccountReceipt(ctx, "a", "")), raftbank.WrongUsage, "bad_name")
}

func TestOnlyTheFiltersThatAreSetAreSent(t *testing.T) {
	expect := func(query string) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			equal(t, r.URL.RawQuery, query)
			fmt.Fprint(w, "{}")
		}
	}
	bank := serve(t, expect(""), expect("account=ada&amount=12.50&to=block%3A2027"))
	all(bank.Search(ctx, raftbank.Search{}))
	span := raftbank.Span{To: raftbank.Block(2027)}
	all(bank.Search(ctx, raftbank.Search{Account: "ada", Amount: raftbank.FromMinor(1250, 2), Span: span}))
}

func TestUnknownFieldsCodesAndStepsAreNoError(t *testing.T) {
	events := func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		fmt.Fprint(w, "event: novel\ndata: 1\n\nid: 1-0\r\ndata: {\"verb\":\"novel\",\"x\":1}\r\n\r\nevent: caught_up\ndata: {}\n\n")
	}
	bank := serve(t, respond(201, committed), respond(422, `{"status":422,"id":"a","code":"novel","detail":"no","more":1}`),
		respond(200, `{"id":"a","verb":"transaction","steps":[{"op":"novel","x":{}}]}`), events)
	equal(t, must(bank.Transfer(ctx, "a", pay("1"))).Height, 1)
	failure(t, second(bank.Transfer(ctx, "a", pay("1"))), raftbank.Refused, "novel")
	equal(t, must(bank.Request(ctx, "a")).Steps[0].Op, "novel")
	event := all(bank.Events(ctx, raftbank.EventOptions{UntilCaughtUp: true}))[0]
	equal(t, []any{event.Verb, event.Cursor}, "[novel 1-0]")
}

func TestEqualityIgnoresUnknownFields(t *testing.T) {
	const hold = `{"id":"h","novel":1}`
	bank := serve(t, respond(200, `{"accounts":[{"account":"a","novel":1}]}`), respond(200, hold), respond(200, hold))
	equal(t, all(bank.AllAccounts(ctx))[0] == raftbank.Account{Name: "a"}, true)
	equal(t, *must(bank.GetHold(ctx, "h")) == raftbank.HoldState{ID: "h"}, true)
	var raw json.RawMessage
	must(0, bank.Call(ctx, raftbank.Call{Path: "/v1/holds/h"}, &raw))
	equal(t, string(raw), hold)
}

func TestTransportRepeatsNoPostByItself(t *testing.T) {
	drop := func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }
	// The transport repeats only on a connection that it has used before.
	bank := serve(t, respond(201, committed), drop, respond(401, `{"status":401,"code":"unauthorized","detail":"no"}`))
	must(bank.Transfer(ctx, "a", pay("1")))
	failure(t, second(bank.Transfer(ctx, "b", pay("1"))), raftbank.Unknown, "unauthorized")
}

func TestProxyNeitherConfirmsNorRefuses(t *testing.T) {
	bank := serve(t, respond(200, "<html>"), respond(502, ""), respond(200, committed), respond(422, "<html>"))
	must(bank.Transfer(ctx, "a", pay("1")))
	failure(t, second(bank.Transfer(ctx, "b", pay("1"))), raftbank.Unknown, "http_422")
}

func TestCancelledWriteIsUnknownOnlyOnceItIsSent(t *testing.T) {
	running, cancel := context.WithCancel(ctx)
	bank := serve(t, func(_ http.ResponseWriter, r *http.Request) {
		cancel()
		<-r.Context().Done()
	})
	for _, kind := range []raftbank.Kind{raftbank.Unknown, raftbank.NotExecuted} {
		err := failure(t, second(bank.Transfer(running, "a", pay("1"))), kind, "aborted")
		equal(t, errors.Is(err, context.Canceled), true)
	}
}

func TestPrivateCA(t *testing.T) {
	server := httptest.NewUnstartedServer(respond(201, committed))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	options := raftbank.Options{URLs: []string{server.URL}, Token: "t", Timeout: time.Minute}
	failure(t, second(must(raftbank.New(options)).Transfer(ctx, "a", pay("1"))), raftbank.WrongUsage, "untrusted_certificate")
	options.TLS = &tls.Config{RootCAs: x509.NewCertPool()}
	options.TLS.RootCAs.AddCert(server.Certificate())
	equal(t, must(must(raftbank.New(options)).Transfer(ctx, "a", pay("1"))).Height, 1)
}

func TestMinorUnitsAreExact(t *testing.T) {
	equal(t, []any{raftbank.FromMinor(1250, 2), raftbank.FromMinor(-5, 3), raftbank.FromMinor(7, 0)}, "[12.50 -0.005 7]")
	equal(t, must(raftbank.Amount("92233720368547758.07").Minor(2)), int64(1<<63-1))
	for _, amount := range []raftbank.Amount{"0.005", "92233720368547758.08", "", "1e3", "1/2"} {
		failure(t, second(amount.Minor(2)), raftbank.WrongUsage, "bad_amount")
	}
}
