// SPDX-License-Identifier: Apache-2.0
//
// Database events. They are passed to Callbacks::event and logged to EVENTS.log in the database
// directory, which is rotated to EVENTS.old.log at 1 MiB.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

#include "firn/language.h"

#pragma GCC visibility push(default)
namespace firn {

// Something that happened in the database, such as a flush, a write stall or a full disk.
struct Event {
  // What happened.
  enum class Kind : std::uint8_t {
    kOpened,
    kClosed,
    kFlushed,  // A memtable was written to a table.
    kMerged,   // A compaction rewrote, moved or dropped tables.
    kHeldUp,   // A write stall; the text gives the cause.
    kDamaged,  // A file is corrupt or unreadable; intact data is still served.
    // The disk is full: puts fail until there is space. An idle database may take a minute to
    // notice that another program has filled the disk.
    kNoSpace,
    kSpaceAgain,  // Space is available and puts succeed again.
    kReadOnly,    // A write or sync failed: the database is read-only until reopened.
    kArchive,     // Archiving has failed, resumed, left a gap or stopped, or a copy is plaintext.
    kMirror,      // A mirror sends its reads to the cluster. Each cause is reported once.
  };

  Kind kind = Kind::kOpened;
  std::string text{};                // Human-readable details.
  std::uint64_t bytes = 0;           // Bytes written by the flush or compaction.
  std::chrono::nanoseconds took{0};  // Duration of the flush, compaction or write stall.
};

// Returns the name used in EVENTS.log, such as "flushed".
std::string_view Name(Event::Kind kind);

}  // namespace firn
#pragma GCC visibility pop
