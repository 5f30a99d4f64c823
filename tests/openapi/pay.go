// Uses the Go client that openapi-generator writes. Arguments: the URL and the token.
package main

import (
	"context"
	"errors"
	"log"
	"net/http"
	"os"

	api "github.com/shop/bank"
)

func must[T any](value T, _ *http.Response, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}

func expect(got, want string) {
	if got != want {
		log.Panicf("got %q, want %q", got, want)
	}
}

func main() {
	config := api.NewConfiguration()
	config.Servers = api.ServerConfigurations{{URL: os.Args[1]}}
	bank := api.NewAPIClient(config)
	ctx := context.WithValue(context.Background(), api.ContextAccessToken, os.Args[2])

	rows := []api.Row{{Id: "go-1", From: "ada", To: "shop", Amount: "1.00"}, {Id: "go-2", From: "ada", To: "shop", Amount: "999"}}
	results := must(bank.PaymentsAPI.Batch(ctx).Batch(api.Batch{Transfers: rows}).Execute()).Results
	expect(results[0].GetOutcome()+" "+results[1].GetCode(), "committed novel")

	draw := api.DrawStep{Op: "draw", From: []string{"ada"}, To: "shop", Amount: "2.00"}
	fee := api.TransferStep{Op: "transfer", From: "shop", To: "fees", Amount: "0.30"}
	sale := api.NewTransaction{Steps: []api.NewStep{api.DrawStepAsNewStep(&draw), api.TransferStepAsNewStep(&fee)}}
	expect(must(bank.PaymentsAPI.Transaction(ctx).IdempotencyKey("go-3").NewTransaction(sale).Execute()).Effects[0].Amount, "2.00")

	overdraft := api.Transfer{From: "ada", To: "shop", Amount: "999"}
	_, _, err := bank.PaymentsAPI.Transfer(ctx).IdempotencyKey("go-4").Transfer(overdraft).Execute()
	var refusal *api.GenericOpenAPIError
	if !errors.As(err, &refusal) {
		log.Panic(err)
	}
	expect(refusal.Model().(api.Problem).Code, "novel")

	expect(must(bank.ChainAPI.GetRequest(ctx, "go-3").Execute()).Steps[1].Op, "novel")
	expect(must(bank.AccountsAPI.Balance(ctx, "ada").At("0").Execute()).Balance, "100.00")
	expect(must(bank.AccountsAPI.Balance(ctx, "ada").Execute()).GetHeld(), "0.00")
}
