// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"strconv"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	firnv1 "example/firn/v1"
)

// The empty ID names the keys of KVService. The Keyspace call returns the IDs of the others.
var keyspace = &firnv1.KeyspaceId{}

// transfer moves an amount between two accounts in one transaction, unless that overdraws the first.
// If the commit fails with a timeout or SESSION_EXPIRED, its outcome is unknown.
func transfer(ctx context.Context, database firnv1.DatabaseServiceClient,
	nextID func() *firnv1.RequestId, from, to string, amount int64) error {
	for conflicts := 0; ; conflicts++ {
		request := &firnv1.ReadRequest{Queries: []*firnv1.Query{{Span: spanOf(from)}}}
		if conflicts >= 2 { // Other writers of these keys now wait for this attempt.
			request.Hold = &firnv1.Hold{
				Id: rand.Uint64() | 1, Spans: []*firnv1.Span{spanOf(from), spanOf(to)}}
		}
		read, err := database.Read(ctx, request)
		if err != nil {
			return err
		}
		if err := checkFunds(read.Results[0], amount); err != nil {
			if request.Hold != nil { // If this fails, the hold ends with its timeout.
				_, _ = database.Read(ctx, &firnv1.ReadRequest{ReleaseHoldId: request.Hold.Id})
			}
			return err
		}
		// Each attempt has a new ID. If a response is lost, cluster.Invoke resends the same request.
		_, err = database.Commit(ctx, &firnv1.CommitRequest{
			ReadSets:  []*firnv1.ReadSet{read.ReadSet},
			Mutations: []*firnv1.Mutation{add(from, -amount), add(to, amount)},
			Retries:   &firnv1.CommitRequest_RequestId{RequestId: nextID()},
			HoldId:    request.Hold.GetId(),
		})
		if status.Code(err) != codes.Aborted { // Aborted is a conflict, which has written nothing.
			return err
		}
	}
}

func checkFunds(account *firnv1.QueryResult, amount int64) error {
	if len(account.Entries) == 0 {
		return errors.New("the account does not exist")
	}
	balance, err := strconv.ParseInt(string(account.Entries[0].Value), 10, 64)
	if err == nil && balance < amount {
		return errors.New("insufficient funds")
	}
	return err
}

func spanOf(key string) *firnv1.Span {
	return &firnv1.Span{Keyspace: keyspace, Keys: &firnv1.Span_Key{Key: []byte(key)}}
}

func add(key string, delta int64) *firnv1.Mutation {
	return &firnv1.Mutation{Keyspace: keyspace,
		Operation: &firnv1.Mutation_Add_{Add: &firnv1.Mutation_Add{Key: []byte(key), Delta: delta}}}
}
