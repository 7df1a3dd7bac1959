# SPDX-License-Identifier: Apache-2.0
"""Products with an index by category and price. It is a recipe to copy; see docs/data/recipes.md.

    db.transact(lambda transaction: put_product(transaction, Product("p1", "tea", 450)))
    with db.snapshot() as snapshot:
        cheap = find_products(snapshot, "tea", 0, 500)

A write reads the old product to find its entry in the index. Concurrent writes to one product
therefore conflict, and leave no stale entry. clients/go/recipes/index.go uses the same keys and values.
"""
import json
import operator
import typing

import firn


class Product(typing.NamedTuple):
    id: str
    category: str
    price: int  # In cents.


def product_key(product_id: str) -> bytes:
    return firn.tuple_key("product", product_id)


def index_key(category: str, price: int, *product_id: str) -> bytes:
    """Refuses a float, which would sort after all integers. The ID makes each entry unique."""
    return firn.tuple_key("product-by-price", category, operator.index(price), *product_id)


def put_product(transaction: firn.Transaction, product: Product) -> None:
    entry, key = index_key(product.category, product.price, product.id), product_key(product.id)
    delete_product(transaction, product.id)
    transaction[key] = json.dumps(product._asdict())
    transaction[entry] = key


def delete_product(transaction: firn.Transaction, product_id: str) -> None:
    if value := transaction.get(product_key(product_id)):
        old = Product(**json.loads(value))
        transaction.delete(product_key(old.id))
        transaction.delete(index_key(old.category, old.price, old.id))


def find_products(reader: firn.Snapshot | firn.Transaction, category: str, low: int,
                  high: int) -> list[Product]:
    """Returns those with `low <= price < high`, cheapest first. It reads the index and then the
    products, so it needs a reader that has one state of the database."""
    keys = [key for _, key in reader.scan(index_key(category, low), index_key(category, high))]
    return [Product(**json.loads(value or b"")) for value in reader.multi_get(keys)]
