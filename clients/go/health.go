package raftbank

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// health is what the calls of a client know about one gateway.
type health struct {
	// answeredAt is when it last answered a call. heardAt also counts a watch's probe that found it ready.
	answeredAt, heardAt moment
	// isSilent means that it failed the last probe of a watch, and has not answered since.
	isSilent atomic.Bool

	mutex    sync.Mutex
	probedAt moment
	// probed is closed when the last probe has ended.
	probed chan struct{}
}

func (h *health) heard() {
	h.heardAt.mark()
	h.isSilent.Store(false)
}

// refresh probes at most once in an interval. The other calls wait for that probe until ctx ends, so that they all
// leave a silent gateway as early as the first.
func (h *health) refresh(ctx context.Context, interval time.Duration, probe func() (*response, *failure)) {
	h.mutex.Lock()
	isDue := h.probedAt.age() >= interval
	if isDue {
		h.probedAt.mark()
		h.probed = make(chan struct{})
	}
	probed := h.probed
	h.mutex.Unlock()
	if isDue {
		defer close(probed)
		status, failed := probe()
		if failed == nil {
			h.learn(status)
			return
		}
	} else {
		select {
		case <-probed:
			return
		case <-ctx.Done():
		}
	}
	// A probe that was ended along with its attempt says nothing about the gateway.
	if ctx.Err() == nil || errors.Is(context.Cause(ctx), errSilent) {
		h.isSilent.Store(true)
	}
}

func (h *health) learn(status *response) {
	if !status.isFromGateway || status.status != http.StatusOK {
		// A rate limit, or a proxy that does not forward the probe, is no sign of an outage.
		isExcused := status.status == http.StatusTooManyRequests || status.status == http.StatusNotImplemented
		h.isSilent.Store(status.isTemporary() && !isExcused)
		return
	}
	var fields struct{ Leader json.RawMessage }
	if json.Unmarshal(status.body, &fields) == nil && string(fields.Leader) == "null" {
		h.isSilent.Store(true)
		return
	}
	h.heard()
}

var longAgo = time.Now().Add(-time.Hour)

// moment is a time on the monotonic clock that goroutines can share. The zero value is long ago.
type moment struct{ sinceLongAgo atomic.Int64 }

func (m *moment) mark() { m.sinceLongAgo.Store(int64(time.Since(longAgo))) }

func (m *moment) age() time.Duration {
	return time.Since(longAgo) - time.Duration(m.sinceLongAgo.Load())
}

func (m *moment) isAfter(other *moment) bool {
	return m.sinceLongAgo.Load() > other.sinceLongAgo.Load()
}
