// Checks that what Go callers see of a real cluster under faults is linearizable. Porcupine judges the history, and must
// reject two doctored ones. RAFTBANK_BIN is the directory of the programs.
package main

import (
	"context"
	"flag"
	"log"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"
	"raftbank"
)

const patience = 5 * time.Minute

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func main() {
	engine := flag.String("engine", "raft", "raft or paxos")
	seed := flag.Uint64("seed", 1, "of the calls and faults; their timing is not repeatable")
	rounds := flag.Int("rounds", 1, "of eight faults, about 40 seconds each")
	flag.Parse()

	history := record(*engine, *seed, *rounds)
	summarize(history)
	result, details := porcupine.CheckOperationsVerbose(model, history, patience)
	if result != porcupine.Ok {
		page := must(os.CreateTemp("", "porcupine-*.html"))
		check(porcupine.Visualize(model, details, page))
		log.Fatalf("FAILED: Porcupine says %s; see %s", result, page.Name())
	}
	for fault, doctored := range map[string][]porcupine.Operation{
		"a stale read": withStaleRead(history), "an extra payment": withoutPayment(history),
	} {
		if result := porcupine.CheckOperationsTimeout(model, doctored, patience); result != porcupine.Illegal {
			log.Fatalf("FAILED: of a history with %s, Porcupine says %s", fault, result)
		}
	}
	log.Printf("ok: on %s, %d calls are linearizable, and both doctored histories are not", *engine, len(history))
}

// record ends with a read of each account, after all other calls.
func record(engine string, seed uint64, rounds int) (history []porcupine.Operation) {
	cluster := startCluster(engine)
	defer cluster.stop()
	running, stop := context.WithCancel(context.Background())
	var finished sync.WaitGroup
	var all [callers]caller
	for number := range all {
		options := raftbank.Options{URLs: []string{cluster.urls[number%len(nodes)]}, Token: cluster.Token, Timeout: patience}
		all[number] = caller{number: number, bank: must(raftbank.New(options)), random: rand.New(rand.NewPCG(seed, uint64(number)))}
		finished.Add(1)
		go func() {
			defer finished.Done()
			all[number].run(running)
		}()
	}
	cluster.injectFaults(rounds, rand.New(rand.NewPCG(seed, callers)))
	stop()
	finished.Wait()
	for account := range accounts {
		all[callers-1].execute(input{verb: read, from: account})
	}
	for _, each := range all {
		history = append(history, each.history...)
	}
	return history
}

// summarize insists that every kind of call has had every outcome.
func summarize(history []porcupine.Operation) {
	var counts [read + 1]map[bool]int
	for kind := range counts {
		counts[kind] = map[bool]int{}
	}
	for _, each := range history {
		counts[each.Input.(input).verb][each.Output.(output).isCommitted]++
	}
	for kind, plural := range []string{"payments", "holds", "captures"} {
		log.Printf("%s: %d committed, %d refused", plural, counts[kind][true], counts[kind][false])
		if len(counts[kind]) < 2 {
			log.Fatalf("FAILED: too few %s", plural)
		}
	}
	log.Printf("reads: %d", counts[read][false])
}

// withStaleRead lets the last read return what an earlier one did.
func withStaleRead(history []porcupine.Operation) []porcupine.Operation {
	doctored := slices.Clone(history)
	last := &doctored[len(doctored)-1]
	last.Output = history[slices.IndexFunc(history, func(each porcupine.Operation) bool {
		call := each.Input.(input)
		return call.verb == read && call.from == last.Input.(input).from && each.Output != last.Output
	})].Output
	return doctored
}

// withoutPayment drops a call whose money the balances still show, as if a retry had paid twice.
func withoutPayment(history []porcupine.Operation) []porcupine.Operation {
	at := slices.IndexFunc(history, func(each porcupine.Operation) bool {
		return each.Input.(input).verb == pay && each.Output.(output).isCommitted
	})
	return slices.Delete(slices.Clone(history), at, at+1)
}
