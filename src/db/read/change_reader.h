// SPDX-License-Identifier: Apache-2.0
//
// What a firn::ChangeStream refers to, in a directory or on a cluster. Only Close and the signal
// are thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "base/clock.h"
#include "base/fork.h"
#include "db/read/change_signal.h"
#include "firn/change_stream.h"
#include "format/expiry.h"

namespace firn::internal {

class ChangeReader {
 public:
  static ChangeReader& Of(const ChangeStream& stream) { return *stream.implementation_; }

  virtual ~ChangeReader() = default;

  // See ChangeStream::Next. During a wait, it asks `is_interrupted` ten times a second unless that
  // is null, and fails with kUnavailable if it returns true.
  Result<std::optional<Change>> Next(const std::function<bool()>& is_interrupted = nullptr);
  // Like Next, but does not wait for a new change. If a stream that waits has none, its signal is
  // raised once it may have one. On a cluster, such a stream does not block here at all.
  Result<std::optional<Change>> Poll();
  // Whether a wait may end without a change: the source is known to have had no earlier one.
  virtual bool is_current() const { return true; }
  virtual std::uint64_t sequence() const = 0;
  std::optional<std::chrono::system_clock::time_point> write_time() const { return write_time_; }

  void Close() const;
  ChangeSignal& signal() const { return **signal_; }
  std::chrono::milliseconds wait() const { return wait_; }

 protected:
  // The clock must outlive the reader.
  ChangeReader(std::chrono::milliseconds wait, const Clock& clock) : wait_(wait), clock_(clock) {}

  // Returns a function that raises the signal, and may outlive the reader.
  std::function<void()> Waker() const {
    return [signal = signal_] { (*signal)->Raise(); };
  }
  bool is_inherited() const { return signal_->is_inherited(); }

  // For the merge, add or append that ReadNext is about to return.
  void SetOperandTimes(UnixTime written, std::optional<std::chrono::milliseconds> lifetime,
                       BatchEntry& entry) {
    write_time_ = TimePointOf(written);
    if (lifetime) {
      entry.expires = TimePointOf(EndAfter(written, *lifetime));
    }
  }

 private:
  virtual Result<std::optional<Change>> ReadNext() = 0;
  virtual void StopSource() const {}  // For Close, on any thread.

  const std::chrono::milliseconds wait_;
  const Clock& clock_;
  const std::shared_ptr<ForkSafe<ChangeSignal>> signal_ =
      std::make_shared<ForkSafe<ChangeSignal>>();
  std::optional<std::chrono::system_clock::time_point> write_time_;
};

}  // namespace firn::internal
