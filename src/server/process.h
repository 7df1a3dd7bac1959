// SPDX-License-Identifier: Apache-2.0
//
// What ends a program from outside (SIGTERM, SIGINT, SIGHUP) or from inside, as something one
// thread can wait for. A signal that is ignored when the program starts stays so: that is how nohup
// and shells keep their programs alive. Handlers write to a pipe. A second
// signal ends the process at once.
//
// One object in a process.
#pragma once

#include <cstddef>
#include <string_view>
#include <utility>

#include "env/posix_descriptor.h"
#include "firn/result.h"

namespace firn::server {

// --- Stop signals.

class StopSignals {
 public:
  enum class Hangup : bool {
    kEnds,     // As the other signals.
    kReloads,  // Await returns it, as often as it comes, and it is no reason to end.
  };
  // From then on signals do not end the process, until the second. SIGPIPE is ignored for good.
  static Result<StopSignals> Install(Hangup hangup = Hangup::kEnds);

  struct Reason {
    int signal = 0;  // 0: Raise was called.
  };
  // Blocks until there is a reason to end, or to reload.
  Reason Await();
  // Readable when there is one.
  int descriptor() const { return read_.get(); }
  // Whether there is a reason to end. Thread-safe.
  bool HasReason() const;
  // Ends the wait. Thread-safe.
  void Raise() const;

 private:
  StopSignals(posix::Descriptor read_end, posix::Descriptor write_end)
      : read_(std::move(read_end)), write_(std::move(write_end)) {}

  posix::Descriptor read_;
  posix::Descriptor write_;
};

// --- Process limits.

// That this process may run on; at least 1.
std::size_t ProcessorCount();

// Lets this process open as many files as it is allowed to; returns how many that are.
std::size_t RaiseDescriptorLimit();

// --- Service notice.
//
// Tells the service manager how the process is, by systemd's protocol: a datagram to the socket
// that NOTIFY_SOCKET names. Without that variable nobody wants to know.

// `state` as in sd_notify(3): "READY=1", "STOPPING=1". Waits while the
// manager's queue is full. kIo when it could not be told.
Result<void> NotifyServiceManager(std::string_view state);

}  // namespace firn::server
