// SPDX-License-Identifier: Apache-2.0
#include "dispatcher.h"

#include <utility>
#include <vector>

#include "values.h"

namespace firn::node {
namespace {

// process.exit() skips the main thread's teardown, but destroys its thread-local objects before the
// static ones that a job may use.
class ExitGuard {
 public:
  ~ExitGuard() {
    for (const std::weak_ptr<ThreadPool>& each : pools_) {
      if (const std::shared_ptr<ThreadPool> pool = each.lock()) {
        pool->StopForExit();
      }
    }
  }
  void Add(const std::shared_ptr<ThreadPool>& pool) { pools_.push_back(pool); }

 private:
  std::vector<std::weak_ptr<ThreadPool>> pools_;
};

}  // namespace

std::shared_ptr<Dispatcher> Dispatcher::New(Napi::Env env) {
  auto self = std::make_shared<Dispatcher>();
  self->env_ = env;
  if (const Result<void> started = self->pool_->Start(); !started) {
    throw ErrorOf(env, started.error());
  }
  if (napi_create_threadsafe_function(env, nullptr, nullptr, Napi::String::New(env, "firn-level"),
                                      0, 1, nullptr, nullptr, self.get(), OnFinished,
                                      &self->finished_) != napi_ok) {
    throw Napi::Error::New(env);
  }
  napi_unref_threadsafe_function(env, self->finished_);
  // Hooks run in reverse order, so the threads end before Node.js closes `finished_`.
  env.AddCleanupHook([self] { self->Stop(); });
  thread_local ExitGuard guard;
  guard.Add(self->pool_);
  return self;
}

void Dispatcher::Run(std::function<void()> work, std::function<void()> finish,
                     std::function<void()> interrupt) {
  if (jobs_.empty()) {
    napi_ref_threadsafe_function(env_, finished_);
  }
  auto owned = std::make_unique<Job>(Job{std::move(work), std::move(finish), std::move(interrupt)});
  Job* const job = owned.get();
  jobs_.emplace(job, std::move(owned));
  pool_->Submit([job, finished = finished_] {
    job->work();
    if (!ThreadPool::IsInterrupted()) {
      napi_call_threadsafe_function(finished, job, napi_tsfn_nonblocking);
    }
  });
}

void Dispatcher::Retain(const void* owner, std::function<void()> abandon) {
  retained_.emplace(owner, std::move(abandon));
}

void Dispatcher::Release(const void* owner) { retained_.erase(owner); }

void Dispatcher::OnFinished(napi_env env, napi_value /*callback*/, void* dispatcher, void* job) {
  if (env == nullptr) {  // Node.js is emptying the queue after a teardown.
    return;
  }
  Dispatcher& self = *static_cast<Dispatcher*>(dispatcher);
  const auto entry = self.jobs_.extract(job);
  if (entry.empty()) {
    return;
  }
  if (self.jobs_.empty()) {
    napi_unref_threadsafe_function(env, self.finished_);
  }
  try {
    entry.mapped()->finish();
  } catch (const Napi::Error& error) {  // In a terminating worker thread, every call throws.
    error.ThrowAsJavaScriptException();
  }
}

void Dispatcher::Stop() {
  for (const auto& [address, job] : jobs_) {
    if (job->interrupt) {
      job->interrupt();
    }
  }
  pool_->Stop();
  jobs_.clear();
  for (const auto& [owner, abandon] : std::exchange(retained_, {})) {
    abandon();
  }
}

}  // namespace firn::node
