// SPDX-License-Identifier: Apache-2.0

package main

import "firn.example/firn"

type firnStore struct{ db *firn.DB }

func openFirn(url string) firnStore { return firnStore{must(firn.Open(ctx, url))} }

func (s firnStore) get(key string) []byte         { return must(s.db.Get(ctx, key)) }
func (s firnStore) put(key string, value []byte)  { check(s.db.Put(ctx, key, value)) }
func (s firnStore) getAll(keys []string) [][]byte { return must(s.db.MultiGet(ctx, keys...)) }
func (s firnStore) createAccounts(count int)      { putAccounts(s, count) }
func (s firnStore) balances(count int) []int      { return getBalances(s, count) }

func (s firnStore) putAll(keys []string, values [][]byte) {
	batch := s.db.NewBatch()
	for i, key := range keys {
		batch.Put(key, values[i])
	}
	check(batch.Commit(ctx))
}

func (s firnStore) commit(t transfer) (attempts int) {
	firstKey, secondKey := accountKey(t.first), accountKey(t.second)
	check(s.db.Transact(ctx, func(tx *firn.Tx) error {
		attempts++
		values, err := tx.MultiGet(ctx, firstKey, secondKey)
		if err != nil {
			return err
		}
		first, second := t.apply(parseBalance(values[0]), parseBalance(values[1]))
		tx.Put(firstKey, formatBalance(first))
		tx.Put(secondKey, formatBalance(second))
		return nil
	}))
	return attempts
}
