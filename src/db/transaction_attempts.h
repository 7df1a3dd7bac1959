// SPDX-License-Identifier: Apache-2.0
//
// Decides when a transaction runs again, and which keys it then holds. Database::Transact has this
// loop, and db/async/attempts.h runs it for bodies that are asynchronous:
//
//   for (;;) {
//     FIRN_TRY(attempts->AwaitTurn());
//     Transaction transaction = attempts->Begin();
//     Result<void> outcome = …;  // The body's error, or else that of attempts->Commit.
//     if (!outcome) {
//       outcome = attempts->ValidateFailure(transaction, outcome.error());
//     }
//     if (!attempts->EndAttempt(transaction, outcome)) {
//       return outcome;
//     }
//   }
//
// Not thread-safe.
#pragma once

#include <chrono>
#include <memory>

#include "db/write/key_set.h"
#include "firn/database.h"

namespace firn {
namespace remote {
class Hold;
}  // namespace remote

class TransactionAttempts {
 public:
  virtual ~TransactionAttempts() = default;
  // In a directory, waits for the hold if this attempt has one. Does nothing on a cluster.
  virtual Result<void> AwaitTurn() = 0;
  virtual bool needs_turn() const = 0;
  // The hold that the next attempt needs, or null, and its limit. In a directory, a caller with a
  // gate of its own may take it there, instead of calling AwaitTurn.
  virtual const Footprint* keys_to_hold() const = 0;
  virtual std::chrono::nanoseconds hold_limit() const = 0;
  // On a cluster, the first read takes the snapshot, and waits for the hold.
  virtual Transaction Begin() = 0;
  // For a caller that will not run the body again. Call it before Begin.
  virtual void AvoidTentativeReads() {}
  // Other transactions write as this one's holder, so a conflict may not be its own body's fault.
  virtual void NoteSharedHolder() = 0;
  // The hold of the attempt that has begun, if it is on a cluster and has one.
  virtual std::shared_ptr<remote::Hold> remote_hold() const = 0;
  virtual Result<void> Commit(Transaction& transaction, const WriteOptions& options) = 0;
  // Returns `failure`, unless the attempt has read from a mirror what is not known to be current.
  virtual Error ValidateFailure(Transaction& /*transaction*/, Error failure) { return failure; }
  // Ends the hold. Returns whether to run the body again: after a commit that conflicted, or after
  // any error if the snapshot was lost. May replace the outcome with the reason to give up.
  virtual bool EndAttempt(Transaction& transaction, Result<void>& outcome) = 0;
};

// Its holds belong to no thread: in a directory, call AwaitTurn and Commit through a GateProxy.
// The database must outlive it.
std::unique_ptr<TransactionAttempts> AsynchronousAttemptsOf(const Database& database);

}  // namespace firn
