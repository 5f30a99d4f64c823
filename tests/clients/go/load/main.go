// Load sends plain transfers for tests/bench/clients, and prints their rate and its own CPU time for each.
//
// Arguments: the URL, the token, and the numbers of callers, accounts, seconds to warm up and seconds to measure.
package main

import (
	"context"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"strconv"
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

func argument(at int) int {
	value, err := strconv.Atoi(os.Args[at])
	check(err)
	return value
}

func cpuMicros() float64 {
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return float64(usage.Utime.Nano()+usage.Stime.Nano()) / 1000
}

func main() {
	bank, err := raftbank.New(raftbank.Options{URLs: os.Args[1:2], Token: os.Args[2]})
	check(err)
	accounts := argument(4)
	user := func(number int) string { return fmt.Sprintf("user:%06d", number%accounts) }
	var paid atomic.Int64
	for range argument(3) {
		go func() {
			for {
				// Even accounts have one asset, and odd ones the other.
				payer := rand.IntN(accounts)
				transfer := raftbank.Transfer{From: user(payer), To: user(payer + 4 + 2*rand.IntN(1000)), Amount: "10.00"}
				_, err := bank.Transfer(context.Background(), fmt.Sprintf("%016x%016x", rand.Uint64(), rand.Uint64()), transfer)
				check(err)
				paid.Add(1)
			}
		}()
	}
	time.Sleep(time.Duration(argument(5)) * time.Second)
	start := time.Now()
	cpuBefore := cpuMicros()
	paid.Store(0)
	time.Sleep(time.Duration(argument(6)) * time.Second)
	count := float64(paid.Load())
	fmt.Println(count/time.Since(start).Seconds(), (cpuMicros()-cpuBefore)/count)
}
