package raftbank

import (
	"context"
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"
)

// gateways uses one gateway until it fails, then the next. Retrying elsewhere is safe because the ledger keeps the ids.
type gateways struct {
	links   []*link
	current atomic.Int32
}

func newGateways(options Options) (*gateways, *Error) {
	if len(options.URLs) == 0 {
		return nil, invalid("bad_argument", "the list of gateway URLs is empty")
	}
	all := &gateways{}
	for _, address := range options.URLs {
		link, err := newLink(address, options)
		if err != nil {
			return nil, err
		}
		all.links = append(all.links, link)
	}
	return all, nil
}

// send makes one attempt. The timeout includes reading the body.
func (g *gateways) send(ctx context.Context, request request, timeout time.Duration) (*response, *failure) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var result *response
	used, failed := g.firstTrusted(func(link *link) *failure {
		return link.exchange(ctx, request, func(incoming *http.Response) (err error) {
			result, err = readResponse(incoming, request)
			return err
		})
	})
	if failed != nil {
		return nil, failed
	}
	if result.isServerError() {
		g.leave(used)
	}
	return result, nil
}

// firstTrusted passes over gateways with an expired or unknown certificate, unless all have one.
func (g *gateways) firstTrusted(use func(*link) *failure) (int, *failure) {
	first := int(g.current.Load())
	for offset := 0; ; offset++ {
		at := (first + offset) % len(g.links)
		failed := use(g.links[at])
		if failed == nil {
			return at, nil
		}
		// Also after a cancellation: with short-lived contexts, a gateway that hangs would otherwise get every call.
		g.leave(at)
		if !failed.isUntrusted() || offset == len(g.links)-1 {
			return at, failed
		}
		g.links[at].warnOnce.Do(func() { slog.Warn("raftbank: trying the next gateway", "error", failed) })
	}
}

// leave moves on only once, so that concurrent calls that see the same failure do not skip a healthy gateway.
func (g *gateways) leave(failed int) {
	g.current.CompareAndSwap(int32(failed), int32((failed+1)%len(g.links)))
}
