// SPDX-License-Identifier: Apache-2.0
//
// A single-threaded transport whose responses and alarms take virtual time, and messages as text.
#pragma once

#include <google/protobuf/text_format.h>

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "client/calls/transport_testing.h"

namespace firn::client {

template <typename Message>
Message FromText(const std::string& text) {
  Message message;
  FIRN_CHECK(google::protobuf::TextFormat::ParseFromString(text, &message));
  return message;
}

template <typename Message>
Message FromBytes(const std::string& bytes) {
  Message message;
  FIRN_CHECK(message.ParseFromString(bytes));
  return message;
}

class VirtualCluster final : public Transport, public Alarms {
 public:
  struct Step {
    Attempt attempt{};
    std::chrono::milliseconds delay{0};
    // For a call with several responses: each with its own delay, which is at most the step's.
    std::multimap<std::chrono::milliseconds, std::string> responses{};
  };

  void Send(OutgoingRequest outgoing, std::function<void(Attempt)> done) override {
    const std::string path = outgoing.path;
    const std::string method = path.substr(path.rfind('/') + 1);
    sent[method].push_back(outgoing);
    Step step;
    if (std::deque<Step>& steps = script[method]; steps.empty()) {
      step = serve(method, outgoing);
    } else {
      step = steps.front();
      steps.pop_front();
    }
    for (const auto& [delay, bytes] : step.responses) {
      const auto respond = [outgoing, response = bytes] {
        if (!*outgoing.is_cancelled) {
          outgoing.on_response(response);
        }
      };
      if (delay.count() == 0) {
        respond();
      } else if (delay <= outgoing.timeout) {
        events_.emplace(clock->Now() + delay, Event{respond});
      }
    }
    if (step.delay.count() == 0) {
      return done(step.attempt);
    }
    if (step.delay > outgoing.timeout) {
      step = {FailsWith(rpc::RpcCode::kDeadlineExceeded), outgoing.timeout};
    }
    Schedule({outgoing, step, done, clock->Now()}, outgoing.patience);
  }
  std::unique_ptr<ResponseStream> Open(OutgoingRequest) override { return nullptr; }
  void WhenIdle(std::function<void()> task) override { idle_tasks_.push_back(std::move(task)); }
  void CancelAll() override {
    RunIdleTasks();
    while (!events_.empty()) {
      events_.extract(events_.begin()).mapped().run();
    }
  }
  void Cancel(CancelFlag& flag) override {
    flag = true;
    for (auto event = events_.begin(); event != events_.end(); ++event) {
      if (event->second.flag == &flag) {
        return events_.extract(event).mapped().run();
      }
    }
  }
  bool Await(Waiter& waiter, const std::function<void()>& start,
             InterruptCheck is_interrupted) override {
    start();
    if (!waiter.is_done) {
      RunIdleTasks();
    }
    for (; !waiter.is_done; RunNextEvent()) {
      if (is_interrupted != nullptr && is_interrupted()) {
        return false;
      }
    }
    return true;
  }
  void Notify(Waiter& waiter) override { waiter.is_done = true; }
  void After(std::chrono::milliseconds delay, std::function<void()> wake) override {
    ++alarms;
    events_.emplace(clock->Now() + delay, Event{std::move(wake)});
  }

  void PassTime(std::chrono::milliseconds time) {
    const std::chrono::nanoseconds end = clock->Now() + time;
    RunIdleTasks();
    while (!events_.empty() && events_.begin()->first <= end) {
      RunNextEvent();
    }
    clock->Advance(end - clock->Now());
  }

  const std::shared_ptr<ManualClock> clock = std::make_shared<ManualClock>();
  // Both are keyed by a method's name. `serve` answers once its script is used up.
  std::map<std::string, std::deque<Step>> script;
  std::map<std::string, std::vector<OutgoingRequest>> sent;
  std::function<Step(const std::string& method, const OutgoingRequest&)> serve;
  int alarms = 0;

 private:
  struct Event {
    std::function<void()> run;
    const CancelFlag* flag = nullptr;
  };

  struct Pending {
    OutgoingRequest outgoing;
    Step step;
    std::function<void(Attempt)> done;
    std::chrono::nanoseconds sent_at;
  };

  // Adds the request's next event: the check for which it has waited `check_at`, or its end.
  void Schedule(const Pending& pending, std::chrono::milliseconds check_at) {
    const bool is_check = pending.outgoing.on_overdue && check_at < pending.step.delay;
    const auto due = pending.sent_at + (is_check ? check_at : pending.step.delay);
    const auto run = [this, pending, check_at, is_check, due] {
      const OutgoingRequest& outgoing = pending.outgoing;
      if (outgoing.is_cancelled != nullptr && *outgoing.is_cancelled) {
        pending.done(FailsWith(rpc::RpcCode::kCancelled));
      } else if (!is_check || clock->Now() < due) {
        pending.done(pending.step.attempt);
      } else if (outgoing.on_overdue(outgoing.endpoint, check_at)) {
        pending.done(FailsWith(rpc::RpcCode::kDeadlineExceeded));
      } else {
        Schedule(pending, check_at + kOverdueCheckInterval);
      }
    };
    events_.emplace(due, Event{run, pending.outgoing.is_cancelled});
  }

  void RunNextEvent() {
    FIRN_CHECK(!events_.empty(), "a call waits for nothing");
    const auto event = events_.extract(events_.begin());
    clock->Advance(event.key() - clock->Now());
    event.mapped().run();
    RunIdleTasks();
  }

  void RunIdleTasks() {
    while (!idle_tasks_.empty()) {
      for (const std::function<void()>& task : std::exchange(idle_tasks_, {})) {
        task();
      }
    }
  }

  std::multimap<std::chrono::nanoseconds, Event> events_;
  std::vector<std::function<void()>> idle_tasks_;
};

}  // namespace firn::client
