package raftbank

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"iter"
	"time"
)

// A transaction's event can exceed the 64 kB at which a [bufio.Scanner] stops by default.
const eventBytesMax = 16 << 20

type message struct {
	name, id string
	data     []byte
}

// serverSentEvents parses one connection. An empty line ends a message, so one that is cut off is dropped.
func serverSentEvents(body io.Reader) iter.Seq2[message, error] {
	return func(yield func(message, error) bool) {
		lines := bufio.NewScanner(body)
		lines.Buffer(nil, eventBytesMax)
		var next message
		for lines.Scan() {
			field, value, _ := bytes.Cut(lines.Bytes(), []byte(":"))
			value = bytes.TrimPrefix(value, []byte(" "))
			switch string(field) {
			case "id":
				next.id = string(value)
			case "event":
				next.name = string(value)
			case "data":
				next.data = append(next.data, value...)
			}
			if len(next.data) > eventBytesMax {
				yield(message{}, errors.New("an event is too long"))
				return
			}
			if len(lines.Bytes()) > 0 {
				continue
			}
			if len(next.data) > 0 && !yield(next, nil) {
				return
			}
			next = message{id: next.id}
		}
		if err := lines.Err(); err != nil {
			yield(message{}, err)
		}
	}
}

// watched runs its watchdog only while it waits for data, so that a slow consumer does not count as silence.
type watched struct {
	body     io.Reader
	watchdog *time.Timer
	silence  time.Duration
}

func (w *watched) Read(buffer []byte) (int, error) {
	w.watchdog.Reset(w.silence)
	defer w.watchdog.Stop()
	return w.body.Read(buffer)
}
