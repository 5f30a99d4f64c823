// Every call against a real ledger, which needs RAFTBANK_BIN or bankctl in PATH.
package raftbank_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net/url"
	"os"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"raftbank"
	"raftbank/raftbanktest"
)

var ctx = context.Background()

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func all[T any](items iter.Seq2[T, error]) (list []T) {
	for item, err := range items {
		list = append(list, must(item, err))
	}
	return list
}

func equal(t *testing.T, got, want any) {
	t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func failure(t *testing.T, err error, kind raftbank.Kind, code string) *raftbank.Error {
	t.Helper()
	var own *raftbank.Error
	if !errors.As(err, &own) || !errors.Is(err, kind) || own.Code != code {
		t.Fatalf("got %v, want %v (%s)", err, kind, code)
	}
	return own
}

func second[T any](_ T, err error) error { return err }

func pay(amount raftbank.Amount) raftbank.Transfer {
	return raftbank.Transfer{From: "ada", To: "shop", Amount: amount}
}

func hold(amount raftbank.Amount) raftbank.Hold {
	return raftbank.Hold{From: "ada", To: "shop", Amount: amount, ExpiresIn: time.Hour}
}

func start(t *testing.T) *raftbank.Client {
	t.Parallel()
	return raftbanktest.New(t, "--asset", "EUR", "--accounts", "ada:100,promo:3,shop:0,fees:0").Client
}

func TestHoldOnSeveralAccounts(t *testing.T) {
	bank := start(t)
	ride := raftbank.DrawHold{From: []string{"promo", "ada"}, To: "shop", Amount: "10", ExpiresIn: time.Hour}
	equal(t, must(bank.DrawHold(ctx, "ride", ride)).Effects[1].Amount, "7.00")
	equal(t, must(bank.Capture(ctx, "paid", raftbank.Capture{Hold: "ride", Amount: "4"})).Effects[1].Amount, "1.00")
	equal(t, must(bank.GetHold(ctx, "ride")).Sources.List(), "[{promo 0.00 3.00 3.00} {ada 0.00 1.00 7.00}]")
	found := all(bank.FindAccounts(ctx, raftbank.AccountQuery{MinBalance: "0.01", MaxBalance: "4"}))
	equal(t, []any{len(found), found[0].Balance}, "[1 4.00]")
}

func TestPayments(t *testing.T) {
	bank := start(t)
	equal(t, must(bank.DryRun().Transfer(ctx, "..", pay("50"))).DryRun, true)
	tags := raftbank.WithMetadata(map[string]string{"order": "a&b c"})
	equal(t, must(bank.Transfer(ctx, "..", pay("10"), tags, raftbank.WithMetadata(map[string]string{"x": "y"}))).Balances["ada"], "90.00")
	equal(t, must(bank.Refund(ctx, "r1", raftbank.Refund{Payment: "..", Amount: "4"})).Balances["ada"], "94.00")
	equal(t, *must(bank.Request(ctx, "..")).Payment, "{partly_refunded [{EUR 10.00  4.00}]}")
	equal(t, must(bank.RefundAll(ctx, "r2", raftbank.RefundAll{Payment: ".."})).Balances["ada"], "100.00")
	found := all(bank.Search(ctx, raftbank.Search{Metadata: map[string]string{"order": "a&b c"}, Amount: "10"}))
	equal(t, found[len(found)-1].Movements, "[{ada shop 10.00 EUR  false}]")

	cash := raftbank.Cash{Account: "shop", Amount: "7", Asset: "EUR"}
	must(bank.Deposit(ctx, "in", cash, raftbank.WithDate("2020-02-03")))
	equal(t, must(bank.BalanceAt(ctx, "shop", "2020-02-03")).Balance, "7.00")
	equal(t, must(bank.Withdraw(ctx, "out", cash)).Balances["shop"], "0.00")
	draw := raftbank.Draw{From: []string{"promo", "ada"}, To: "shop", Amount: "5"}
	equal(t, must(bank.Draw(ctx, "draw", draw)).Effects[1].Amount, "2.00")
	equal(t, must(bank.Sweep(ctx, "sweep", raftbank.Sweep{From: []string{"shop"}, To: "fees"})).Effects[0].Amount, "5.00")

	refusal := failure(t, second(bank.Linked(ctx, "cart", []raftbank.Transfer{pay("1"), pay("999")})),
		raftbank.Refused, "insufficient_funds")
	equal(t, []any{refusal.ID, refusal.Account, *refusal.Step}, "[cart ada 1]")
	failure(t, second(bank.Transfer(ctx, "..", pay("11"))), raftbank.IDReused, "id_reused")
	failure(t, second(bank.Balance(ctx, "nobody")), raftbank.WrongUsage, "unknown_account")

	receipt := must(bank.AccountReceipt(ctx, "draw", "promo"))
	equal(t, strings.HasPrefix(receipt.Link, "/check#") && receipt.Text != must(bank.Receipt(ctx, "draw")).Text, true)
}

func TestHoldsAndSteps(t *testing.T) {
	bank := start(t)
	must(bank.Hold(ctx, "h1", hold("10")))
	must(bank.Adjust(ctx, "more", raftbank.Adjust{Hold: "h1", Amount: "20", ExpiresIn: 2 * time.Hour}))
	must(bank.Capture(ctx, "part", raftbank.Capture{Hold: "h1", Amount: "5", KeepOpen: true}))
	open := must(bank.GetHold(ctx, "h1"))
	equal(t, []any{open.Status, open.Held, open.Captured}, []any{raftbank.HoldOpen, "15.00", "5.00"})
	equal(t, *must(bank.Request(ctx, "h1")).Payment, "{partly_captured [{EUR 20.00 15.00 0.00}]}")
	equal(t, open.Expires-must(bank.Request(ctx, "more")).Time, 2*3_600_000)
	equal(t, all(bank.Holds(ctx, "ada")), []raftbank.HoldState{*open})
	equal(t, must(bank.Balance(ctx, "ada")).Held, "15.00")
	equal(t, must(bank.CaptureAll(ctx, "rest", raftbank.CaptureAll{Hold: "h1"})).Balances["shop"], "20.00")
	must(bank.Hold(ctx, "h2", hold("1")))
	must(bank.Void(ctx, "void", raftbank.Void{Hold: "h2"}))
	equal(t, len(all(bank.AllHolds(ctx))), 0)

	inner := hold("9")
	inner.ID = "h3"
	sale := must(bank.Transaction(ctx, "sale", []raftbank.Step{
		pay("10"), raftbank.Transfer{From: "shop", To: "fees", Amount: "1"},
		raftbank.Open{Account: "kim", Overdraft: raftbank.Unlimited}, inner, raftbank.Capture{Hold: "h3", Amount: "2"},
	}))
	// Step 0 must not vanish as a zero value, which would refund the fee too.
	must(bank.RefundAll(ctx, "back", raftbank.RefundAll{Payment: "sale", Step: raftbank.StepNumber(0)}))
	equal(t, must(bank.Balance(ctx, "fees")).Balance, "1.00")
	equal(t, must(bank.Request(ctx, "sale")).Refundable[0].Refunded, "10.00")

	events := all(bank.Events(ctx, raftbank.EventOptions{From: sale.Height, UntilCaughtUp: true}))
	equal(t, []any{events[0].ID, events[0].RequestID(), events[0].Last}, "[sale/0 sale false]")
	equal(t, []any{events[4].Verb, events[4].HoldID, events[4].Last}, []any{raftbank.VerbCapture, "h3", true})
	equal(t, all(bank.Events(ctx, raftbank.EventOptions{After: events[4].Cursor, UntilCaughtUp: true}))[0].RefundOf, "sale")
}

func TestPollKeepsItsCursorUnlessItCatchesUp(t *testing.T) {
	bank := start(t)
	must(bank.Transfer(ctx, "a", pay("1")))
	cursor := ""
	polling := raftbank.EventOptions{Account: "ada", UntilCaughtUp: true, CaughtUpAt: &cursor}
	for range bank.Events(ctx, polling) {
		break
	}
	equal(t, cursor, "")
	events := all(bank.Events(ctx, polling))
	equal(t, cursor != "" && cursor != events[len(events)-1].Cursor, true)
	must(bank.Transfer(ctx, "b", pay("1")))
	polling.After = cursor
	equal(t, all(bank.Events(ctx, polling))[0].ID, "b")
}

func TestClosingAViewEndsNoStream(t *testing.T) {
	bank := start(t)
	events := bank.Events(ctx, raftbank.EventOptions{UntilCaughtUp: true})
	bank.DryRun().Close()
	equal(t, len(all(events)) > 0, true)
}

func TestControls(t *testing.T) {
	bank := start(t)
	must(bank.Open(ctx, "open", raftbank.Open{Account: "kim", Asset: "EUR"}))
	must(bank.Annotate(ctx, "note", "kim", map[string]string{"tier": "gold"}))
	must(bank.SetOverdraft(ctx, "limit", "kim", "5"))
	must(bank.Freeze(ctx, "freeze", "kim"))
	kim := must(bank.Balance(ctx, "kim"))
	equal(t, []any{kim.Metadata, kim.Overdraft, kim.Frozen}, "[map[tier:gold] 5.00 true]")
	must(bank.Unfreeze(ctx, "thaw", "kim"))
	must(bank.CloseAccount(ctx, "close", "kim"))
	equal(t, all(bank.Accounts(ctx, "k*"))[0].Closed, true)
	equal(t, must(bank.Attest(ctx, "sums", "a*")).Totals[0].Positive, "100.00")

	var period struct {
		ClosedThrough string `json:"closed_through"`
	}
	must(bank.ClosePeriod(ctx, "books", "2020-01-31"))
	must(bank.ReopenPeriod(ctx, "again", "2020-01-11"))
	must(0, bank.Call(ctx, raftbank.Call{Path: "/v1/period"}, &period))
	equal(t, period.ClosedThrough, "2020-01-10")
	var written raftbank.Committed
	credit := raftbank.Call{Path: "/v1/credits", ID: "raw", Body: map[string]any{"account": "shop", "amount": "3"}}
	must(0, bank.Call(ctx, credit, &written))
	equal(t, written.Balances["shop"], "3.00")
	failure(t, bank.DryRun().Call(ctx, credit, new(int)), raftbank.WrongUsage, "bad_argument")
	var journal string
	must(0, bank.Call(ctx, raftbank.Call{Path: "/v1/export", Query: url.Values{"format": {"hledger"}}}, &journal))
	equal(t, strings.Contains(journal, "raw") && !strings.Contains(journal, "raftbank end"), true)
}

func TestConcurrentBatchesAndPages(t *testing.T) {
	bank := start(t)
	var payers sync.WaitGroup
	for payer := range 3 {
		rows := make([]raftbank.BatchTransfer, 400)
		for at := range rows {
			rows[at] = raftbank.BatchTransfer{ID: fmt.Sprintf("b%d.%d", payer, at), From: "ada", To: "shop", Amount: "0.01"}
		}
		rows[7].Amount = "999"
		payers.Add(1)
		go func() {
			defer payers.Done()
			equal(t, must(bank.DryRun().Transfers(ctx, rows[:9]))[8].Committed.DryRun, true)
			equal(t, errors.Is(must(bank.Transfers(ctx, rows))[7].Err, raftbank.Refused), true)
		}()
	}
	payers.Wait()
	history := all(bank.History(ctx, "shop", raftbank.NewestFirst))
	equal(t, history[0].Balance, "11.97")
	pages := all(bank.StatementPages(ctx, "shop", raftbank.Span{}))
	whole := must(bank.Statement(ctx, "shop", raftbank.Span{}))
	equal(t, len(pages) == 2 && reflect.DeepEqual(append(pages[0].Postings, pages[1].Postings...), whole.Postings), true)
	equal(t, len(all(bank.Search(ctx, raftbank.Search{Text: "b1.", By: "dev"}))), 400)
}

func TestLedgerIsDeletedAndItsFailureIsQuoted(t *testing.T) {
	t.Parallel()
	ledger := must(raftbanktest.Start(ctx))
	must(0, ledger.Close())
	equal(t, errors.Is(second(os.Stat(ledger.Dir)), os.ErrNotExist), true)
	equal(t, strings.Contains(second(raftbanktest.Start(ctx, "--no-such-flag")).Error(), "--no-such-flag"), true)
}
