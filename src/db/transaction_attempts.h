// SPDX-License-Identifier: Apache-2.0
//
// Decides when a transaction on a cluster runs again, and which keys it then holds. It is the loop
// of Database::Transact, for a binding whose bodies are asynchronous:
//
//   const auto attempts = RemoteAttemptsOf(database);
//   for (;;) {
//     Transaction transaction = attempts->Begin();
//     Result<void> outcome = …;  // The body's error, or else the result of Commit.
//     if (!attempts->EndAttempt(transaction, outcome)) {
//       return outcome;
//     }
//   }
//
// No call waits for the network. Not thread-safe, but it may move between threads.
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "db/write/key_set.h"
#include "firn/database.h"

namespace firn {

class TransactionAttempts {
 public:
  virtual ~TransactionAttempts() = default;
  // The first read takes the snapshot, and waits for the hold if this attempt has one.
  virtual Transaction Begin() = 0;
  // The keys for which the next read may wait, or null. Valid until Begin. A binding with few
  // threads must keep some for the holders, and for other keys.
  virtual const KeySet* AwaitedKeys() const = 0;
  // Ends the hold. Returns whether to run the body again: after a commit that conflicted, or after
  // any error if the snapshot was lost. May replace the outcome with the reason to give up.
  virtual bool EndAttempt(Transaction& transaction, Result<void>& outcome) = 0;
};

// Requires database.is_remote().
std::unique_ptr<TransactionAttempts> RemoteAttemptsOf(const Database& database);

// Like MultiGet, but downloads no values: a result only tells whether its key exists. Requires a
// transaction on a cluster.
Result<std::vector<std::optional<std::string>>> FindRemoteKeys(
    Transaction& transaction, std::span<const std::string_view> keys);

}  // namespace firn
