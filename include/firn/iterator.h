// SPDX-License-Identifier: Apache-2.0
//
// Ordered reads. An Iterator moves in both directions at the same cost. It sees one consistent
// state (the given snapshot, or else the state at its creation) and keeps that state alive even
// after the database is closed. ScanRange wraps an Iterator as a C++ range.
//
// That state includes the memtables of the moment, even after they are flushed. A long export
// should therefore hold a Snapshot and create a new iterator from time to time.
//
// Neither is thread-safe, but separate instances may be used concurrently. Moving may read from
// disk. Keys and values are views that remain valid until the next move.
//
// A seek reads from all tables at once. A scan reads ahead, more as it goes on, and requests large
// values from blob files together. An upper or lower bound stops those requests.
#pragma once

#include <chrono>
#include <iterator>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "firn/result.h"

#pragma GCC visibility push(default)
namespace firn {

namespace internal {
class DatabaseIterator;
class IteratorHandle;
class RemoteIterator;
}  // namespace internal

// A cursor over a range of keys in one consistent state, which Database::NewIterator creates. Each
// move either lands on a key within the bounds or makes valid() false. In the second case, status()
// distinguishes the end of the range from an error. Not thread-safe.
class Iterator {
 public:
  // For internal use. Call Database::NewIterator instead.
  explicit Iterator(std::unique_ptr<internal::DatabaseIterator> implementation);
  // For internal use.
  [[gnu::visibility("hidden")]] explicit Iterator(
      std::unique_ptr<internal::RemoteIterator> implementation);

  Iterator(Iterator&&) noexcept;
  Iterator& operator=(Iterator&&) noexcept;
  ~Iterator();

  // From now on value() is empty, and moves read no blob file and call no merge operator. The keys
  // and their expiry stay the same. Call it before the first seek to scan only keys.
  void SkipValues();

  // Moves to the first key of the range.
  void SeekToFirst();
  // Moves to the last key of the range.
  void SeekToLast();
  // Moves to the first key at or after `target`.
  void Seek(std::string_view target);
  // Moves to the last key at or before `target`.
  void SeekForPrev(std::string_view target);
  // Moves to the next key. Requires valid().
  void Next();
  // Moves to the previous key. Requires valid().
  void Prev();

  // Returns whether the iterator is on a key. If it is not, check status().
  bool valid() const;
  // Returns the current key, which stays valid until the next move. Requires valid().
  std::string_view key() const;
  // Returns the current value, which stays valid until the next move. Requires valid().
  std::string_view value() const;
  // Returns when the current value expires, or nullopt if it never does. Requires valid().
  std::optional<std::chrono::system_clock::time_point> expires() const;

  // Returns the error that stopped the iterator, such as kCorruption or kIo. A seek clears it.
  Result<void> status() const;

 private:
  std::unique_ptr<internal::IteratorHandle> implementation_;
};

// The keys and values of a scan, for a range-based for loop:
//
//   firn::ScanRange users = database.Scan({.prefix = "user:"});
//   for (auto [key, value] : users) { … }
//
// An error ends the loop early, so check status() afterwards. Destroying a ScanRange with an
// unchecked error aborts the process, so that a scan is never silently truncated.
class ScanRange {
 public:
  // A key and its value. Both are views that stay valid until the next step.
  using Entry = std::pair<std::string_view, std::string_view>;

  // The input iterator of a ScanRange. All cursors of one range share their position.
  class Cursor {
   public:
    using iterator_concept = std::input_iterator_tag;
    using difference_type = std::ptrdiff_t;
    using value_type = Entry;

    explicit Cursor(ScanRange* range) : range_(range) {}
    Entry operator*() const { return {range_->iterator_.key(), range_->iterator_.value()}; }
    Cursor& operator++();
    void operator++(int) { ++*this; }
    bool operator==(std::default_sentinel_t) const { return !range_->iterator_.valid(); }

   private:
    ScanRange* range_;
  };

  // Wraps `iterator`. With `reverse`, the loop runs from the last key to the first.
  ScanRange(Iterator iterator, bool reverse);

  ScanRange(ScanRange&& other) noexcept;
  ScanRange& operator=(ScanRange&&) = delete;
  ~ScanRange();

  // Makes all values empty, so that the scan reads only keys. Call it before the loop.
  void SkipValues();

  Cursor begin();  // Starts or restarts at the first entry.
  // Returns the sentinel that a cursor reaches at the end of the range, or after an error.
  std::default_sentinel_t end() const { return {}; }

  // Returns the error that ended the loop early, if there was one.
  Result<void> status();

 private:
  Iterator iterator_;
  bool reverse_;
  bool status_was_read_ = false;
};

}  // namespace firn
#pragma GCC visibility pop
