package main

import (
	"strings"
	"sync"
)

// recorded keeps the client's warnings, which would otherwise clutter the output of the scenarios.
var recorded recorder

type recorder struct {
	mutex sync.Mutex
	lines []string
}

// Write gets one record at a time.
func (r *recorder) Write(line []byte) (int, error) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.lines = append(r.lines, strings.TrimSpace(string(line)))
	return len(line), nil
}

func recordLog() {
	recorded.mutex.Lock()
	defer recorded.mutex.Unlock()
	recorded.lines = nil
}

func warnings() []string {
	recorded.mutex.Lock()
	defer recorded.mutex.Unlock()
	return append([]string{}, recorded.lines...)
}
