// SPDX-License-Identifier: Apache-2.0
//
// An asynchronous stream of changes. A wait occupies no thread. The loop has no timers, so the
// binding times each wait with one of its own. Use it only on the loop's thread.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "base/task.h"
#include "db/async/source.h"
#include "db/async/turns.h"
#include "db/read/copied_change.h"
#include "db/remote/task_runner.h"

namespace firn::async {

struct ChangeBatch {
  std::vector<CopiedChange> changes{};
  std::uint64_t sequence = 0;  // ChangeStream::sequence after the last of them.
  bool is_last = false;        // The stream had no further change.
};

class ChangeCursor {
 public:
  // Does not block. Without options, it is the stream of Database::ChangesSince(sequence).
  ChangeCursor(Handle database, std::uint64_t sequence, std::optional<ChangeOptions> options);

  // Returns the next changes. If the options have a wait, it waits for at least one, or until
  // EndWait. The changes before an error are valid. If the error lasts, the next read reports it.
  // A read that is cancelled either returns its changes, or has taken none.
  //
  // A batch without changes and without `is_last` only advances the sequence. The wait goes on.
  static Task<ChangeBatch> Read(const std::shared_ptr<ChangeCursor>& self);
  // The time of the reads so far is up. Each ends without a change, once the stream is current.
  void EndWait();
  // The reads in flight and all later ones fail with kClosed.
  void Close();

 private:
  class Wait;

  static Task<ChangeBatch> ReadInTurn(std::shared_ptr<ChangeCursor> self, std::uint64_t number);
  bool waits() const { return options_ && options_->wait.count() > 0; }
  JobKind threads() const;
  Task<void> Open();
  Result<ChangeBatch> TakeChanges();

  Handle database_;  // Null once the stream is open.
  const bool is_remote_;
  std::uint64_t sequence_;  // Of the last read.
  const std::optional<ChangeOptions> options_;
  const std::shared_ptr<Turns> turns_ = std::make_shared<Turns>();
  std::optional<ChangeStream> stream_;
  std::uint64_t reads_ = 0;
  std::uint64_t expired_reads_ = 0;
  // Set by a read without changes. Writes to other keys could otherwise end each read at once.
  bool must_wait_ = false;
  bool is_closed_ = false;
};

}  // namespace firn::async
