package raftbank

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	statusTarget = "/v1/status"
	// The longest that a dead gateway delays a client's first write.
	surveyMax = 2 * time.Second
)

var genericErrors = []int{400, 401, 403, 429}

// gateways keeps a client with one cluster. Retrying at another gateway is safe only there, because each ledger keeps
// its own ids.
type gateways struct {
	links []*link
	// current is where the next call starts.
	current atomic.Pointer[link]
	cluster atomic.Pointer[string]
	// mustAgree means that there are several gateways, and nothing says which of their clusters is the right one.
	mustAgree  bool
	isSurveyed atomic.Bool
	// conflict takes the place of every write's response, once gateways that must agree have named two clusters.
	conflict atomic.Pointer[response]
	// slowAt is when a call last timed out, or waited for over three quarters of its timeout.
	slowAt moment
	// movedAt is when a failure last changed current.
	movedAt moment
}

func newGateways(options Options) (*gateways, *Error) {
	if len(options.URLs) == 0 {
		return nil, invalid("bad_argument", "the list of gateway URLs is empty")
	}
	all := &gateways{mustAgree: options.Cluster == "" && len(options.URLs) > 1}
	for _, address := range options.URLs {
		link, err := newLink(address, options)
		if err != nil {
			return nil, err
		}
		all.links = append(all.links, link)
	}
	all.current.Store(all.links[0])
	if id := clusterID(strings.TrimSpace(options.Cluster)); id != "" {
		all.cluster.Store(&id)
	} else if options.Cluster != "" {
		return nil, invalid("bad_argument", "Cluster must be the 64 hexadecimal digits that `bankctl status` shows")
	}
	return all, nil
}

// send makes one attempt.
func (g *gateways) send(ctx context.Context, request request, progress *progress) (*response, *failure) {
	link := progress.link
	isWrite := request.body != nil
	rejectedWith := 0
	if isWrite && !link.isIntroduced.Load() && g.conflict.Load() == nil {
		probe, failed := g.identify(ctx, request, progress)
		if failed != nil {
			return nil, failed
		}
		// A proxy may forward only some routes or methods, so its rejection does not stop the write.
		isUnavailable := isTemporaryStatus(probe.status) && probe.status != http.StatusNotImplemented
		if isUnavailable || (probe.isFromGateway && probe.status == http.StatusUnauthorized) {
			return cmp.Or(g.conflict.Load(), probe), nil
		}
		if probe.isRejection() {
			rejectedWith = probe.status
		}
	}
	if isWrite {
		g.survey(ctx, request, progress)
		if conflict := g.conflict.Load(); conflict != nil {
			return conflict, nil
		}
	}
	response, failed := g.ask(ctx, request, progress)
	if failed != nil {
		return nil, failed
	}
	if mismatch := g.checkCluster(link, response.status, response.cluster); mismatch != nil {
		if isWrite && response.reply.Code != otherCluster {
			return nil, &failure{host: link.host, wasSent: true, cause: errors.New(mismatch.reply.Detail)}
		}
		return mismatch, nil
	}
	// A gateway without a quorum still answers some reads, duplicates and invalid writes, so those end no silence.
	if isWrite && response.hasNewOutcome() {
		link.heardAt.mark()
	}
	if isWrite && response.isFromGateway && response.status < 300 {
		link.isIntroduced.Store(true)
	}
	blocksAll := response.isRejection() && response.status == rejectedWith
	response.isToWrite = isWrite && !blocksAll
	return response, nil
}

// survey asks the other gateways for their cluster before the client's first write. Those that fail are ignored.
func (g *gateways) survey(ctx context.Context, write request, attempt *progress) {
	if !g.mustAgree || g.isSurveyed.Load() || g.conflict.Load() != nil {
		return
	}
	limited, cancel := context.WithTimeout(ctx, min(time.Until(attempt.deadline)/10, surveyMax))
	defer cancel()
	var probes sync.WaitGroup
	for _, link := range g.links {
		if link == attempt.link || link.isIntroduced.Load() {
			continue
		}
		probes.Add(1)
		go func() {
			defer probes.Done()
			_, _ = g.identify(limited, write, &progress{link: link, isApart: true})
		}()
	}
	probes.Wait()
	if ctx.Err() == nil {
		g.isSurveyed.Store(true)
	}
}

// identify learns the gateway's cluster before the first write, whose reply may be lost.
func (g *gateways) identify(ctx context.Context, write request, progress *progress) (*response, *failure) {
	status, failed := g.probe(ctx, request{target: statusTarget, headers: write.headers}, progress)
	if failed != nil || status.isFromGateway || status.status >= 500 || !g.mustAgree {
		return status, failed
	}
	// A write without an id executes nothing, but its error names the cluster.
	return g.probe(ctx, request{target: write.target, headers: write.headers, body: []byte("{}")}, progress)
}

func (g *gateways) probe(ctx context.Context, request request, progress *progress) (*response, *failure) {
	link := progress.link
	response, failed := g.ask(ctx, request, progress)
	if failed != nil {
		failed.wasSent = false
		return nil, failed
	}
	var status struct{ Cluster string }
	if response.cluster == "" && json.Unmarshal(response.body, &status) == nil {
		response.cluster = clusterID(status.Cluster)
	}
	return cmp.Or(g.checkCluster(link, response.status, response.cluster), response), nil
}

// ask unmasks a proxy whose errors look like a gateway's, at a URL where the cluster header gets through.
func (g *gateways) ask(ctx context.Context, request request, progress *progress) (*response, *failure) {
	link := progress.link
	response, failed := link.ask(ctx, g.pinned(request), progress)
	if failed != nil {
		return nil, failed
	}
	if response.reply.Code == otherCluster {
		g.noteConflict(link)
	}
	if response.cluster != "" {
		link.passesHeader.Store(true)
	} else if link.passesHeader.Load() && response.isFromGateway && slices.Contains(genericErrors, response.status) {
		response.isFromGateway = false
		response.reply = reply{Detail: fmt.Sprintf(foreignFormat, response.status, response.reply.Detail)}
	}
	return response, nil
}

func (g *gateways) pinned(request request) request {
	if cluster := g.cluster.Load(); cluster != nil {
		request.cluster = *cluster
	}
	return request
}

// checkCluster stays with the first cluster that accepts the token. For any other, it returns the error of its gateway.
func (g *gateways) checkCluster(link *link, status int, cluster string) *response {
	if cluster == "" || status == http.StatusUnauthorized || status == http.StatusTooManyRequests {
		return nil
	}
	g.cluster.CompareAndSwap(nil, &cluster)
	expected := *g.cluster.Load()
	link.isIntroduced.Store(cluster == expected)
	if cluster == expected {
		return nil
	}
	g.noteConflict(link)
	detail := fmt.Sprintf("%s serves cluster %s, but this client uses cluster %s", link.base, cluster, expected)
	problem := reply{Code: otherCluster, Detail: detail}
	return &response{status: http.StatusServiceUnavailable, retryAfter: time.Second, isFromGateway: true, reply: problem}
}

// noteConflict stops all writes for good. Either cluster may be the old ledger, and the same id would pay in both.
func (g *gateways) noteConflict(other *link) {
	if cluster := g.cluster.Load(); g.mustAgree && cluster != nil {
		detail := fmt.Sprintf("the gateways serve different clusters, so this client sends no writes: %s serves another "+
			"cluster than %s. Set Options.Cluster to the id that `bankctl status` shows, or remove the old gateway",
			other.base, *cluster)
		g.conflict.CompareAndSwap(nil, &response{reply: reply{Code: otherCluster, Detail: detail}})
	}
}

// answered records a final response. The next call starts at its gateway, unless the current one answers too.
func (g *gateways) answered(link *link, began time.Time, response *response) {
	link.answeredAt.mark()
	// Callers that each followed their own last response would stay split between two gateways.
	if g.current.Load().answeredAt.age() > time.Since(began) {
		g.current.Store(link)
	}
	// It may be a proxy's after all.
	if response.status == http.StatusForbidden && response.cluster == "" {
		g.leave(link, response.reason())
		return
	}
	link.isReported.Store(false)
}

// leave moves on only once, so that concurrent calls that see the same failure do not skip a healthy gateway.
func (g *gateways) leave(failed *link, reason string) {
	next := g.links[(slices.Index(g.links, failed)+1)%len(g.links)]
	if g.current.CompareAndSwap(failed, next) {
		g.movedAt.mark()
	}
	if next != failed && !failed.isReported.Swap(true) {
		slog.Warn("raftbank: leaving the gateway " + failed.address + ": " + reason)
	}
}
