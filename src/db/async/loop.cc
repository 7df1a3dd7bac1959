// SPDX-License-Identifier: Apache-2.0
#include "db/async/loop.h"

#include <algorithm>
#include <forward_list>
#include <iterator>
#include <optional>

#include "base/check.h"
#include "base/clock.h"
#include "db/async/turn_size.h"
#include "db/remote/hold.h"

namespace firn::async {
namespace {

constinit thread_local std::optional<std::chrono::nanoseconds> running_call_time;

}  // namespace

bool Body::is_in_hold() const {
  const Body* body = this;
  while (body != nullptr && body->remote_hold == nullptr && body->local_holder == nullptr) {
    body = body->outer.get();
  }
  return body != nullptr;
}

const void* Body::holder() const {
  const Body* body = this;
  while (body != nullptr && body->local_holder == nullptr) {
    body = body->outer.get();
  }
  return body != nullptr ? body->local_holder : nullptr;
}

// A forked child leaves the loop alone, because its threads and their locks are the parent's.
Result<std::shared_ptr<Loop>> Loop::New(LoopSetup setup) {
  std::shared_ptr<Loop> loop(new Loop(setup.other_threads_max), [](Loop* own) {
    if (!own->mark_.is_inherited()) {
      own->Stop();
      delete own;
    }
  });
  FIRN_TRY(loop->wakeups_.Open(std::move(setup.signal)));
  return loop;
}

Error Loop::Unusable() const {
  return {
      ErrorCode::kClosed,
      mark_.is_inherited()
          ? "the asynchronous handle belongs to the parent of this forked process: open a new one"
          : "the asynchronous handle is closed"};
}

CallId Loop::Add(std::unique_ptr<Call> call) {
  const CallId id = call->id_ = ++last_id_;
  call->body_ = body_;
  call->next_ = call->Begin();
  Enqueue(*calls_.emplace(id, std::move(call)).first->second);
  return id;
}

void Loop::Enqueue(Call& call) {
  call.is_new_ = true;
  started_.push_back(call.id_);
  SignalUnlessRunning();
}

Loop::Call* Loop::Find(CallId id) const {
  const auto found = calls_.find(id);
  return found != calls_.end() ? found->second.get() : nullptr;
}

void Loop::MakeReady(CallId id) {
  ready_.push_back(id);
  SignalUnlessRunning();
}

void Loop::SignalUnlessRunning() {
  if (running_turns_ == 0 && !mark_.is_inherited() && !std::exchange(is_signalled_, true)) {
    wakeups_.Signal();
  }
}

// A call that has not begun still runs, so that it can release what it owns in its own way. Its
// first wait fails.
void Loop::Cancel(CallId id) {
  Call* const call = mark_.is_inherited() ? nullptr : Find(id);
  if (call != nullptr && !std::exchange(call->is_cancelled_, true) && call->wait_ != nullptr) {
    call->is_cancelled_commit_ = call->wait_->is_commit();
    cancelled_commits_ += call->is_cancelled_commit_ ? 1U : 0U;
    call->wait_->Cancel();
  }
}

void Loop::Backdate(CallId id, std::chrono::nanoseconds called_at) {
  if (Call* const call = Find(id)) {
    call->called_at_ = called_at;
  }
}

std::chrono::nanoseconds Loop::CallAge() {
  return running_call_time ? MonotonicClock().Now() - *running_call_time
                           : std::chrono::nanoseconds(0);
}

void Loop::RunDue() {
  if (is_usable()) {
    shared_from_this()->RunTurn();
  }
}

void Loop::Run() {
  for (const std::shared_ptr<Loop> self = shared_from_this(); is_usable() && !calls_.empty();) {
    RunTurn();
    if (is_usable() && !calls_.empty()) {
      wakeups_.Await();
    }
  }
}

void Loop::Stop() {
  if (!is_usable()) {
    return;
  }
  is_stopped_ = true;
  wakeups_.UsePipe();
  for (const auto& [id, call] : calls_) {
    Cancel(id);
  }
  for (RunTurn(); !calls_.empty(); RunTurn()) {
    wakeups_.Await();
  }
  workers_.Stop();
}

// The calls that the callbacks of this turn start begin in it too, so that their requests leave
// together. A few passes take a transaction from its start to its first read. They are limited, so
// that calls which end at once cannot keep the event loop to themselves.
void Loop::RunTurn() {
  constexpr int kPassesMax = 4;
  struct Turn {
    ~Turn() { loop.EndTurn(); }
    Loop& loop;
  };
  ++running_turns_;
  const Turn turn{*this};
  RunWoken();
  for (int pass = 0; pass < kPassesMax && !mark_.is_inherited(); ++pass) {
    if (cancelled_commits_ == 0) {
      ready_.insert(ready_.end(), started_.begin(), started_.end());
      started_.clear();
    }
    RunReady(SIZE_MAX);
  }
}

void Loop::RunWoken() {
  ready_.insert(ready_.begin(), deferred_.begin(), deferred_.end());
  deferred_.clear();
  wakeups_.TakeAll(ready_);
  const auto is_answer = [this](CallId id) { return requests_ > 0 && Find(id)->has_request_; };
  const auto answers = static_cast<std::size_t>(std::ranges::count_if(ready_, is_answer));
  RunReady(EndsPerTurnMax({.calls = calls_.size(),
                           .requests = requests_,
                           .answers = answers,
                           .ended_since_commit = ended_since_commit_}));
  // An exception or a nested turn may have left new calls here, which no later one may overtake.
  const auto is_woken = [this](CallId id) { return !Find(id)->is_new_; };
  std::ranges::copy_if(ready_, std::back_inserter(deferred_), is_woken);
  std::erase_if(ready_, is_woken);
}

void Loop::RunReady(std::size_t ends_max) {
  for (std::size_t ends = 0; ends < ends_max && !ready_.empty() && !mark_.is_inherited();) {
    const auto found = calls_.find(ready_.front());
    ready_.pop_front();
    FIRN_CHECK(found != calls_.end());
    Call& call = *found->second;
    cancelled_commits_ -= std::exchange(call.is_cancelled_commit_, false) ? 1U : 0U;
    requests_ -= std::exchange(call.has_request_, false) ? 1U : 0U;
    Resume(call);
    if (call.has_ended()) {
      ++ended_since_commit_;
      ++ends;
      const std::unique_ptr<Call> ended = std::move(calls_.extract(call.id_).mapped());
      if (!is_stopped_) {
        const BodyScope scope(*this, ended->body_);
        ended->Finish();
      }
    }
  }
}

// NOLINTNEXTLINE(bugprone-exception-escape): a task that has thrown cannot go on.
void Loop::Resume(Call& call) noexcept {
  std::forward_list<remote::Hold::ThreadScope> scopes;
  for (const Body* body = call.body_.get(); body != nullptr; body = body->outer.get()) {
    if (body->remote_hold != nullptr) {
      scopes.emplace_front(body->remote_hold);
    }
  }
  call.wait_ = nullptr;
  call.is_new_ = false;
  running_call_time = call.called_at_;
  call.next_.resume();
  running_call_time.reset();
}

void Loop::EndTurn() {
  --running_turns_;
  if (mark_.is_inherited()) {
    return;
  }
  SendRequests();
  workers_.EndTurn();
  is_signalled_ =
      (!started_.empty() && cancelled_commits_ == 0) || !ready_.empty() || !deferred_.empty();
  wakeups_.Rearm(is_signalled_);
}

void Loop::SendRequests() {
  std::vector<const void*> connections;
  for (const CallId id : slept_) {
    const Call* const call = Find(id);
    if (call != nullptr && call->has_request_ &&
        std::ranges::find(connections, call->wait_->connection()) == connections.end()) {
      connections.push_back(call->wait_->connection());
      call->wait_->OnEndOfTurn(wakeups_.watcher());
    }
  }
  slept_.clear();
}

void Loop::Call::Suspend(std::coroutine_handle<> task, Wait& wait) {
  next_ = task;
  wait_ = &wait;
  has_request_ = wait.connection() != nullptr;
  if (has_request_) {
    ++loop_.requests_;
    loop_.slept_.push_back(id_);
  }
  if (wait.is_commit()) {
    loop_.ended_since_commit_ = 0;
  }
  if (is_cancelled_) {
    wait.Cancel();
  }
}

Task<void> Loop::Call::RunOnWorker(JobKind kind, const std::function<void()>& job,
                                   const void* holder) {
  return loop_.workers_.Run(kind, job,
                            holder == nullptr && body_ != nullptr ? body_->holder() : holder);
}

}  // namespace firn::async
