package raftbank

import (
	"context"
	"encoding/json"
	"net/http"
	"sync/atomic"
	"time"
)

const (
	// A gateway is silent after a third of the time that is left, within these limits. A busy one answers in bursts.
	silentMin = 300 * time.Millisecond
	silentMax = 4 * time.Second
	// A gateway responds within this time even if its node does not, so a longer wait means a dead connection.
	deadMax = 10 * time.Second
)

// attempt is one request of a call. It tells a slow gateway, which keeps the call, from a silent gateway or a dead
// connection.
type attempt struct {
	progress
	client     *Client
	slot       *slot
	request    request
	operations []*operation
	ctx        context.Context
	cancel     context.CancelCauseFunc
	began      time.Time
	// left is the time that the call had when the attempt began.
	left time.Duration

	// One of these is set when it has ended.
	response *response
	failure  *failure
}

func (a *attempt) silentAfter() time.Duration { return min(max(a.left/3, silentMin), silentMax) }

func (a *attempt) isSilent() bool { return a.unheardFor() >= a.silentAfter() }

// unheardFor is 0 with a single gateway, because the call has nowhere else to go.
func (a *attempt) unheardFor() time.Duration {
	if len(a.client.gateways.links) == 1 {
		return 0
	}
	return min(a.activeAt.age(), a.link.heardAt.age())
}

func (a *attempt) untilDead() time.Duration {
	after := max(a.left/4*3, silentMin)
	// A statement or an export may take long to begin.
	if !a.request.isDownload() {
		after = min(after, deadMax)
	}
	// Under overload every connection looks dead, and an early repeat would add to the load.
	if a.client.gateways.slowAt.age() < deadMax {
		after = max(after, deadMax)
	}
	return after - a.activeAt.age()
}

// untilTimeout lets a download outlast the deadline for as long as data arrives.
func (a *attempt) untilTimeout() time.Duration {
	if a.isDownloading.Load() {
		return a.client.timeout - a.activeAt.age()
	}
	return time.Until(a.deadline)
}

// probeIfDue sends no probe to a gateway that is deciding other writes, and concurrent calls share their probes.
func (a *attempt) probeIfDue() {
	if interval := a.silentAfter() / 3; a.unheardFor() >= interval && a.link.probedAt.renew(interval) {
		go a.probe()
	}
}

func (a *attempt) probe() {
	ctx, cancel := context.WithTimeout(a.ctx, a.silentAfter())
	defer cancel()
	get := a.client.gateways.pinned(request{target: statusTarget, headers: a.client.headers})
	status, failed := a.link.ask(ctx, get, &progress{isApart: true})
	if failed != nil {
		return
	}
	// A rate limit, or a proxy that forwards only some routes, is no sign of an outage.
	isExcused := status.status == http.StatusTooManyRequests || status.status == http.StatusNotImplemented
	var fields struct{ Leader json.RawMessage }
	lacksLeader := json.Unmarshal(status.body, &fields) == nil && string(fields.Leader) == "null"
	if isExcused || (!isTemporaryStatus(status.status) && !lacksLeader) {
		a.link.heardAt.mark()
	}
}

var longAgo = time.Now().Add(-time.Hour)

// moment is a time on the monotonic clock that goroutines can share. The zero value is long ago.
type moment struct{ sinceLongAgo atomic.Int64 }

func (m *moment) mark() { m.sinceLongAgo.Store(int64(time.Since(longAgo))) }

func (m *moment) age() time.Duration {
	return time.Since(longAgo) - time.Duration(m.sinceLongAgo.Load())
}

// renew marks it if it has this age, and returns true to only one of several callers.
func (m *moment) renew(age time.Duration) bool {
	last := m.sinceLongAgo.Load()
	return m.age() >= age && m.sinceLongAgo.CompareAndSwap(last, int64(time.Since(longAgo)))
}
