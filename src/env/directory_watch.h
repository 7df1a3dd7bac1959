// SPDX-License-Identifier: Apache-2.0
//
// Waits for the next change to the files of a real directory, with inotify(7). It notices system
// calls on this machine, but not stores to a mapping. Thread-safe.
#pragma once

#include <chrono>
#include <memory>
#include <string>

#include "env/posix_descriptor.h"

namespace firn {

class DirectoryWatch {
 public:
  // Returns null if the system has no watch or descriptor to spare, and always in the portable form
  // (base/platform.h). The caller then polls.
  static std::shared_ptr<DirectoryWatch> Create(std::string directory);

  // Forgets earlier changes, and watches for one more. Later ones cost their writer nothing.
  // Returns false on failure.
  bool Arm();
  // Returns whether there was a change since Arm, or an Interrupt. May return true without one.
  bool Await(std::chrono::milliseconds timeout) const;
  // Ends the current and all later waits.
  void Interrupt();

 private:
  explicit DirectoryWatch(std::string directory);

  const std::string directory_;
  const posix::Descriptor events_;
  const posix::Descriptor interrupt_;
};

}  // namespace firn
