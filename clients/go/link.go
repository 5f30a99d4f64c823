package raftbank

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync/atomic"
	"time"
)

type request struct {
	// target is the path and the query.
	target string
	// A body makes it a POST.
	body []byte
	id   string
	// cursor resumes a stream.
	cursor           string
	isFile, isStream bool
	// cluster is the id that the gateway must have.
	cluster string
	headers http.Header
}

func (r request) isDownload() bool {
	path, _, _ := strings.Cut(r.target, "?")
	return r.isFile || strings.HasSuffix(path, "/statement")
}

var errSilent = errors.New("no response in time")

// failure is an attempt without a complete response.
type failure struct {
	host    string
	wasSent bool
	cause   error
}

func (f *failure) Error() string {
	switch {
	case errors.As(f.cause, &x509.UnknownAuthorityError{}):
		return fmt.Sprintf("the certificate of %s is not trusted: %v; a private CA goes into Options.TLS", f.host, f.cause)
	case f.isUntrusted():
		return fmt.Sprintf("the certificate of %s is not valid: %v", f.host, f.cause)
	case f.wasSent:
		return fmt.Sprintf("no complete response from %s: %v", f.host, f.cause)
	}
	return fmt.Sprintf("cannot connect to %s: %v", f.host, f.cause)
}

// reason is for the log. It leaves out the errors that may quote the request's path or the response.
func (f *failure) reason() string {
	var network *net.OpError
	var lookup *net.DNSError
	isLate := errors.Is(f.cause, errSilent) || errors.Is(f.cause, context.DeadlineExceeded)
	switch {
	case f.isUntrusted():
		return f.Error()
	case isLate || errors.Is(f.cause, context.Canceled):
		return errSilent.Error()
	case errors.As(f.cause, &network), errors.As(f.cause, &lookup), errors.As(f.cause, &tls.RecordHeaderError{}):
		return f.cause.Error()
	}
	return "no complete response"
}

func (f *failure) isUntrusted() bool {
	var untrusted *tls.CertificateVerificationError
	return errors.As(f.cause, &untrusted)
}

// link makes attempts at one gateway, and tells whether they may have arrived.
type link struct {
	address, base, host string
	// authorization is a function so that printing a Client does not print its token.
	authorization func() string
	pool          *pool
	// answeredAt is when it last answered a call. heardAt is when a write or a probe last showed a quorum.
	answeredAt, heardAt, probedAt moment
	// isReported means that the log has a warning about it, and it has not answered since.
	isReported atomic.Bool
	// isIntroduced means that a write needs no probe for the cluster.
	isIntroduced atomic.Bool
	// passesHeader means that it has sent the cluster header.
	passesHeader atomic.Bool
}

func newLink(address string, options Options) (*link, *Error) {
	parsed, err := url.Parse(address)
	isWeb := err == nil && (parsed.Scheme == "http" || parsed.Scheme == "https") && parsed.Hostname() != ""
	if !isWeb || parsed.User != nil || strings.ContainsAny(address, "?#") {
		return nil, invalid("bad_argument", "a gateway's URL is such as https://bank.example:8645, without a user or a query")
	}
	isLoopback := parsed.Hostname() == "localhost" || net.ParseIP(parsed.Hostname()).IsLoopback()
	if parsed.Scheme == "http" && !isLoopback && !options.InsecurePlaintext {
		const advice = "use https or, for a development container, set InsecurePlaintext"
		return nil, invalid("bad_argument", "%s would get the token in cleartext: "+advice, address)
	}
	token := strings.TrimSpace(options.Token)
	if token == "" || !isPrintable(token) {
		return nil, invalid("bad_argument", "the token is empty, or is not one printed by `raftbank-httpd token add`")
	}
	authorization := "Bearer " + token
	return &link{
		address:       address,
		base:          strings.TrimRight(address, "/"),
		host:          parsed.Host,
		authorization: func() string { return authorization },
		pool:          poolFor(parsed.Host, options),
	}, nil
}

// progress is how far a request has come, with the probes that precede a first write.
type progress struct {
	link     *link
	deadline time.Time
	// activeAt is when it began, or when bytes of a response last arrived.
	activeAt moment
	// isApart takes a new connection, which is neither dead nor behind the calls that wait for the pool.
	isApart bool
	// peer is the address of its connection.
	peer                  atomic.Pointer[net.Addr]
	isSent, isDownloading atomic.Bool
}

// tracked notes when bytes arrive: each read follows the headers or the bytes of the read before it.
type tracked struct {
	body     io.Reader
	activeAt *moment
}

func (t tracked) Read(buffer []byte) (int, error) {
	t.activeAt.mark()
	return t.body.Read(buffer)
}

// ask sends a request and reads its whole response.
func (l *link) ask(ctx context.Context, request request, progress *progress) (result *response, failed *failure) {
	failed = l.exchange(ctx, request, progress, func(incoming *http.Response) (err error) {
		progress.isDownloading.Store(request.isDownload() && incoming.StatusCode == http.StatusOK)
		result, err = readResponse(incoming, tracked{body: incoming.Body, activeAt: &progress.activeAt}, request)
		return err
	})
	return result, failed
}

// exchange sends a request and lets read have its response, both until ctx ends. It follows no redirect.
func (l *link) exchange(ctx context.Context, request request, progress *progress, read func(*http.Response) error) *failure {
	progress.peer.Store(nil)
	trace := &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) {
		peer := got.Conn.RemoteAddr()
		progress.peer.Store(&peer)
		progress.isSent.Store(request.body != nil)
		// Another goroutine writes the request, and it may run after this call has given up. The error of a closed
		// connection recurs in that write.
		_ = got.Conn.SetWriteDeadline(progress.deadline)
	}}
	err := l.roundTrip(httptrace.WithClientTrace(ctx, trace), request, l.pool.transport(progress.isApart), read)
	if err == nil {
		return nil
	}
	wasSent := l.distrust(progress)
	return &failure{host: l.host, wasSent: wasSent, cause: err}
}

// distrust makes later attempts avoid this one's fate. It returns false if the attempt has no connection.
func (l *link) distrust(progress *progress) bool {
	peer := progress.peer.Load()
	if peer == nil {
		return false
	}
	l.pool.dialer.avoid((*peer).String())
	if !progress.isApart {
		// Whatever has silenced this connection has probably silenced the idle ones too, and each would cost an attempt.
		l.pool.dropIdle()
	}
	return true
}

func (l *link) roundTrip(ctx context.Context, request request, via *http.Transport, read func(*http.Response) error) error {
	method := http.MethodGet
	var body io.Reader
	if request.body != nil {
		method = http.MethodPost
		body = bytes.NewReader(request.body)
	}
	outgoing, err := http.NewRequestWithContext(ctx, method, l.base+request.target, body)
	if err != nil {
		return err
	}
	// With GetBody, the transport silently repeats a POST that has an Idempotency-Key. A payment would then come back
	// as a duplicate, or as not sent although it was.
	outgoing.GetBody = nil
	outgoing.Header = http.Header{
		"Authorization": {l.authorization()},
		"Content-Type":  {"application/json"},
		"User-Agent":    {"raftbank-go"},
	}
	maps.Copy(outgoing.Header, request.headers)
	if request.cluster != "" {
		outgoing.Header.Set(clusterHeader, request.cluster)
	}
	if request.id != "" {
		outgoing.Header.Set("Idempotency-Key", request.id)
	}
	if request.isStream {
		outgoing.Header.Set("Accept", eventStream)
	}
	if request.cursor != "" {
		outgoing.Header.Set("Last-Event-ID", request.cursor)
	}
	incoming, err := via.RoundTrip(outgoing)
	if err != nil {
		return err
	}
	defer incoming.Body.Close()
	return read(incoming)
}

func isPrintable(text string) bool {
	return !strings.ContainsFunc(text, func(each rune) bool { return each < ' ' || each > '~' })
}
