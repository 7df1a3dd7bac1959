// SPDX-License-Identifier: Apache-2.0
//
// Decides when a transaction runs again, and which keys it then holds. Database::Transact has this
// loop, and a binding whose bodies are asynchronous can run it for a cluster:
//
//   for (;;) {
//     FIRN_TRY(attempts->AwaitTurn());
//     Transaction transaction = attempts->Begin();
//     Result<void> outcome = …;  // The body's error, or else that of attempts->Commit.
//     if (!attempts->EndAttempt(transaction, outcome)) {
//       return outcome;
//     }
//   }
//
// Not thread-safe. On a cluster only Commit waits, and the object may move between threads.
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
  // In a directory, waits for the hold if this attempt has one. Does nothing on a cluster.
  virtual Result<void> AwaitTurn() = 0;
  // On a cluster, the first read takes the snapshot, and waits for the hold.
  virtual Transaction Begin() = 0;
  // The keys for which the next read may wait, or null. Valid until Begin. A binding with few
  // threads must keep some for the holders, and for other keys.
  virtual const KeySet* AwaitedKeys() const = 0;
  virtual Result<void> Commit(Transaction& transaction, const WriteOptions& options) = 0;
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
