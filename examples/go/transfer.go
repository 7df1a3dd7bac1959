// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	firnv1 "example/firn/v1"
)

// The empty ID names the keys of KVService. The Keyspace call returns the IDs of the others.
var keyspace = &firnv1.KeyspaceId{}

var errUnknown = errors.New("the outcome is unknown")

// transfer moves an amount between two accounts in one transaction, unless that overdraws the first.
// It is safe to repeat after any error but errUnknown.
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
		id := nextID()
		_, err = database.Commit(ctx, &firnv1.CommitRequest{
			ReadSets:  []*firnv1.ReadSet{read.ReadSet},
			Mutations: []*firnv1.Mutation{add(from, -amount), add(to, amount)},
			Retries:   &firnv1.CommitRequest_RequestId{RequestId: id},
			HoldId:    request.Hold.GetId(),
		})
		if err == nil {
			return nil
		}
		if status.Code(err) != codes.Aborted { // Aborted is a conflict, which has written nothing.
			return settle(database, id, err)
		}
	}
}

// settle returns nil if a commit was applied although it failed with cause. The commit may still be
// on its way, so a read cannot tell. A fence has the same ID and always conflicts, and both get the
// result of whichever comes first.
func settle(database firnv1.DatabaseServiceClient, id *firnv1.RequestId, cause error) error {
	// The commit's context may have ended.
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	_, err := database.Commit(ctx, &firnv1.CommitRequest{
		ReadSets: []*firnv1.ReadSet{{Point: &firnv1.ReadPoint{}}},
		Retries:  &firnv1.CommitRequest_RequestId{RequestId: id},
	})
	switch status.Code(err) {
	case codes.OK:
		return nil
	case codes.Aborted:
		return fmt.Errorf("never applied: %w", cause)
	default:
		return fmt.Errorf("%w: do not repeat it before 'firn settle %d-%d': %w",
			errUnknown, id.Session, id.Sequence, cause)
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
