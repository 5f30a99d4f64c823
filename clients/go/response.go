package raftbank

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"strconv"
	"time"
)

const (
	jsonBytesMax = 64 << 20
	fileBytesMax = 500 << 20
	frameBegin   = "; raftbank begin "
	frameEnd     = "; raftbank end "
)

var (
	errTooLong = errors.New("the response is too long")
	errCutOff  = errors.New("the response was cut off")
)

type response struct {
	status     int
	retryAfter time.Duration
	body       []byte
	// isWhole is false if something other than a gateway has responded, such as a proxy with a page of its own.
	isWhole bool
	// reply is empty for a read that succeeded.
	reply reply
}

// reply is the outcome of a write, a problem, or a batch of them.
type reply struct {
	Committed
	Status       int     `json:"status"`
	Code         string  `json:"code"`
	Detail       string  `json:"detail"`
	Account      string  `json:"account"`
	Step         *int    `json:"step"`
	Leg          *int    `json:"leg"`
	TransfersMax int     `json:"transfers_max"`
	Results      []reply `json:"results"`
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
		err.Message = fmt.Sprintf("HTTP %d, not from a raftbank gateway", status)
	}
	return err
}

// isServerError also sees a gateway whose node is cut off from the quorum, which answers a batch with 200.
func (r *response) isServerError() bool {
	for at := range r.reply.Results {
		if r.reply.Results[at].Status >= 500 {
			return true
		}
	}
	return r.status >= 500
}

// readResponse reads a whole response, up to a limit, and detects one that was cut off.
func readResponse(incoming *http.Response, request request) (*response, error) {
	result := &response{status: incoming.StatusCode}
	if seconds, err := strconv.ParseUint(incoming.Header.Get("Retry-After"), 10, 31); err == nil {
		result.retryAfter = time.Duration(seconds) * time.Second
	}
	isOK := result.status == http.StatusOK
	limit := jsonBytesMax
	if request.isFile && isOK {
		limit = fileBytesMax
	}
	body, err := io.ReadAll(io.LimitReader(incoming.Body, int64(limit)+1))
	if err != nil {
		return nil, err
	}
	if len(body) > limit {
		return nil, fmt.Errorf("%w: it exceeds %d MiB", errTooLong, limit>>20)
	}
	result.body = body
	switch {
	case request.isFile && isOK:
		result.isWhole = true
		result.body, err = unframe(body)
		return result, err
	case request.body == nil && isOK:
		result.isWhole = bytes.HasPrefix(body, []byte("{")) && json.Valid(body)
	default:
		// After a field of an unexpected type, the others are still decoded, and they decide.
		var syntax *json.SyntaxError
		result.isWhole = !errors.As(json.Unmarshal(body, &result.reply), &syntax)
	}
	if !result.isWhole && isOK && mediaType(incoming) == "application/json" {
		return nil, errCutOff
	}
	if result.status >= 300 && result.status < 400 {
		result.reply.Detail = "redirected to " + incoming.Header.Get("Location") + ": check the gateway URL"
	}
	return result, nil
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
