package raftbank

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	jsonBytesMax = 64 << 20
	fileBytesMax = 500 << 20
	frameBegin   = "; raftbank begin "
	frameEnd     = "; raftbank end "

	clusterHeader = "Raftbank-Cluster"
	otherCluster  = "other_cluster"
	foreignFormat = "HTTP %d, apparently not from a raftbank gateway: %.200s"
)

var (
	errTooLong = errors.New("the response is too long")
	errCutOff  = errors.New("the response was cut off")
	// These identify a gateway's error even without the cluster header or the request's id.
	distinctCodes = []string{"id_reused", "no_leader", "no_quorum", otherCluster, "too_many_requests"}
)

type response struct {
	status     int
	retryAfter time.Duration
	body       []byte
	cluster    string
	// isFromGateway is false if something else has responded, such as a proxy with a page of its own.
	isFromGateway bool
	// isToWrite means that it follows a write that may have reached the gateway.
	isToWrite bool
	// isStale marks the answer of a gateway that cannot confirm that it is current.
	isStale bool
	// reply is empty for a read that succeeded. It has a code only if it is a gateway's error.
	reply reply
	// rows are the results of a batch.
	rows []reply
}

// reply is the outcome of a write, a problem, or a batch of them.
type reply struct {
	Committed
	Status       int               `json:"status"`
	Code         string            `json:"code"`
	Detail       string            `json:"detail"`
	Account      string            `json:"account"`
	Step         *int              `json:"step"`
	Leg          *int              `json:"leg"`
	TransfersMax int               `json:"transfers_max"`
	Results      []json.RawMessage `json:"results"`
	// Only proxies send these.
	Type    any    `json:"type"`
	Message string `json:"message"`
}

func (r *reply) asError(status int) *Error {
	err := &Error{Code: r.Code, Message: r.Detail, Account: r.Account, Step: r.Step}
	if err.Step == nil {
		err.Step = r.Leg
	}
	if err.Code == "" {
		err.Code = fmt.Sprintf("http_%d", status)
	}
	if err.Message == "" {
		err.Message = fmt.Sprintf("HTTP %d, without a result for this request", status)
	}
	return err
}

func (r *reply) isNewOutcome() bool {
	return (r.Status < 300 || r.Status == http.StatusUnprocessableEntity) && !r.Duplicate
}

// decode returns false unless data is JSON. After a field of an unexpected type, the others are still decoded.
func (r *reply) decode(data []byte) bool {
	var syntax *json.SyntaxError
	r.Raw = string(data)
	return !errors.As(json.Unmarshal(data, r), &syntax)
}

func isTemporaryStatus(status int) bool {
	return status == http.StatusRequestTimeout || status == http.StatusTooManyRequests || status >= 500
}

// isTemporary reports whether another attempt at the same URL may succeed.
func (r *response) isTemporary() bool {
	if r.status >= 300 {
		return isTemporaryStatus(r.status)
	}
	// A gateway whose node is cut off from the quorum answers a batch with 200, and says so in each row.
	return !r.isFromGateway || slices.ContainsFunc(r.rows, func(row reply) bool { return row.Status >= 500 })
}

// hasNewOutcome reports whether a write, or a row of a batch, was committed or refused just now, which takes a quorum.
func (r *response) hasNewOutcome() bool {
	if len(r.rows) > 0 {
		return r.isFromGateway && slices.ContainsFunc(r.rows, func(row reply) bool { return row.isNewOutcome() })
	}
	return r.isFromGateway && r.reply.isNewOutcome()
}

// isRejection reports whether this URL does not take the request, although another one may.
func (r *response) isRejection() bool {
	if r.isFromGateway {
		return r.status == http.StatusUnauthorized || r.reply.Code == "not_found"
	}
	return !r.isTemporary() && r.status != http.StatusRequestEntityTooLarge
}

// reason is for the log. It leaves out the detail, which may quote the request.
func (r *response) reason() string {
	return strings.TrimSpace(fmt.Sprintf("HTTP %d %s", r.status, r.reply.Code))
}

// hasGatewayReply tells a gateway's JSON from a proxy's.
func (r *response) hasGatewayReply(request request) bool {
	isRead := request.body == nil
	hasID := request.id != "" && r.reply.ID == request.id
	if r.status == http.StatusOK || r.status == http.StatusCreated {
		return isRead || hasID || (request.id == "" && r.reply.Results != nil)
	}
	if r.status < 400 || r.reply.Status != r.status || r.reply.Code == "" || r.reply.Detail == "" || r.reply.Type != nil {
		return false
	}
	// Proxies also write problem details, so a verdict on a payment needs more than the right shape.
	isVerdict := !isRead && slices.Contains([]int{409, 422, 429, 503}, r.status)
	return !isVerdict || r.cluster != "" || hasID || slices.Contains(distinctCodes, r.reply.Code)
}

// clusterID is empty unless the text is an id.
func clusterID(text string) string {
	if id := strings.ToLower(text); len(id) == 64 && strings.Trim(id, "0123456789abcdef") == "" {
		return id
	}
	return ""
}

// readResponse reads a whole response, up to a limit, and detects one that was cut off.
func readResponse(incoming *http.Response, reader io.Reader, request request) (*response, error) {
	result := &response{status: incoming.StatusCode, cluster: clusterID(incoming.Header.Get(clusterHeader))}
	if seconds, err := strconv.ParseUint(incoming.Header.Get("Retry-After"), 10, 31); err == nil {
		result.retryAfter = time.Duration(seconds) * time.Second
	}
	isOK := result.status == http.StatusOK
	limit := jsonBytesMax
	if request.isFile && isOK {
		limit = fileBytesMax
	}
	body, err := io.ReadAll(io.LimitReader(reader, int64(limit)+1))
	if err != nil {
		return nil, err
	}
	if len(body) > limit {
		return nil, fmt.Errorf("%w: it exceeds %d MiB", errTooLong, limit>>20)
	}
	result.body = body
	isJSON := false
	switch {
	case request.isFile && isOK:
		result.isFromGateway = true
		result.body, err = unframe(body)
		return result, err
	case request.body == nil && isOK:
		isJSON = bytes.HasPrefix(body, []byte("{")) && json.Valid(body)
		result.isStale = isJSON && isMarkedStale(body)
	default:
		isJSON = result.reply.decode(body)
	}
	if !isJSON && isOK && mediaType(incoming) == "application/json" {
		return nil, errCutOff
	}
	result.isFromGateway = isJSON && result.hasGatewayReply(request)
	if !result.isFromGateway {
		result.reply = reply{Detail: describeForeign(incoming, cmp.Or(result.reply.Detail, result.reply.Message))}
	}
	result.rows = make([]reply, len(result.reply.Results))
	for at, row := range result.reply.Results {
		result.rows[at].decode(row)
	}
	return result, nil
}

func isMarkedStale(body []byte) bool {
	var marks struct{ Stale bool }
	// The search spares most responses a second parse.
	return bytes.Contains(body, []byte(`"stale"`)) && json.Unmarshal(body, &marks) == nil && marks.Stale
}

func describeForeign(incoming *http.Response, said string) string {
	if incoming.StatusCode/100 == 3 {
		return "redirected to " + incoming.Header.Get("Location") + ": check the gateway URL"
	}
	text := fmt.Sprintf(foreignFormat, incoming.StatusCode, said)
	return strings.TrimSuffix(text, ": ")
}

// unframe checks an export's first and last line. A journal that is cut off would still look valid.
func unframe(body []byte) ([]byte, error) {
	first, rest, _ := bytes.Cut(body, []byte("\n"))
	mark, hasBegin := bytes.CutPrefix(first, []byte(frameBegin))
	text, hasEnd := bytes.CutSuffix(rest, []byte(frameEnd+string(mark)+"\n"))
	if !hasBegin || !hasEnd {
		return nil, errCutOff
	}
	return text, nil
}

// mediaType is empty if the header is missing or invalid.
func mediaType(incoming *http.Response) string {
	name, _, _ := mime.ParseMediaType(incoming.Header.Get("Content-Type"))
	return name
}
