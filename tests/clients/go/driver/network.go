package main

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"strings"
	"syscall"
	"time"
)

// resolve answers every name with these addresses, after a delay.
func resolve(addresses []string, delay float64) {
	dialer().Resolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		go answerDNS(far, addresses, seconds(delay))
		return near, nil
	}}
}

// answerDNS speaks DNS over TCP (RFC 1035), for one question.
func answerDNS(connection net.Conn, addresses []string, delay time.Duration) {
	defer connection.Close()
	var length uint16
	if binary.Read(connection, binary.BigEndian, &length) != nil {
		return
	}
	query := make([]byte, length)
	if _, err := io.ReadFull(connection, query); err != nil {
		return
	}
	const headerBytes = 12
	end := headerBytes + strings.IndexByte(string(query[headerBytes:]), 0) + 5
	if isIPv4 := query[end-3] == 1; !isIPv4 {
		addresses = nil
	}
	answer := append([]byte{query[0], query[1], 0x85, 0x80, 0, 1, 0, byte(len(addresses)), 0, 0, 0, 0},
		query[headerBytes:end]...)
	for _, address := range addresses {
		answer = append(append(answer, 0xc0, headerBytes, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4), net.ParseIP(address).To4()...)
	}
	time.Sleep(delay)
	// The resolver may have given up.
	_, _ = connection.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(answer))), answer...))
}

// delayConnecting makes one address distant.
func delayConnecting(far string, delay float64) error {
	dialer().Control = func(_, address string, _ syscall.RawConn) error {
		if strings.HasPrefix(address, far+":") {
			time.Sleep(seconds(delay))
		}
		return nil
	}
	if bank == nil {
		return nil
	}
	return connect(options.URLs, options.Token, options.Timeout.Seconds())
}
