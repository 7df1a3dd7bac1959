// SPDX-License-Identifier: Apache-2.0
//
// Single-threaded test doubles for the client: nodes with scripted responses, and alarms that fire
// immediately by advancing a manual clock.
#pragma once

#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "client/calls/retry_loop.h"

namespace firn::client {

template <typename Message>
Attempt Answer(const Message& response) {
  return {.code = rpc::RpcCode::kOk, .response = response.SerializeAsString()};
}

inline Attempt FailsBecause(Reason reason, const std::string& leader = "",
                            std::uint64_t retry_after_ms = 0) {
  Attempt attempt{.code = rpc::RpcCode::kUnavailable, .text = "as scripted"};
  attempt.detail.reason = reason;
  attempt.detail.leader_address = leader;
  attempt.detail.retry_after_ms = retry_after_ms;
  return attempt;
}

inline Attempt FailsWith(rpc::RpcCode code) { return {.code = code, .text = "as scripted"}; }

// An attempt that was never sent because the node was unreachable.
inline Attempt Unreachable() {
  Attempt attempt = FailsWith(rpc::RpcCode::kUnavailable);
  attempt.was_sent = false;
  return attempt;
}

inline Attempt EndOfStream() {
  Attempt attempt;
  attempt.is_end = true;
  return attempt;
}

// The base of test transports, which need no waiting thread to do their I/O.
class PassiveTransport : public Transport {
 public:
  void WhenIdle(std::function<void()> task) override { task(); }
  void Cancel(CancelFlag& flag) override { flag = true; }
  bool Await(Waiter& waiter, const std::function<void()>& start,
             InterruptCheck is_interrupted) override {
    start();
    for (;;) {
      {
        const MutexLock lock(waiters_mutex_);
        if (!waiter.is_done) {
          notified_.WaitFor(waiters_mutex_, std::chrono::milliseconds(1));
        }
        if (waiter.is_done) {
          return true;
        }
      }
      if (is_interrupted != nullptr && is_interrupted()) {
        return false;
      }
    }
  }
  void Notify(Waiter& waiter) override {
    const MutexLock lock(waiters_mutex_);
    waiter.is_done = true;
    notified_.NotifyAll();
  }

 private:
  Mutex waiters_mutex_;
  ConditionVariable notified_;
};

// Returns the scripted responses in order, then stops responding. Opening a stream is recorded in
// `sent`, and its reads consume the same script.
class ScriptedTransport final : public PassiveTransport {
 public:
  void Send(OutgoingRequest outgoing, std::function<void(Attempt)> done) override {
    sent.push_back(std::move(outgoing));
    Answer(std::move(done));
  }
  std::unique_ptr<ResponseStream> Open(OutgoingRequest outgoing) override {
    class Stream final : public ResponseStream {
     public:
      explicit Stream(ScriptedTransport& transport) : transport_(transport) {}
      void Read(std::chrono::milliseconds timeout, std::function<void(Attempt)> done) override {
        transport_.readings.push_back(timeout);
        transport_.Answer(std::move(done));
      }

     private:
      ScriptedTransport& transport_;
    };
    sent.push_back(std::move(outgoing));
    return std::make_unique<Stream>(*this);
  }
  void Answer(std::function<void(Attempt)> done) {
    if (script.empty()) {
      waiting.push_back(std::move(done));
      return;
    }
    Attempt attempt = std::move(script.front());
    script.pop_front();
    done(std::move(attempt));
  }
  // Assumes that only one call is waiting.
  void Cancel(CancelFlag& flag) override {
    flag = true;
    CancelAll();
  }
  void CancelAll() override {
    for (auto& done : std::exchange(waiting, {})) {
      done(FailsWith(rpc::RpcCode::kCancelled));
    }
  }

  std::deque<Attempt> script;
  std::vector<OutgoingRequest> sent;
  std::vector<std::chrono::milliseconds> readings;  // The timeout of each stream read.
  std::vector<std::function<void(Attempt)>> waiting;
};

class InstantAlarms final : public Alarms {
 public:
  explicit InstantAlarms(std::shared_ptr<ManualClock> clock) : clock_(std::move(clock)) {}
  void After(std::chrono::milliseconds delay, std::function<void()> wake) override {
    if (is_paused) {
      return pending_.push_back(std::move(wake));
    }
    delays.push_back(delay);
    clock_->Advance(delay);
    wake();
  }
  void CancelAll() override {
    for (const auto& wake : std::exchange(pending_, {})) {
      wake();
    }
  }

  bool is_paused = false;  // Alarms then wait for CancelAll.
  std::vector<std::chrono::milliseconds> delays;

 private:
  std::shared_ptr<ManualClock> clock_;
  std::vector<std::function<void()>> pending_;
};

}  // namespace firn::client
