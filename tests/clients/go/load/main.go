// Load sends plain transfers for tests/bench/clients, and prints their rate and its own CPU time for each.
//
// Arguments: the URL, the token, and the numbers of callers and accounts. Each line of input is the seconds of one run.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"strconv"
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

func pay(bank *raftbank.Client, users []string) {
	// Even accounts have one asset, and odd ones the other.
	payer := rand.IntN(len(users))
	payee := (payer + 4 + 2*rand.IntN(1000)) % len(users)
	id := fmt.Sprintf("%016x%016x", rand.Uint64(), rand.Uint64())
	_, err := bank.Transfer(context.Background(), id, raftbank.Transfer{From: users[payer], To: users[payee], Amount: "10.00"})
	check(err)
}

func main() {
	bank, err := raftbank.New(raftbank.Options{URLs: os.Args[1:2], Token: os.Args[2]})
	check(err)
	users := make([]string, number(os.Args[4]))
	for at := range users {
		users[at] = fmt.Sprintf("user:%06d", at)
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		duration := time.Duration(number(lines.Text())) * time.Second
		start := time.Now()
		cpuBefore := cpuMicros()
		var paid atomic.Int64
		var callers sync.WaitGroup
		for range number(os.Args[3]) {
			callers.Add(1)
			go func() {
				defer callers.Done()
				for ; time.Since(start) < duration; paid.Add(1) {
					pay(bank, users)
				}
			}()
		}
		callers.Wait()
		count := float64(paid.Load())
		fmt.Println(count/time.Since(start).Seconds(), (cpuMicros()-cpuBefore)/count)
	}
}
