package main

import "github.com/anishathalye/porcupine"

const (
	accounts = 3
	// Two at each gateway.
	callers = 6
	// Small enough that many payments are refused.
	openingBalance = 20
)

type verb int

const (
	pay verb = iota
	hold
	capture
	read
)

// input is a call. Each caller has at most one open hold, in its slot, and anyone may try to capture it.
type input struct {
	verb             verb
	from, to, amount int
	slot             int
	hold             string
}

type output struct {
	isCommitted        bool
	balance, available int
}

type state struct {
	balances [accounts]int
	holds    [callers]input
}

func (s state) available(account int) int {
	left := s.balances[account]
	for _, open := range s.holds {
		if open.from == account {
			left -= open.amount
		}
	}
	return left
}

// apply is the specification: a ledger that executes one call at a time.
func (s state) apply(call input) (state, output) {
	switch call.verb {
	case read:
		return s, output{balance: s.balances[call.from], available: s.available(call.from)}
	case capture:
		open := s.holds[call.slot]
		if open.hold != call.hold {
			return s, output{}
		}
		s.holds[call.slot] = input{}
		s.balances[open.from] -= call.amount
		s.balances[open.to] += call.amount
	default:
		if s.available(call.from) < call.amount {
			return s, output{}
		}
		if call.verb == hold {
			s.holds[call.slot] = call
		} else {
			s.balances[call.from] -= call.amount
			s.balances[call.to] += call.amount
		}
	}
	return s, output{isCommitted: true}
}

var model = porcupine.Model{
	Init: func() any { return state{balances: [accounts]int{openingBalance, openingBalance, openingBalance}} },
	Step: func(before, call, seen any) (bool, any) {
		after, expected := before.(state).apply(call.(input))
		return expected == seen.(output), after
	},
}
