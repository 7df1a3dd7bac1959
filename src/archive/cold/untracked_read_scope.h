// SPDX-License-Identifier: Apache-2.0
//
// While an UntrackedReadScope lives, no ReadTracker counts the reads of its thread. An upload needs
// one, because it may read a whole table in one call, which would look like gets of every chunk.
#pragma once

#include <utility>

namespace firn {

class UntrackedReadScope {
 public:
  UntrackedReadScope() : was_active_(std::exchange(Flag(), true)) {}
  ~UntrackedReadScope() { Flag() = was_active_; }
  UntrackedReadScope(const UntrackedReadScope&) = delete;
  UntrackedReadScope& operator=(const UntrackedReadScope&) = delete;

  static bool is_active() { return Flag(); }

 private:
  static bool& Flag() {
    static constinit thread_local bool is_active = false;
    return is_active;
  }

  const bool was_active_;
};

}  // namespace firn
