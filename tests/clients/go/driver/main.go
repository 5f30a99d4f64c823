// Driver lets scenarios.py use the Go client. The protocol is described in driver.py.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"iter"
	"log"
	"log/slog"
	"net"
	"os"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"raftbank"
)

var (
	ctx       = context.Background()
	options   raftbank.Options
	bank      *raftbank.Client
	nextEvent func() (raftbank.Event, error, bool)
)

var names = map[raftbank.Kind]string{
	raftbank.Refused: "Refused", raftbank.Unknown: "Unknown", raftbank.NotExecuted: "NotExecuted",
	raftbank.IDReused: "IdReused", raftbank.WrongUsage: "WrongUsage",
}

// A command returns nothing, an error, or a result and an error.
var commands = map[string]any{
	"connect": connect, "pay": pay, "pay_many": payMany, "checkout": checkout, "fail_batch": failBatch,
	"overdraw": overdraw, "pay_impatiently": payImpatiently, "listen_impatiently": listenImpatiently,
	"read_concurrently": readConcurrently, "read_with_new_clients": readWithNewClients, "resolve": resolve,
	"delay_connecting": delayConnecting, "skip_time": skipTime, "pay_after_freezing": payAfterFreezing,
	"export": export, "subscribe": subscribe, "next_event": next,
	"pay_with_headers": payWithHeaders, "statement": statement, "facts": facts, "is_stale": isStale,
	"record_log": recordLog, "warnings": warnings, "pay_while_polling": payWhilePolling,
	"poll": poll, "sweep": sweep, "balance_at": balanceAt, "holds_of": holdsOf,
	"expect_cluster": func(id string) { options.Cluster = id },
	"close_soon":     func() { time.AfterFunc(100*time.Millisecond, bank.Close) },
}

func main() {
	slog.SetDefault(slog.New(slog.NewTextHandler(&recorded, &slog.HandlerOptions{Level: slog.LevelWarn})))
	// SetDefault has also redirected the driver's own errors.
	log.SetOutput(os.Stderr)
	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(nil, 1<<24)
	for lines.Scan() {
		var words []json.RawMessage
		must(json.Unmarshal(lines.Bytes(), &words))
		command := reflect.ValueOf(commands[strings.Trim(string(words[0]), `"`)])
		var arguments []reflect.Value
		for at, word := range words[1:] {
			argument := reflect.New(command.Type().In(at))
			must(json.Unmarshal(word, argument.Interface()))
			arguments = append(arguments, argument.Elem())
		}
		var reply any
		for _, result := range command.Call(arguments) {
			if err, isError := result.Interface().(error); isError {
				reply = describe(err)
			} else if result.Type() != reflect.TypeFor[error]() {
				reply = result.Interface()
			}
		}
		must(json.NewEncoder(os.Stdout).Encode(reply))
	}
	must(lines.Err())
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func details(err error) (own *raftbank.Error) {
	if !errors.As(err, &own) {
		log.Fatalf("not an error of the client: %v", err)
	}
	return own
}

func describe(err error) map[string]any {
	reply := map[string]any{"error": names[details(err).Kind], "id": nil}
	if id := details(err).ID; id != "" {
		reply["id"] = id
	}
	return reply
}

func seconds(count float64) time.Duration { return time.Duration(count * float64(time.Second)) }

func connect(urls []string, token string, timeout float64) (err error) {
	if bank != nil {
		bank.Close()
	}
	for at := range urls {
		// The hosts file would answer for localhost.
		if options.Dialer != nil && options.Dialer.Resolver != nil {
			urls[at] = strings.Replace(urls[at], "localhost", "gateway.test.", 1)
			options.InsecurePlaintext = true
		}
	}
	options.URLs = urls
	options.Token = token
	options.Timeout = seconds(timeout)
	bank, err = raftbank.New(options)
	return err
}

func dialer() *net.Dialer {
	if options.Dialer == nil {
		options.Dialer = &net.Dialer{}
	}
	return options.Dialer
}

func pay(id, to string, amount raftbank.Amount) (bool, error) {
	paid, err := bank.Transfer(ctx, id, raftbank.Transfer{From: "payer", To: to, Amount: amount})
	return err == nil && paid.Duplicate, err
}

func payMany(ids []string, to string) (duplicates []bool, err error) {
	var rows []raftbank.BatchTransfer
	for _, id := range ids {
		rows = append(rows, raftbank.BatchTransfer{ID: id, From: "payer", To: to, Amount: "1"})
	}
	outcomes, err := bank.Transfers(ctx, rows)
	if err != nil {
		return nil, err
	}
	for _, each := range outcomes {
		duplicates = append(duplicates, each.Committed.Duplicate)
	}
	return duplicates, nil
}

func checkout(orders []string, shop, fees string) error {
	for _, order := range orders {
		hold := raftbank.Hold{From: "payer", To: shop, Amount: "10", ExpiresIn: 10 * time.Minute}
		if _, err := bank.Hold(ctx, order, hold); err != nil {
			return err
		}
		steps := []raftbank.Step{
			raftbank.Capture{Hold: order, Amount: "8"},
			raftbank.Transfer{From: shop, To: fees, Amount: "1"},
		}
		if _, err := bank.Transaction(ctx, order+":capture", steps); err != nil {
			return err
		}
		refund := raftbank.Refund{Payment: order + ":capture", Step: raftbank.StepNumber(0), Amount: "3"}
		if _, err := bank.Refund(ctx, order+":refund", refund); err != nil {
			return err
		}
	}
	return nil
}

func failBatch(rows []raftbank.BatchTransfer) map[string]any {
	for at := range rows {
		rows[at].From = "payer"
	}
	outcomes, err := bank.Transfers(ctx, rows)
	var results [][2]string
	for _, each := range outcomes {
		name := "Committed"
		if each.Err != nil {
			name = names[details(each.Err).Kind]
		}
		results = append(results, [2]string{each.ID, name})
	}
	reply := describe(err)
	reply["message"] = err.Error()
	reply["results"] = results
	return reply
}

func overdraw(id, to string) []any {
	_, err := pay(id, to, "999999")
	return []any{details(err).Duplicate, err.Error()}
}

// payImpatiently cancels, because the client would try its other gateways before a deadline.
func payImpatiently(id, to string, patience float64) {
	impatient, cancel := context.WithCancel(ctx)
	defer time.AfterFunc(seconds(patience), cancel).Stop()
	_, _ = bank.Transfer(impatient, id, raftbank.Transfer{From: "payer", To: to, Amount: "1"})
}

func payWhilePolling(id, to, earlier string) (isDuplicate bool, err error) {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		isDuplicate, err = pay(id, to, "1")
	}()
	for {
		select {
		case <-ended:
			return isDuplicate, err
		case <-time.After(50 * time.Millisecond):
			_, failure := bank.Receipt(ctx, earlier)
			must(failure)
		}
	}
}

func listenImpatiently(patience float64) {
	impatient, cancel := context.WithTimeout(ctx, seconds(patience))
	defer cancel()
	for range bank.Events(impatient, raftbank.EventOptions{}) {
		break
	}
}

func readConcurrently(count int) error {
	failures := make([]error, count)
	var readers sync.WaitGroup
	for at := range count {
		readers.Add(1)
		go func() {
			defer readers.Done()
			_, failures[at] = bank.Balance(ctx, "payer")
		}()
	}
	readers.Wait()
	return errors.Join(failures...)
}

func readWithNewClients(count int) {
	for range count {
		fresh, err := raftbank.New(options)
		must(err)
		_, err = fresh.Balance(ctx, "payer")
		must(err)
	}
}

// skipTime ages the pool's last use, because a Go program's clock cannot be set.
func skipTime(skipped int64) {
	link := reflect.ValueOf(bank).Elem().FieldByName("gateways").Elem().FieldByName("links").Index(0).Elem()
	lastUse := link.FieldByName("pool").Elem().FieldByName("lastUse")
	(*atomic.Int64)(lastUse.Addr().UnsafePointer()).Add(-skipped)
}

// payAfterFreezing cannot freeze the goroutine that watches an idle connection.
func payAfterFreezing(file, id, to string, amount raftbank.Amount) (bool, error) {
	must(os.WriteFile(file, nil, 0o600))
	for exists := true; exists; time.Sleep(100 * time.Millisecond) {
		_, err := os.Stat(file)
		exists = err == nil
	}
	return pay(id, to, amount)
}

func payWithHeaders(id, to string, headers map[string]string) any {
	paid, err := bank.WithHeaders(headers).Transfer(ctx, id, raftbank.Transfer{From: "payer", To: to, Amount: "1"})
	if errors.Is(err, raftbank.WrongUsage) {
		return nil
	}
	must(err)
	return paid.Raw
}

func isStale(id string) (bool, error) {
	found, err := bank.Request(ctx, id)
	return err == nil && found.Stale, err
}

func statement(account string) (raftbank.Amount, error) {
	found, err := bank.Statement(ctx, account, raftbank.Span{})
	if err != nil {
		return "", err
	}
	return found.Closing, nil
}

func sweep(id, from, to string) error {
	_, err := bank.Sweep(ctx, id, raftbank.Sweep{From: []string{from}, To: to})
	return err
}

func balanceAt(account string, height uint64) (raftbank.Amount, error) {
	found, err := bank.BalanceAt(ctx, account, raftbank.Block(height))
	if err != nil {
		return "", err
	}
	return found.Balance, nil
}

func holdsOf(account string) (count int, err error) {
	for _, err := range bank.Holds(ctx, account) {
		if err != nil {
			return 0, err
		}
		count++
	}
	return count, nil
}

func poll(account, cursor string) ([]any, error) {
	ids := []string{}
	polling := raftbank.EventOptions{Account: account, After: cursor, UntilCaughtUp: true, CaughtUpAt: &cursor}
	for event, err := range bank.Events(ctx, polling) {
		if err != nil {
			return nil, err
		}
		ids = append(ids, event.ID)
	}
	return []any{ids, cursor}, nil
}

func facts(holdID, payment string) []any {
	hold, err := bank.GetHold(ctx, holdID)
	must(err)
	event, err, _ := nextEvent()
	must(err)
	request, err := bank.Request(ctx, payment)
	must(err)
	refund := request.Refunds[0]
	return []any{hold.NotBy, hold.Metadata.Map()["order"], event.HoldMetadata["order"], refund.ID, refund.Amount}
}

func export() (text string, err error) {
	err = bank.Call(ctx, raftbank.Call{Path: "/v1/export", Query: map[string][]string{"format": {"csv"}}}, &text)
	return text, err
}

func subscribe(account string, height uint64) {
	nextEvent, _ = iter.Pull2(bank.Events(ctx, raftbank.EventOptions{Account: account, From: height}))
}

func next() (any, error) {
	if event, err, hasMore := nextEvent(); hasMore {
		return event.ID, err
	}
	return nil, nil
}
