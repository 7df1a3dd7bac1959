// SPDX-License-Identifier: Apache-2.0
//
// The calls that have been woken, and the descriptor that tells an event loop about them and about
// its clients' sockets. A burst of wake-ups from other threads costs one write to a pipe. Add is
// thread-safe, and only the loop's thread calls the rest.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <vector>

#include "base/mutex.h"
#include "env/posix_descriptor.h"
#include "env/socket_set.h"
#include "firn/result.h"

namespace firn::async {

class Wakeups {
 public:
  // `signal`, unless it is null, replaces the pipe until UsePipe.
  Result<void> Open(std::function<void()> signal);
  void UsePipe() { uses_pipe_ = true; }
  int descriptor() const { return sockets_ != nullptr ? sockets_->descriptor() : read_end_.get(); }
  std::shared_ptr<SocketWatcher> watcher() const { return sockets_; }  // May be null.

  // The caller must call the result soon, unless it is null. That makes the descriptor readable.
  [[nodiscard]] std::function<void()> Add(std::uint64_t call) FIRN_EXCLUDES(mutex_);
  // Makes the descriptor readable.
  void Signal() FIRN_EXCLUDES(mutex_);
  // Begins a turn, and serves the sockets. Until Rearm, wake-ups make no system call.
  void TakeAll(std::deque<std::uint64_t>& ready) FIRN_EXCLUDES(mutex_);
  // Ends a turn. If anything is left, the descriptor becomes readable anew, which an edge-triggered
  // poll needs.
  void Rearm(bool has_own_work) FIRN_EXCLUDES(mutex_);
  // Blocks until the descriptor is readable, or a signal arrives.
  void Await() const;

 private:
  void Send() const;

  posix::Descriptor read_end_;
  posix::Descriptor write_end_;
  std::shared_ptr<posix::SocketSet> sockets_;
  std::function<void()> signal_;
  std::atomic<bool> uses_pipe_{true};
  Mutex mutex_;
  std::vector<std::uint64_t> woken_ FIRN_GUARDED_BY(mutex_);
  bool needs_no_signal_ FIRN_GUARDED_BY(mutex_) = false;
};

}  // namespace firn::async
