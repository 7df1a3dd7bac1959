// SPDX-License-Identifier: Apache-2.0
//
// Iterators and transactions of firn/c.h.
#include "bindings/c/handles.h"

using namespace firn;
using namespace firn::c;

firn_iterator* firn_iterator_new(const firn_database* database, const char* lower,
                                 size_t lower_size, const char* upper, size_t upper_size,
                                 const firn_snapshot* snapshot) {
  return new firn_iterator{
      database->database.NewIterator(Range(lower, lower_size, upper, upper_size, snapshot))};
}
void firn_iterator_free(firn_iterator* iterator) { delete iterator; }
void firn_iterator_seek_to_first(firn_iterator* iterator) { iterator->iterator.SeekToFirst(); }
void firn_iterator_seek_to_last(firn_iterator* iterator) { iterator->iterator.SeekToLast(); }
void firn_iterator_seek(firn_iterator* iterator, const char* key, size_t key_size) {
  iterator->iterator.Seek(View(key, key_size));
}
void firn_iterator_seek_for_prev(firn_iterator* iterator, const char* key, size_t key_size) {
  iterator->iterator.SeekForPrev(View(key, key_size));
}
void firn_iterator_next(firn_iterator* iterator) { iterator->iterator.Next(); }
void firn_iterator_prev(firn_iterator* iterator) { iterator->iterator.Prev(); }
int firn_iterator_valid(const firn_iterator* iterator) { return iterator->iterator.valid(); }
const char* firn_iterator_key(const firn_iterator* iterator, size_t* size) {
  const std::string_view key = iterator->iterator.key();
  *size = key.size();
  return key.data();
}
const char* firn_iterator_value(const firn_iterator* iterator, size_t* size) {
  const std::string_view value = iterator->iterator.value();
  *size = value.size();
  return value.data();
}
firn_error* firn_iterator_status(const firn_iterator* iterator) {
  return ErrorOf(iterator->iterator.status());
}

firn_transaction* firn_begin(const firn_database* database) {
  return new firn_transaction{database->database.Begin()};
}
void firn_transaction_free(firn_transaction* transaction) { delete transaction; }
void firn_transaction_for(firn_transaction* transaction, const firn_database* keyspace) {
  transaction->transaction.For(keyspace->database);
}
firn_error* firn_transaction_get(firn_transaction* transaction, const char* key, size_t key_size,
                                 firn_value** value) {
  return Give(transaction->transaction.Get(View(key, key_size)), value,
              [](std::optional<std::string> found) {
                return found ? ValueOf(*std::move(found)) : nullptr;
              });
}
firn_iterator* firn_transaction_iterator(firn_transaction* transaction, const char* lower,
                                         size_t lower_size, const char* upper, size_t upper_size) {
  return new firn_iterator{
      transaction->transaction.NewIterator(Range(lower, lower_size, upper, upper_size))};
}
void firn_transaction_put(firn_transaction* transaction, const char* key, size_t key_size,
                          const char* value, size_t value_size) {
  transaction->transaction.Put(View(key, key_size), View(value, value_size));
}
void firn_transaction_delete(firn_transaction* transaction, const char* key, size_t key_size) {
  transaction->transaction.Delete(View(key, key_size));
}
void firn_transaction_delete_range(firn_transaction* transaction, const char* lower,
                                   size_t lower_size, const char* upper, size_t upper_size) {
  transaction->transaction.DeleteRange(View(lower, lower_size), End(upper, upper_size));
}
void firn_transaction_merge(firn_transaction* transaction, const char* key, size_t key_size,
                            const char* operand, size_t operand_size) {
  transaction->transaction.Merge(View(key, key_size), View(operand, operand_size));
}
void firn_transaction_add(firn_transaction* transaction, const char* key, size_t key_size,
                          int64_t number) {
  transaction->transaction.Add(View(key, key_size), number);
}
void firn_transaction_append(firn_transaction* transaction, const char* key, size_t key_size,
                             const char* bytes, size_t size) {
  transaction->transaction.Append(View(key, key_size), View(bytes, size));
}
firn_error* firn_transaction_commit(firn_transaction* transaction,
                                    const firn_write_options* options) {
  return ErrorOf(transaction->transaction.Commit(Or(options)));
}

firn_error* firn_transact(const firn_database* database,
                          firn_error* (*body)(void* context, firn_transaction*), void* context,
                          const firn_write_options* options) {
  for (;;) {
    firn_transaction transaction{database->database.Begin()};
    if (firn_error* failed = body(context, &transaction)) {
      return failed;
    }
    firn_error* committed = firn_transaction_commit(&transaction, options);
    if (committed == nullptr || committed->code != FIRN_CONFLICT) {
      return committed;
    }
    firn_error_free(committed);
  }
}
