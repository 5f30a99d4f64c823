package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/anishathalye/porcupine"
	"raftbank"
)

var (
	begun = time.Now()
	// The last hold that each caller has placed.
	placed [callers]atomic.Pointer[input]
)

// caller uses one gateway, and so one node. It has no other to fail over to, so a stale node would show.
type caller struct {
	number  int
	bank    *raftbank.Client
	random  *rand.Rand
	history []porcupine.Operation
}

func name(account int) string { return fmt.Sprint("a", account) }

func (c *caller) run(running context.Context) {
	for running.Err() == nil {
		call := input{verb: verb(c.random.IntN(4)), from: c.random.IntN(accounts), amount: 1 + c.random.IntN(12)}
		call.to = (call.from + 1 + c.random.IntN(accounts-1)) % accounts
		switch call.verb {
		case hold:
			c.capture(c.number)
			call.slot = c.number
			call.hold = c.nextID()
			if c.execute(call).isCommitted {
				placed[c.number].Store(&call)
			}
		case capture:
			c.capture(c.random.IntN(callers))
		default:
			c.execute(call)
		}
		time.Sleep(time.Duration(c.random.IntN(10)) * time.Millisecond)
	}
}

func (c *caller) capture(slot int) {
	if last := placed[slot].Load(); last != nil {
		c.execute(input{verb: capture, slot: slot, hold: last.hold, amount: 1 + c.random.IntN(last.amount)})
	}
}

func (c *caller) nextID() string { return fmt.Sprintf("c%d.%d", c.number, len(c.history)) }

// execute records a call. Its timeout outlasts every fault, so each has a definite outcome.
func (c *caller) execute(call input) (seen output) {
	ctx := context.Background()
	id := c.nextID()
	amount := raftbank.FromMinor(int64(call.amount), 0)
	start := time.Since(begun)
	var err error
	switch call.verb {
	case pay:
		_, err = c.bank.Transfer(ctx, id, raftbank.Transfer{From: name(call.from), To: name(call.to), Amount: amount})
	case hold:
		_, err = c.bank.Hold(ctx, id,
			raftbank.Hold{From: name(call.from), To: name(call.to), Amount: amount, ExpiresIn: 24 * time.Hour})
	case capture:
		_, err = c.bank.Capture(ctx, id, raftbank.Capture{Hold: call.hold, Amount: amount})
	case read:
		balance := must(c.bank.Balance(ctx, name(call.from)))
		seen.balance = must(strconv.Atoi(string(balance.Balance)))
		seen.available = must(strconv.Atoi(string(balance.Available)))
	}
	if err != nil && !errors.Is(err, raftbank.Refused) {
		log.Panicf("%s has no outcome: %v", id, err)
	}
	seen.isCommitted = call.verb != read && err == nil
	c.history = append(c.history, porcupine.Operation{
		ClientId: c.number, Input: call, Output: seen, Call: int64(start), Return: int64(time.Since(begun)),
	})
	return seen
}
