// SPDX-License-Identifier: Apache-2.0

package main

import (
	"strconv"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

type etcdStore struct{ client *clientv3.Client }

// openEtcd takes the leader's address, so that no request is forwarded.
func openEtcd(address string) etcdStore {
	return etcdStore{must(clientv3.New(clientv3.Config{Endpoints: []string{address}}))}
}

func (s etcdStore) get(key string) []byte        { return must(s.client.Get(ctx, key)).Kvs[0].Value }
func (s etcdStore) put(key string, value []byte) { must(s.client.Put(ctx, key, string(value))) }
func (s etcdStore) createAccounts(count int)     { putAccounts(s, count) }
func (s etcdStore) balances(count int) []int     { return getBalances(s, count) }

func (s etcdStore) getAll(keys []string) (values [][]byte) {
	var gets []clientv3.Op
	for _, key := range keys {
		gets = append(gets, clientv3.OpGet(key))
	}
	for _, response := range must(s.client.Txn(ctx).Then(gets...).Commit()).Responses {
		values = append(values, response.GetResponseRange().Kvs[0].Value)
	}
	return values
}

func (s etcdStore) putAll(keys []string, values [][]byte) {
	var puts []clientv3.Op
	for i, key := range keys {
		puts = append(puts, clientv3.OpPut(key, string(values[i])))
	}
	must(s.client.Txn(ctx).Then(puts...).Commit())
}

func (s etcdStore) commit(t transfer) (attempts int) {
	firstKey, secondKey := accountKey(t.first), accountKey(t.second)
	must(concurrency.NewSTM(s.client, func(stm concurrency.STM) error {
		attempts++
		first, second := t.apply(parseBalance(stm.Get(firstKey)), parseBalance(stm.Get(secondKey)))
		stm.Put(firstKey, strconv.Itoa(first))
		stm.Put(secondKey, strconv.Itoa(second))
		return nil
	}, concurrency.WithIsolation(concurrency.Serializable), concurrency.WithPrefetch(firstKey, secondKey)))
	return attempts
}
