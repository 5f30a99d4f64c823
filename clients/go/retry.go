package raftbank

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"
)

// retries are the attempts of one call, by the rules in docs/guide/integration.md. The next one begins only if those
// before it have failed or look lost. An attempt that looks lost stays open, because the guess may be wrong.
type retries struct {
	client    *Client
	schedule  *schedule
	build     func([]*operation) request
	intercept func([]*operation, *response) bool
	timeout   time.Duration

	deadline, lastStart, throttledUntil time.Time

	open    []*operation
	running []*attempt
	ended   chan *attempt
	// stale is the answer to fall back on if no gateway has a current one.
	stale *response
}

// settle makes attempts until every operation is settled or time is up. build makes the request for those that are
// not. If intercept returns true for a final response, settle returns and the operations do not see it.
func (c *Client) settle(
	ctx context.Context, open []*operation, build func([]*operation) request,
	intercept func([]*operation, *response) bool,
) {
	if c.badHeader != nil {
		for _, each := range open {
			err := *c.badHeader
			each.end(err.of(each.id))
		}
		return
	}
	r := &retries{client: c, schedule: newSchedule(c.gateways), build: build, intercept: intercept, timeout: c.timeout,
		open: open, ended: make(chan *attempt, 1)}
	if own, hasOwn := ctx.Deadline(); hasOwn {
		r.timeout = min(r.timeout, time.Until(own))
	}
	r.deadline = time.Now().Add(r.timeout)
	// An attempt that begins shortly before the end would only make unknown what was not executed.
	r.lastStart = r.deadline.Add(-min(r.timeout/4, time.Second))
	for slot := r.schedule.next(); slot != nil && ctx.Err() == nil; slot = r.pause(ctx) {
		r.run(ctx, r.begin(ctx, slot))
	}
	for _, each := range r.open {
		if r.stale != nil && !errors.Is(ctx.Err(), context.Canceled) {
			each.received(r.stale, 0, true)
		} else if ctx.Err() != nil {
			each.aborted(ctx)
		}
	}
}

// run makes the attempt in the caller's goroutine, so that a fast call starts none. If the attempt is slow, the timer's
// goroutine supervises the call, and the caller's waits for that to end.
func (r *retries) run(ctx context.Context, first *attempt) {
	var once sync.Once
	supervise := func() { once.Do(func() { r.supervise(ctx) }) }
	timer := time.AfterFunc(min(first.silentAfter()/3, first.left), supervise)
	r.send(first)
	timer.Stop()
	supervise()
}

func (r *retries) supervise(ctx context.Context) {
	for len(r.running) > 0 {
		var nextCheck <-chan time.Time
		if len(r.ended) == 0 {
			nextCheck = time.After(r.check(ctx))
		}
		select {
		case ended := <-r.ended:
			r.record(ctx, ended)
		case <-nextCheck:
		}
	}
}

// pause returns the next gateway when its turn has come, or nil if the call should end.
func (r *retries) pause(ctx context.Context) *slot {
	next := r.schedule.next()
	pause := max(0, time.Until(next.due), time.Until(r.throttledUntil))
	if len(r.open) == 0 || pause >= time.Until(r.lastStart) || (r.stale != nil && r.schedule.hasTriedAll()) {
		return nil
	}
	sleep(ctx, pause)
	return next
}

func (r *retries) begin(ctx context.Context, slot *slot) *attempt {
	next := &attempt{progress: progress{link: slot.link, deadline: r.deadline}, client: r.client, slot: slot,
		request: r.build(r.open), operations: r.open, began: time.Now(), left: time.Until(r.deadline)}
	next.request.headers = r.client.headers
	next.ctx, next.cancel = context.WithCancelCause(ctx)
	next.activeAt.mark()
	slot.due = next.began.Add(next.untilDead())
	for _, earlier := range r.running {
		if earlier.slot == slot {
			next.isApart = slot.link.distrust(&earlier.progress)
			// Repeats must not pile up.
			next.deadline = next.began.Add(min(next.left, deadMax))
		} else if earlier.isSilent() || earlier.untilDead() <= 0 {
			r.client.gateways.leave(earlier.link, errSilent.Error())
		}
	}
	r.running = append(r.running, next)
	return next
}

func (r *retries) send(a *attempt) {
	a.response, a.failure = r.client.gateways.send(a.ctx, a.request, &a.progress)
	a.cancel(nil)
	r.ended <- a
}

// check ends, probes and begins what is due, and returns the time until the next check.
func (r *retries) check(ctx context.Context) time.Duration {
	next := r.successor()
	if next != nil && r.stale != nil && r.schedule.hasTriedAll() {
		r.abandon()
		return 0
	}
	if next != nil && ctx.Err() == nil {
		go r.send(r.begin(ctx, next))
	}
	wait := silentMax
	for _, each := range r.running {
		if left := each.untilTimeout(); left > 0 {
			each.probeIfDue()
			wait = min(wait, left, each.silentAfter()/10)
		} else {
			each.cancel(context.DeadlineExceeded)
		}
	}
	return wait
}

// successor returns the gateway for another attempt, if each running one has a silent gateway or a dead connection.
func (r *retries) successor() *slot {
	// The call's first gateway gets the retries that it would get if no other were listed.
	first := r.schedule.slots[0]
	isBusy := slices.ContainsFunc(r.running, func(each *attempt) bool { return each.slot == first })
	if !isBusy && r.stale == nil && r.mayStart(first, r.lastStart) {
		return first
	}
	alive := slices.DeleteFunc(slices.Clone(r.running), (*attempt).isSilent)
	lastStart := r.lastStart
	next := r.schedule.next()
	for _, each := range alive {
		if each.untilDead() > 0 {
			return nil
		}
		lastStart = r.deadline
	}
	// A dead connection is first replaced at its own gateway, just as if no other were listed.
	if len(alive) == 1 && time.Until(alive[0].slot.due) <= 0 {
		next = alive[0].slot
	}
	if !r.mayStart(next, lastStart) {
		return nil
	}
	return next
}

func (r *retries) mayStart(slot *slot, before time.Time) bool {
	return time.Until(slot.due) <= 0 && time.Until(r.throttledUntil) <= 0 && time.Until(before) > 0
}

func (r *retries) record(ctx context.Context, ended *attempt) {
	r.running = slices.DeleteFunc(r.running, func(each *attempt) bool { return each == ended })
	if ended.response != nil && ended.response == r.client.gateways.conflict.Load() {
		r.halt(ended.response)
		return
	}
	if time.Until(r.deadline) <= 0 || time.Since(ended.began) > r.timeout/4*3 {
		r.client.gateways.slowAt.mark()
	}
	isFinal := r.reschedule(ctx, ended)
	if isFinal {
		r.abandon()
	}
	if isFinal && ended.failure == nil && r.intercept != nil && r.intercept(ended.operations, ended.response) {
		r.open = nil
		return
	}
	for at, each := range ended.operations {
		switch {
		case each.isSettled:
		case ended.failure != nil && ctx.Err() == nil:
			each.lost(ended.failure, isFinal)
		case ended.failure != nil:
			// The error of an earlier attempt says more than that this one was cancelled.
			each.doubtIf(ended.failure.wasSent)
		case !ended.response.isStale:
			// A row may be settled while another attempt still carries it.
			each.doubtIf(len(ended.response.rows) > 0 && len(r.running) > 0)
			each.received(ended.response, at, isFinal)
		}
	}
	if r.open = unsettled(r.open); len(r.open) == 0 {
		r.abandon()
	}
}

// halt ends a write that no gateway may get. An earlier attempt keeps its outcome unknown.
func (r *retries) halt(conflict *response) {
	r.abandon()
	for _, each := range r.open {
		each.again(conflict.reply.asError(0).of(each.id))
	}
	r.open = nil
}

// abandon waits for the cancelled attempts, because only then is it certain whether they were sent.
func (r *retries) abandon() {
	for _, each := range r.running {
		each.cancel(errSilent)
	}
	for range r.running {
		ended := <-r.ended
		for _, each := range ended.operations {
			each.doubtIf(ended.isSent.Load())
		}
	}
	r.running = nil
}

// reschedule returns whether the attempt's result is final, so that no other gateway needs to be heard.
func (r *retries) reschedule(ctx context.Context, ended *attempt) bool {
	gateways := r.client.gateways
	slot := ended.slot
	response := ended.response
	switch {
	case ended.failure != nil && ended.failure.isUntrusted():
		return r.schedule.rejected(slot, ended.failure.reason()) && len(r.running) == 0
	case ended.failure != nil:
		slot.pause(0)
		isOver := ctx.Err() != nil || time.Until(r.deadline) <= 0
		// A gateway that answers other calls is only busy, and one that has just taken over is still warming up.
		isBusy := slot.link.answeredAt.age() < time.Since(ended.began) || gateways.movedAt.age() < time.Second
		if !isOver || !isBusy {
			gateways.leave(slot.link, ended.failure.reason())
		}
	case response.isRejection() || r.mayBeOutdated(response):
		return r.schedule.rejected(slot, response.reason()) && len(r.running) == 0
	case response.isTemporary():
		if response.status == http.StatusTooManyRequests && response.isFromGateway {
			r.throttledUntil = time.Now().Add(response.retryAfter)
		}
		r.schedule.failed(slot, response.retryAfter, response.reason())
	case response.isStale:
		r.stale = response
		r.schedule.failed(slot, rejectedPause, "its answer is stale")
	default:
		gateways.answered(slot.link, ended.began, response)
		// Some rows of a batch may still be open.
		slot.pause(0)
		return true
	}
	return false
}

// mayBeOutdated reports an error that must not end the call, because another gateway may have accepted the request.
func (r *retries) mayBeOutdated(response *response) bool {
	isSentElsewhere := slices.ContainsFunc(r.running, func(each *attempt) bool { return each.isSent.Load() })
	return (isSentElsewhere || r.stale != nil) && slices.Contains([]int{400, 403, 404}, response.status)
}
