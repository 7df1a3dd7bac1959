// SPDX-License-Identifier: Apache-2.0
//
// An asynchronous scan, which Source::Scan creates. Its tasks run in the order of their start.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/task.h"
#include "db/async/source.h"
#include "db/async/turns.h"
#include "db/remote/remote_iterator.h"
#include "firn/iterator.h"

namespace firn::async {

struct Row {
  std::string key;
  std::string value;
  std::optional<std::chrono::system_clock::time_point> expires;
};
using Rows = std::vector<Row>;

class Cursor : public std::enable_shared_from_this<Cursor> {
 public:
  struct Step {
    std::size_t rows = 1;
    // First moves to the nearest key from here in the scan's direction.
    std::optional<std::string> target{};
    // On a cluster, returns the rows that it has instead of waiting for another page.
    bool may_end_with_page = false;
    // It stops after the row that reaches this size.
    std::size_t bytes = std::size_t{1} << 20;
  };

  // On a cluster, a scan of the latest state fixes that state here, or else in its first step.
  Task<void> Open();
  // Returns the next rows, and none at the end. It never moves
  // beyond the last row that it returns, because a transaction conflicts with writes to every key
  // that it has reached. A step that fails or is cancelled loses no row.
  Task<Rows> Read(Step step);
  // Read, for a caller that runs many steps in one job. Only in a directory, outside a transaction,
  // and while no other step runs.
  Result<Rows> ReadOnThisThread(const Step& step);
  // Counts the remaining rows, in one step.
  Task<std::uint64_t> Count();

  // These are for a Source. It calls Attach before it lets the cursor in.
  Cursor(std::shared_ptr<Source> source, std::size_t steps, bool is_reverse, ReadMode mode)
      : source_(std::move(source)), steps_(steps), is_reverse_(is_reverse), mode_(mode) {}
  void Attach(Iterator iterator);
  void Attach(std::unique_ptr<remote::PagedIterator> iterator, bool needs_state);

 private:
  static Task<Rows> ReadIn(std::shared_ptr<Cursor> self, Step step);
  static Task<std::uint64_t> CountIn(std::shared_ptr<Cursor> self);
  static Task<void> OpenIn(std::shared_ptr<Cursor> self);
  Task<void> RunStep(const Step& step, const Source::Access& access);
  Task<void> Collect(const Step& step);
  Rows TakeRows(std::size_t count);
  void Move(const std::optional<std::string>& target);

  const std::shared_ptr<Source> source_;
  const std::size_t steps_;
  const bool is_reverse_;
  const ReadMode mode_;
  const std::shared_ptr<Turns> turns_ = std::make_shared<Turns>();
  std::optional<Iterator> iterator_;
  remote::PagedIterator* paged_ = nullptr;  // That of iterator_, on a cluster.
  bool needs_state_ = false;
  bool has_moved_ = false;
  bool is_row_new_ = false;  // The last move has not been collected, and may lack its page.
  Rows rows_;                // Collected, but not returned.
};

}  // namespace firn::async
