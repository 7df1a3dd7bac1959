// SPDX-License-Identifier: Apache-2.0
//
// Repeats the reads of an entry that fail because the archive's store is unavailable. The entry has
// by then changed the state machine's memory, so it can be neither dropped nor started again.
#pragma once

#include <functional>
#include <memory>

#include "db/engine.h"
#include "etcd/row_reader.h"
#include "firn/result.h"

namespace firn {

struct ReadRetry {
  // Returns the first result of `read` that is final.
  template <typename Read>
  auto Run(const Read& read) const {
    auto result = read();
    while (!result && ShouldRetry(result.error())) {
      result = read();
    }
    return result;
  }

  // Like OpenRows, for an engine that does not change meanwhile. This must outlive the cursor.
  std::unique_ptr<etcd::RowCursor> Open(const Engine& engine, const etcd::RowRange& range) const;

  bool ShouldRetry(const Error& error) const {
    return error.code == ErrorCode::kUnavailable && wait && wait();
  }

  // Waits before the next attempt, and returns false to give up. If null, nothing is retried.
  std::function<bool()> wait{};
};

}  // namespace firn
