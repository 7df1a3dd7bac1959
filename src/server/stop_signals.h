// SPDX-License-Identifier: Apache-2.0
//
// Lets one thread wait for SIGTERM, SIGINT, SIGHUP or an internal stop request. Handlers write to a
// pipe, and a second signal exits immediately. Signals ignored at startup stay ignored, because
// nohup and shells rely on that. Use one instance per process.
#pragma once

#include <utility>

#include "env/posix_descriptor.h"
#include "firn/result.h"

namespace firn::server {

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

}  // namespace firn::server
