package raftbank

import (
	"context"
	"errors"
	"sync"
	"time"
)

const (
	// A silent gateway is left within this time, or half of the call's timeout if that is less.
	failoverMax = 5 * time.Second
	// A busy gateway answers in bursts, so a shorter pause says nothing.
	intervalMin = 100 * time.Millisecond
	// A connection that is silent for this long is taken for dead.
	silenceMax = 10 * time.Second
)

var errSilent = errors.New("no response in time")

// watch ends an attempt whose time is up, whose gateway is silent, or whose connection is dead. A slow gateway keeps
// the attempt, because another would only queue behind the same leader.
//
// A fast attempt pays only for the timer, which starts the watch's goroutine. The call's state does not change until
// stop returns, so that goroutine reads it without a lock.
type watch struct {
	attempt  attempt
	call     *retries
	own      *slot
	interval time.Duration
	cancel   context.CancelCauseFunc
	timer    *time.Timer
	running  sync.WaitGroup

	isDownload bool

	// next is the gateway in whose favour the watch has given up. Read it and isOverdue only after stop.
	next      *slot
	isOverdue bool
}

// startWatch returns the context for the attempt.
func startWatch(ctx context.Context, call *retries, own *slot, isDownload bool) (context.Context, *watch) {
	w := &watch{attempt: attempt{link: own.link, deadline: call.deadline}, call: call, own: own, isDownload: isDownload}
	// One interval of silence, two for this gateway's probe, one for each other's, and one to spare.
	w.interval = max(min(call.timeout/2, failoverMax)/time.Duration(len(call.schedule.slots)+3), intervalMin)
	w.attempt.activeAt.mark()
	ctx, w.cancel = context.WithCancelCause(ctx)
	w.running.Add(1)
	w.timer = time.AfterFunc(min(w.interval, time.Until(call.deadline)), func() {
		defer w.running.Done()
		w.cancel(w.run(ctx))
	})
	return ctx, w
}

// stop also ends a probe, so that the attempt's response is not delayed.
func (w *watch) stop() {
	w.cancel(nil)
	if !w.timer.Stop() {
		w.running.Wait()
	}
}

// run returns why the attempt must end.
func (w *watch) run(ctx context.Context) error {
	var checkedAt moment
	for ctx.Err() == nil && time.Until(w.call.deadline) > 0 {
		silence := w.attempt.activeAt.age()
		untilOverdue := w.deadAfter() - silence
		untilCheck := min(w.interval-min(silence, checkedAt.age()), untilOverdue)
		if untilCheck > 0 {
			sleep(ctx, min(untilCheck, time.Until(w.call.deadline)))
			continue
		}
		checkedAt.mark()
		w.isOverdue = untilOverdue <= 0
		next := w.check(ctx)
		// The response may have begun to arrive during the probes.
		isStillSilent := checkedAt.isAfter(&w.attempt.activeAt)
		if next != nil && isStillSilent {
			w.next = next
			return errSilent
		}
	}
	// A download outlasts the deadline for as long as data arrives.
	for ctx.Err() == nil && w.attempt.isDownloading.Load() && w.attempt.activeAt.age() < w.call.client.timeout {
		sleep(ctx, w.call.client.timeout-w.attempt.activeAt.age())
	}
	return context.DeadlineExceeded
}

// deadAfter is the silence that makes the attempt overdue.
func (w *watch) deadAfter() time.Duration {
	usual := silenceMax << w.call.overdue
	// A statement or an export may take long to begin.
	if w.isDownload {
		usual = w.call.timeout
	}
	// A call with a short timeout gets one repeat too, unless other slow attempts suggest an overload.
	if w.call.overdue == 0 && w.call.client.gateways.slowAt.age() > silenceMax {
		return min(usual, w.call.timeout/10*9)
	}
	return usual
}

// check returns the gateway for the next attempt, or nil to keep waiting.
func (w *watch) check(ctx context.Context) *slot {
	health := &w.own.link.health
	if !w.isOverdue && (len(w.call.schedule.slots) == 1 || w.isReady(ctx, w.own) || !health.isSilent.Load()) {
		return nil
	}
	others := w.call.schedule.availableBesides(w.own)
	for _, other := range others {
		if w.isReady(ctx, other) {
			return other
		}
	}
	switch {
	case !w.isOverdue:
		return nil
	case health.isSilent.Load() && len(others) > 0:
		return others[0]
	}
	return w.own
}

// isReady reports whether a gateway has answered within the last interval, and probes it if need be.
func (w *watch) isReady(ctx context.Context, slot *slot) bool {
	health := &slot.link.health
	if health.heardAt.age() >= w.interval && ctx.Err() == nil {
		// This leaves time for the other probes and for another attempt.
		left := time.Until(w.call.deadline)
		limit := min(w.interval, left/time.Duration(len(w.call.schedule.slots)+1))
		if slot == w.own {
			limit = min(2*w.interval, left/2)
		}
		limited, cancel := context.WithTimeoutCause(ctx, limit, errSilent)
		defer cancel()
		health.refresh(limited, w.interval, func() (*response, *failure) {
			// It learns no cluster id, because the call may never use this gateway.
			status := request{target: statusTarget, headers: w.call.client.headers, isApart: true}
			return slot.link.ask(limited, w.call.client.gateways.pinned(status), &attempt{link: slot.link})
		})
	}
	return health.heardAt.age() < w.interval
}
