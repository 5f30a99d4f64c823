package raftbank

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"
)

const (
	rejectedPause = 5 * time.Second
	pauseMin      = 50 * time.Millisecond
	pauseMax      = 2 * time.Second
)

// schedule decides which gateway a call or an event stream tries next, and when. Each gateway has a pause of its own,
// so that one gateway's trouble does not delay the others.
type schedule struct {
	gateways *gateways
	slots    []*slot
}

type slot struct {
	link *link
	// due is when its pause ends, or its running attempt looks dead. It is zero before the first attempt.
	due         time.Time
	failures    int
	hasRejected bool
}

func newSchedule(gateways *gateways) *schedule {
	first := slices.Index(gateways.links, gateways.current.Load())
	result := &schedule{gateways: gateways}
	for _, link := range slices.Concat(gateways.links[first:], gateways.links[:first]) {
		result.slots = append(result.slots, &slot{link: link})
	}
	return result
}

// next returns the gateway whose pause ends first.
func (s *schedule) next() *slot {
	return slices.MinFunc(s.slots, func(a, b *slot) int { return a.due.Compare(b.due) })
}

// reset forgets all failures.
func (s *schedule) reset() {
	for _, each := range s.slots {
		*each = slot{link: each.link}
	}
}

func (s *schedule) hasTriedAll() bool {
	return !slices.ContainsFunc(s.slots, func(each *slot) bool { return each.due.IsZero() })
}

func (s *schedule) failed(slot *slot, retryAfter time.Duration, reason string) {
	slot.pause(retryAfter)
	s.gateways.leave(slot.link, reason)
}

// rejected returns whether every gateway has now rejected the request.
func (s *schedule) rejected(rejecting *slot, reason string) bool {
	s.failed(rejecting, rejectedPause, reason)
	rejecting.hasRejected = true
	return !slices.ContainsFunc(s.slots, func(each *slot) bool { return !each.hasRejected })
}

func (s *slot) pause(retryAfter time.Duration) {
	s.due = time.Now().Add(max(backoff(s.failures), retryAfter))
	s.failures++
	s.hasRejected = false
}

// backoff is the pause after so many earlier failures in a row: exponential, with jitter.
func backoff(failures int) time.Duration {
	pause := min(pauseMin<<min(failures, 10), pauseMax)
	return pause - rand.N(pause/2)
}

func sleep(ctx context.Context, duration time.Duration) {
	select {
	case <-time.After(duration):
	case <-ctx.Done():
	}
}
