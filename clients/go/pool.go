package raftbank

import (
	"context"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// Half of the requests that a gateway lets a token have in flight. Further calls wait, within their timeout.
	connectionsMax = 256
	// Below the gateway's own limit, so that no request meets a connection that it is closing.
	idleMax = 30 * time.Second
	// The head start of each address of a name over the next, as in RFC 8305.
	headStart = 250 * time.Millisecond
)

// sharedPools keeps a program that makes a client for each request from leaking connections. The key is the host.
var sharedPools sync.Map

// pool has the connections to one gateway. They ignore proxy variables, which would expose the token.
type pool struct {
	calls *http.Transport
	// apart makes a new connection for each request.
	apart  *http.Transport
	dialer *dialer
	// lastUse is in Unix seconds. The transport's own timers stand still while the machine is suspended.
	lastUse atomic.Int64
}

func poolFor(host string, options Options) *pool {
	dialer := &dialer{failedAt: map[string]time.Time{}}
	if options.Dialer != nil {
		dialer.Dialer = *options.Dialer
	}
	calls := &http.Transport{
		DialContext:         dialer.dial,
		TLSClientConfig:     options.TLS.Clone(),
		TLSHandshakeTimeout: deadMax,
		MaxConnsPerHost:     connectionsMax,
		MaxIdleConnsPerHost: connectionsMax,
		IdleConnTimeout:     idleMax,
		DisableCompression:  true,
	}
	if calls.TLSClientConfig != nil {
		calls.TLSClientConfig.NextProtos = nil
	}
	apart := calls.Clone()
	apart.DisableKeepAlives = true
	apart.MaxConnsPerHost = 0
	own := &pool{calls: calls, apart: apart, dialer: dialer}
	if options.TLS != nil || options.Dialer != nil {
		return own
	}
	shared, _ := sharedPools.LoadOrStore(host, own)
	return shared.(*pool)
}

func (p *pool) transport(isApart bool) *http.Transport {
	if isApart {
		return p.apart
	}
	now := time.Now().Unix()
	if time.Duration(now-p.lastUse.Swap(now))*time.Second > idleMax {
		p.dropIdle()
	}
	return p.calls
}

func (p *pool) dropIdle() { p.calls.CloseIdleConnections() }

// dialer connects to any address of a name. [net.Dialer] would wait seconds for one that drops packets, and return to
// one that accepts connections and then hangs.
type dialer struct {
	net.Dialer
	mutex    sync.Mutex
	failedAt map[string]time.Time
}

type dialed struct {
	connection net.Conn
	err        error
}

func (d *dialer) avoid(address string) {
	d.mutex.Lock()
	defer d.mutex.Unlock()
	d.failedAt[address] = time.Now()
}

// addresses resolves a name. Those that have failed come last.
func (d *dialer) addresses(ctx context.Context, name string) ([]string, error) {
	host, port, err := net.SplitHostPort(name)
	if err != nil {
		return nil, err
	}
	found, err := d.Resolver.LookupHost(ctx, host)
	if err != nil {
		return nil, err
	}
	d.mutex.Lock()
	defer d.mutex.Unlock()
	// Forgets the addresses that the name no longer has.
	failedAt := map[string]time.Time{}
	for at, ip := range found {
		found[at] = net.JoinHostPort(ip, port)
		failedAt[found[at]] = d.failedAt[found[at]]
	}
	d.failedAt = failedAt
	slices.SortStableFunc(found, func(a, b string) int { return failedAt[a].Compare(failedAt[b]) })
	return found, nil
}

func (d *dialer) dial(ctx context.Context, network, name string) (net.Conn, error) {
	// The transport lets a dial outlive its request.
	ctx, cancel := context.WithTimeout(ctx, deadMax)
	defer cancel()
	waiting, err := d.addresses(ctx, name)
	if err != nil {
		return nil, err
	}
	results := make(chan dialed)
	for running := 0; running > 0 || len(waiting) > 0; {
		if len(waiting) > 0 {
			go d.race(ctx, network, waiting[0], results)
			waiting = waiting[1:]
			running++
		}
		select {
		case result := <-results:
			if result.err == nil {
				return result.connection, nil
			}
			err = result.err
			running--
		case <-time.After(headStart):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return nil, err
}

// race connects to one address, and closes the connection if another has won.
func (d *dialer) race(ctx context.Context, network, address string, results chan<- dialed) {
	connection, err := d.DialContext(ctx, network, address)
	if err != nil {
		d.avoid(address)
	}
	select {
	case results <- dialed{connection, err}:
	case <-ctx.Done():
		if err == nil {
			connection.Close()
		}
	}
}
