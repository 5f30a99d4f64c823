// The application of the container guide's Compose example. It pays once, with the settings that the example gives it.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"raftbank"
)

func main() {
	urls := []string{os.Getenv("RAFTBANK_URL")}
	bank, err := raftbank.New(raftbank.Options{URLs: urls, Token: os.Getenv("RAFTBANK_TOKEN"), InsecurePlaintext: true})
	if err != nil {
		log.Fatal(err)
	}
	paid, err := bank.Transfer(context.Background(), "order-1", raftbank.Transfer{From: "ada", To: "shop", Amount: "12.50"})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("ada has", paid.Balances["ada"])
}
