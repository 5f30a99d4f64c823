// Load sends plain transfers for tests/bench/clients.
//
// Arguments: the URLs with commas between them, the token, the numbers of callers and accounts, and the timeout in
// milliseconds. Each line of input is the seconds of one run. Each line of output has that run's payments, its calls
// that timed out, its seconds, and this process's CPU time in microseconds.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"raftbank"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func number(text string) int {
	value, err := strconv.Atoi(text)
	check(err)
	return value
}

func cpuMicros() float64 {
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return float64(usage.Utime.Nano()+usage.Stime.Nano()) / 1000
}

func pay(bank *raftbank.Client, users []string) (isPaid bool) {
	// Even accounts have one asset, and odd ones the other.
	payer := rand.IntN(len(users))
	payee := (payer + 4 + 2*rand.IntN(1000)) % len(users)
	id := fmt.Sprintf("%016x%016x", rand.Uint64(), rand.Uint64())
	_, err := bank.Transfer(context.Background(), id, raftbank.Transfer{From: users[payer], To: users[payee], Amount: "10.00"})
	if errors.Is(err, raftbank.Unknown) || errors.Is(err, raftbank.NotExecuted) {
		return false
	}
	check(err)
	return true
}

func main() {
	timeout := time.Duration(number(os.Args[5])) * time.Millisecond
	bank, err := raftbank.New(raftbank.Options{URLs: strings.Split(os.Args[1], ","), Token: os.Args[2], Timeout: timeout})
	check(err)
	users := make([]string, number(os.Args[4]))
	for at := range users {
		users[at] = fmt.Sprintf("user:%06d", at)
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		duration := time.Duration(number(lines.Text())) * time.Second
		start := time.Now()
		cpuBefore := cpuMicros()
		var paid, failed atomic.Int64
		var callers sync.WaitGroup
		for range number(os.Args[3]) {
			callers.Add(1)
			go func() {
				defer callers.Done()
				for time.Since(start) < duration {
					if pay(bank, users) {
						paid.Add(1)
					} else {
						failed.Add(1)
					}
				}
			}()
		}
		callers.Wait()
		fmt.Println(paid.Load(), failed.Load(), time.Since(start).Seconds(), cpuMicros()-cpuBefore)
	}
}
