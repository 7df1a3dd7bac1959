// SPDX-License-Identifier: Apache-2.0

// Products with an index by category and price. It is a recipe to copy; see docs/data/recipes.md.
//
// A write reads the old product to find its entry in the index. Concurrent writes to one product
// therefore conflict, and leave no stale entry. examples/python/secondary_index.py uses the same
// keys and values.

package main

import (
	"context"
	"encoding/json"
	"errors"
	"unicode/utf8"

	"firn.example/firn"
)

// A Product stands for your own record.
type Product struct {
	ID       string `json:"id"`
	Category string `json:"category"`
	Price    int64  `json:"price"` // In cents.
}

const byPrice = "product-by-price"

func productKey(id string) string { return firn.TupleKey("product", id) }

// The ID makes each entry unique.
func (p Product) indexKey() string { return firn.TupleKey(byPrice, p.Category, p.Price, p.ID) }

// PutProduct adds a product, or replaces the one with its ID.
func PutProduct(ctx context.Context, tx *firn.Tx, product Product) error {
	if !utf8.ValidString(product.ID) || !utf8.ValidString(product.Category) { // JSON would change them.
		return errors.New("the ID and the category of a product must be UTF-8")
	}
	value, err := json.Marshal(product)
	if err != nil {
		return err
	}
	if err := DeleteProduct(ctx, tx, product.ID); err != nil {
		return err
	}
	tx.Put(productKey(product.ID), value)
	tx.Put(product.indexKey(), []byte(productKey(product.ID)))
	return nil
}

// DeleteProduct succeeds also if the product is missing.
func DeleteProduct(ctx context.Context, tx *firn.Tx, id string) error {
	value, err := tx.Get(ctx, productKey(id))
	if errors.Is(err, firn.ErrNotFound) {
		return nil
	} else if err != nil {
		return err
	}
	var old Product
	if err := json.Unmarshal(value, &old); err != nil {
		return err
	}
	tx.Delete(productKey(id))
	tx.Delete(old.indexKey())
	return nil
}

// FindProducts returns those with low <= price < high, cheapest first. It reads the index and then
// the products, so it needs a transaction, which has one state of the database.
func FindProducts(ctx context.Context, tx *firn.Tx, category string, low, high int64) ([]Product, error) {
	var keys []string
	entries := firn.Between(firn.TupleKey(byPrice, category, low), firn.TupleKey(byPrice, category, high))
	for entry, err := range tx.Scan(ctx, entries) {
		if err != nil {
			return nil, err
		}
		keys = append(keys, string(entry.Value))
	}
	values, err := tx.MultiGet(ctx, keys...)
	if err != nil {
		return nil, err
	}
	products := make([]Product, len(values))
	for i, value := range values {
		if err := json.Unmarshal(value, &products[i]); err != nil {
			return nil, err
		}
	}
	return products, nil
}
