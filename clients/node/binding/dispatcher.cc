// SPDX-License-Identifier: Apache-2.0
#include "dispatcher.h"

#include <atomic>
#include <chrono>
#include <cstdint>
#include <utility>

#include "values.h"

namespace firn::node {
namespace {

constinit std::atomic<bool> is_exiting = false;
// This thread is about to run its loop, and so needs no signal.
constinit thread_local bool is_starting = false;

// Sets a flag during its life.
struct Raised {
  explicit Raised(bool& own_flag) : flag(own_flag) { flag = true; }
  ~Raised() { flag = false; }
  bool& flag;
};

// process.exit() skips the main thread's teardown, but destroys its thread-local objects before the
// static ones that a job may use. Jobs that take over a second are left to the end of the process.
struct ExitGuard {
  ~ExitGuard() {
    for (const std::weak_ptr<async::Loop>& each : loops) {
      if (const std::shared_ptr<async::Loop> loop = each.lock(); loop && loop->is_usable()) {
        is_exiting = true;
        loop->AwaitJobs(std::chrono::seconds(1));
      }
    }
  }

  std::vector<std::weak_ptr<async::Loop>> loops;
};

void Signal(napi_threadsafe_function on_due) {
  if (!is_starting && !is_exiting) {
    napi_call_threadsafe_function(on_due, nullptr, napi_tsfn_nonblocking);
  }
}

}  // namespace

std::shared_ptr<Dispatcher> Dispatcher::New(Napi::Env env) {
  auto self = std::make_shared<Dispatcher>();
  self->env_ = env;
  // The queues of each database limit its threads.
  auto loop = async::Loop::New(
      {.signal = [&on_due = self->on_due_] { Signal(on_due); }, .other_threads_max = SIZE_MAX});
  if (!loop) {
    throw ErrorOf(env, loop.error());
  }
  self->loop_ = *std::move(loop);
  if (napi_create_threadsafe_function(env, nullptr, nullptr, Napi::String::New(env, "firn-level"),
                                      0, 1, nullptr, nullptr, self.get(), OnDue,
                                      &self->on_due_) != napi_ok) {
    throw Napi::Error::New(env);
  }
  napi_unref_threadsafe_function(env, self->on_due_);
  // Hooks run in reverse order, so the loop stops before Node.js closes `on_due_`.
  env.AddCleanupHook([self] { self->Stop(); });
  thread_local ExitGuard guard;
  guard.loops.push_back(self->loop_);
  return self;
}

bool Dispatcher::IsJobInterrupted() { return is_exiting || async::Loop::IsJobCancelled(); }

template <typename Start>
void Dispatcher::RunAfter(const Start& start) {
  const Raised running(is_running_);
  {
    const Raised starting(is_starting);
    start();
  }
  loop_->RunDue();
  KeepAlive(loop_->size() > 0 || !soon_.empty());
}

void Dispatcher::StartNow(Queue& queue) {
  is_running_ ? queue.StartReady() : RunAfter([&queue] { queue.StartReady(); });
}

void Dispatcher::StartSoon(std::shared_ptr<Queue> queue) {
  if (soon_.empty()) {
    Signal(on_due_);
    KeepAlive(true);
  }
  soon_.push_back(std::move(queue));
}

void Dispatcher::OnDue(napi_env env, napi_value /*callback*/, void* dispatcher, void* /*data*/) {
  if (env == nullptr) {  // Node.js is emptying the queue after a teardown.
    return;
  }
  Dispatcher& self = *static_cast<Dispatcher*>(dispatcher);
  try {
    self.RunAfter([&self] {
      for (const std::shared_ptr<Queue>& queue : std::exchange(self.soon_, {})) {
        queue->StartReady();
      }
    });
  } catch (const Napi::Error& error) {  // In a terminating worker thread, every call throws.
    error.ThrowAsJavaScriptException();
  }
}

void Dispatcher::KeepAlive(bool is_busy) {
  if (std::exchange(keeps_alive_, is_busy) != is_busy && loop_->is_usable()) {
    (is_busy ? napi_ref_threadsafe_function : napi_unref_threadsafe_function)(env_, on_due_);
  }
}

void Dispatcher::Stop() {
  for (const auto& [address, queue] : retained_) {
    queue->Interrupt();
  }
  loop_->Stop();
  soon_.clear();
  for (const auto& [address, queue] : std::exchange(retained_, {})) {
    queue->Abandon();
  }
}

}  // namespace firn::node
