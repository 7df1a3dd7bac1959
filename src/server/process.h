// SPDX-License-Identifier: Apache-2.0
//
// Process-wide facilities: stop signals, resource limits and systemd notifications.
#pragma once

#include <cstddef>
#include <string_view>
#include <utility>

#include "env/posix_descriptor.h"
#include "firn/result.h"

namespace firn::server {

// --- Stop signals.
//
// Lets one thread wait for SIGTERM, SIGINT, SIGHUP or an internal stop request. Handlers write to a
// pipe, and a second signal exits immediately. Signals ignored at startup stay ignored, because
// nohup and shells rely on that. Use one instance per process.

class StopSignals {
 public:
  enum class Hangup : bool {
    kEnds,     // SIGHUP acts like the other signals.
    kReloads,  // Await returns each SIGHUP, which does not count as a stop request.
  };
  // Installs the handlers and permanently ignores SIGPIPE.
  static Result<StopSignals> Install(Hangup hangup = Hangup::kEnds);

  struct Reason {
    int signal = 0;  // 0: Raise was called.
  };
  // Blocks until a stop or reload is requested.
  Reason Await();
  // Readable when Await would not block.
  int descriptor() const { return read_.get(); }
  // Whether a stop was requested. Thread-safe.
  bool HasReason() const;
  // Requests a stop. Thread-safe.
  void Raise() const;

 private:
  StopSignals(posix::Descriptor read_end, posix::Descriptor write_end)
      : read_(std::move(read_end)), write_(std::move(write_end)) {}

  posix::Descriptor read_;
  posix::Descriptor write_;
};

// --- Process limits.

// Returns the number of CPUs this process may run on, at least 1.
std::size_t ProcessorCount();

// Returns the open-file limit in effect.
std::size_t DescriptorLimit();
// Raises the open-file limit to the hard limit and returns the limit in effect.
std::size_t RaiseDescriptorLimit();

// --- systemd notifications.

// Sends `state` ("READY=1", "STOPPING=1"; see sd_notify(3)) to NOTIFY_SOCKET, if that is set.
// Blocks while the manager's queue is full. Returns kIo if sending fails.
Result<void> NotifyServiceManager(std::string_view state);

}  // namespace firn::server
